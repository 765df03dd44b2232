package agent

import (
	"context"
	"errors"
	"time"

	"lictor/internal/rpc"
)

// pass is an rpc.Passer for reads in other datacenters that come one by one: those that come together may share an answer (see view.Views).
// What this way cannot bring an answer to is for the ordinary one, from its beginning.
func (s *server) pass(ctx context.Context, r *rpc.Request, answer func(find func() ([]byte, error))) (recall func()) {
	if r.Method != fetchMethod || r.Peer.Stranger || r.Hops > 0 || !s.agent.route.abroad(r.Header) || !s.agent.knows(r.Token) {
		return nil
	}
	h := r.Header
	to, err := s.federation.find(ctx, &h)
	if err != nil || !to.calls.quiet() || !s.pacer.allows(r, true) {
		return nil
	}
	fetch := func() ([]byte, error) { return s.fetch(ctx, r) }
	recall = to.begin(ctx, h, r.Method, r.Args, func(t rpc.Target, reply []byte, err error) {
		answer(func() ([]byte, error) {
			if errors.As(err, new(*rpc.ConnError)) || to.heard(t, err) {
				return fetch()
			}
			return reply, s.federation.explain(to.plain(err), r.Token, h)
		})
	})
	if recall == nil { // as where no connection is open; Answer would count it against the bounds again
		answer(fetch)
		recall = func() {} // that ctx ends does it
	}
	return recall
}

// begin is call with one attempt, at the best server, for who does not wait: see rpc.Pool.Begin.
func (r *distant) begin(ctx context.Context, h rpc.Header, method string, args []byte, answer func(t rpc.Target, reply []byte, err error)) (recall func()) {
	t, ok := r.roster.best()
	if !ok || r.dark.Load() || !r.calls.take() {
		return nil
	}
	doubt := time.AfterFunc(doubtAfter, func() { r.vigil(ctx, t) })
	ended := func() {
		doubt.Stop()
		r.calls.leave()
	}
	recall = r.route.pool.Begin(ctx, t, h, method, args, func(reply []byte, err error) {
		ended()
		answer(t, reply, err)
	})
	if recall == nil {
		ended()
	} else {
		r.asked.Inc()
	}
	return recall
}
