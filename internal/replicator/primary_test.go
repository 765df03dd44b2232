package replicator

import (
	"errors"
	"testing"
	"time"

	"lictor/internal/rpc"
)

func TestListBlocksUntilChangeOrMaxWait(t *testing.T) {
	withPair(t, func(p *pair) {
		list := func(index uint64) (Stubs, time.Duration) {
			start := time.Now()
			l, err := p.server.List(p.Context(), "root", &ListRequest{[]KindIndex{{"tokens", index}}, time.Hour})
			p.check(err)
			return l.Kinds[0], time.Since(start)
		}
		// An index from the future means that the primary was rebuilt.
		first, took := list(1000)
		if first.Same || took != 0 {
			p.Errorf("unknown index: %+v after %s", first, took)
		}
		time.AfterFunc(time.Second, func() { p.set(p.primary, policies, "p", "1") })
		time.AfterFunc(2*time.Second, func() { p.set(p.primary, tokens, "t", "1") })
		changed, took := list(first.Index)
		if len(changed.Stubs) != 1 || took != 2*time.Second {
			p.Errorf("change: %+v after %s", changed, took)
		}
		if same, took := list(changed.Index); !same.Same || same.Stubs != nil || took != maxWait {
			p.Errorf("no change: %+v after %s", same, took)
		}
	})
}

func TestPrimaryRejectsUnknownKindAndRevokedToken(t *testing.T) {
	withPair(t, func(p *pair) {
		request := func(kind string) (listErr, fetchErr error) {
			_, listErr = p.server.List(p.Context(), "root", &ListRequest{Kinds: []KindIndex{{Kind: kind}}})
			_, fetchErr = p.server.Fetch(p.Context(), "root", &FetchRequest{Kind: kind})
			return listErr, fetchErr
		}
		if list, fetch := request("future"); rpc.CodeOf(list) != rpc.NotImplemented || rpc.CodeOf(fetch) != rpc.NotImplemented {
			p.Errorf("unknown kind: %v, %v", list, fetch)
		}
		revoked := errors.New("revoked")
		p.server.CheckAuthorizer = func(string) error { return revoked }
		if list, fetch := request("tokens"); !errors.Is(list, revoked) || !errors.Is(fetch, revoked) {
			p.Errorf("revoked token: %v, %v", list, fetch)
		}
	})
}
