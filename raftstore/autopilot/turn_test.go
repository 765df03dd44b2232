package autopilot

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

func TestJudgeTurn(t *testing.T) {
	for name, x := range map[string]struct {
		voters   int
		errs     []error
		notReady string // "" if the server may stop
	}{
		"all are ready":                     {3, []error{nil, nil}, ""},
		"a restart beside one failed of 3":  {3, []error{nil, errFailed}, "s1"},
		"a leave beside one failed of 3":    {2, []error{nil, errFailed}, "s1"},
		"a restart beside one failed of 4":  {4, []error{nil, nil, errFailed}, "s2"},
		"a leave beside one failed of 4":    {3, []error{nil, nil, errFailed}, ""},
		"a restart beside one failed of 5":  {5, []error{nil, nil, nil, errFailed}, ""},
		"a restart beside two failed of 5":  {5, []error{errFailed, nil, nil, errFailed}, "s0, s3"},
		"a restart beside one stopping":     {5, []error{nil, errStopping, nil, nil}, "s1"},
		"a restart beside one that is slow": {5, []error{nil, nil, errSilent, nil}, "s2"},
	} {
		var others []ServerState
		for i := range x.errs {
			others = append(others, ServerState{Member: raftstore.Member{Name: fmt.Sprint("s", i)}})
		}
		err := judgeTurn(x.voters, others, x.errs)
		if _, notReady := reason.Get(err); notReady != x.notReady || (err == nil) != (x.notReady == "") {
			t.Errorf("%s: got %v with the subject %q, want %q", name, err, notReady, x.notReady)
		}
	}
}

func TestVoterOfPreviousReleaseIsReadyIfItResponds(t *testing.T) {
	refused := errors.New("connection refused")
	unknown := reason.With(rpc.Errorf(rpc.NotImplemented, "unknown method"), reason.UnknownMethod)
	for response, want := range map[error]error{unknown: nil, refused: refused} {
		s := &Service{CallServer: func(context.Context, rpc.Target, string, any, any) error { return response }}
		if got := s.checkReady(t.Context(), &ServerState{Member: raftstore.Member{Status: aliveStatus}}); !errors.Is(got, want) {
			t.Errorf("after %v: got %v, want %v", response, got, want)
		}
	}
}
