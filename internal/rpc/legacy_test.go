package rpc

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"lictor/internal/foundation/reason"
)

func sendError(t *testing.T, err error, version uint16) error {
	t.Helper()
	e := newWireError(err)
	got, err := decodeWireError(e.append(nil, version), version, []error{ErrNoDatacenter})
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func TestReasonsInEachProtocolVersion(t *testing.T) {
	refusal := reason.WithSubject(Errorf(Conflict, `quota "q" exceeded: full`), reason.Quota, "q")
	for _, path := range [][]uint16{{1}, {2}, {3}, {4}, {2, 3}, {3, 2}, {3, 3}} {
		for _, sent := range []error{refusal, Unknown("method", "A.B"), ErrNoDatacenter, fmt.Errorf("find: %w", ErrNoDatacenter)} {
			got := sent
			for _, version := range path {
				got = sendError(t, got, version)
			}
			kind, subject := reason.Get(got)
			wantKind, wantSubject := reason.Get(sent)
			if kind != wantKind || subject != wantSubject || got.Error() != sent.Error() || CodeOf(got) != CodeOf(sent) {
				t.Errorf("versions %v: %v arrived as %v with the reason %q, %q", path, sent, got, kind, subject)
			}
			if errors.Is(got, ErrNoDatacenter) != errors.Is(sent, ErrNoDatacenter) {
				t.Errorf("versions %v: %v arrived as %#v", path, sent, got)
			}
		}
	}
}

func TestTextIsIgnoredFromVersion3(t *testing.T) {
	for _, sent := range []error{Errorf(Conflict, `key quota "q" exceeded: exists`), Errorf(NoDatacenter, "No path to datacenter")} {
		got := sendError(t, sent, versionReason)
		if kind, _ := reason.Get(got); kind != "" {
			t.Errorf("%v has the reason %q", got, kind)
		}
	}
}

func TestErrorFrameIsPinned(t *testing.T) {
	e := newWireError(fmt.Errorf("a: %w", reason.WithSubject(WithRetryAfter(Errorf(Limited, "b"), 2500*time.Millisecond), reason.Quota, "q")))
	for version, want := range map[uint16]string{2: "\x07limited\x00\x01ba: b", 3: "\x07limited\x0equota_exceeded\x01q\x00\x00\x00\x03a: b"} {
		if got := e.append(nil, version); string(got) != want {
			t.Errorf("version %d: got %q", version, got)
		}
	}
}
