package view

import (
	"context"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A cached result never moves back in time because a server lags or has restarted from a snapshot. A response from an
// earlier Raft index replaces it only if the response passed a leader's read barrier. A restore continues the Raft index,
// so it counts as newer. A rebuilt cluster starts again at a low index, and becomes visible through the barrier.

// A basis is what a mirror held when a request was sent.
type basis struct {
	result  *Result  // may be nil
	applied uint64   // of result, at that time
	refusal *refusal // may be nil
	strict  bool     // the response passes a read barrier, so it is no older than the fields above
}

// A refusal is the error for which a mirror dropped its result. It stands until a strict response arrives, because a
// lagging server may still accept a revoked token.
type refusal struct{ err error }

func (m *mirror) basis(strict bool) basis {
	b := basis{result: m.current.Load(), refusal: m.refusal.Load(), strict: strict}
	if b.result != nil {
		b.applied = b.result.applied.Load()
	}
	return b
}

// supersedes reports whether the response is at least as new as held whatever its index: it is strict, and nothing newer
// has arrived since the request.
func (b basis) supersedes(held *Result) bool {
	return b.strict && b.result != nil && held.applied.Load() == b.applied && (held == b.result || b.applied != 0)
}

// precedes reports whether r may come from an earlier state than held.
func (r *Result) precedes(held *Result) bool {
	if mine, theirs := r.applied.Load(), held.applied.Load(); mine != 0 && theirs != 0 {
		return mine < theirs
	}
	// Servers up to 0.2.0 send only the query's index, which an ACL change does not move.
	return r.served < held.served || r.served == held.served && r.tag.Server != held.tag.Server
}

// appliedIndex returns the highest Raft index at which r is known to be the query's result, or 0 if none is known.
func (r *Result) appliedIndex() uint64 {
	if r.watch != nil {
		if now := r.views.Log.DB().Applied(); !r.watch.Fired() {
			return now
		}
	}
	return r.applied.Load()
}

// errBehind means that a response was discarded because it may be older than the cached result or refusal.
var errBehind = rpc.Errorf(rpc.NoLeader, "server returned a result older than the cached one")

// fetchBehind completes a stale read whose response was discarded. meta is that response's.
func (m *mirror) fetchBehind(ctx context.Context, opts state.ReadOptions, meta state.ReadMeta) outcome {
	if refused := m.refusal.Load(); refused != nil && !meta.KnownLeader {
		return outcome{err: refused.err}
	}
	if meta.KnownLeader && m.current.Load() != nil {
		m.verify(ctx)
	}
	if r, age := m.held(); r != nil && (opts.MaxStale <= 0 || age <= opts.MaxStale) {
		return outcome{result: r, meta: state.ReadMeta{LastContact: age, KnownLeader: meta.KnownLeader}}
	}
	out := m.fetch(ctx, state.ReadOptions{})
	out.meta.Refreshed = true
	return out
}

// verify starts a strict read, unless one is in flight, and waits for it as long as a stale read may. The read continues
// in the background until it ends or the views stop.
func (m *mirror) verify(ctx context.Context) {
	if m.verifying.Swap(true) {
		return
	}
	done := make(chan struct{})
	m.views.spawn(func() {
		defer close(done)
		defer m.verifying.Store(false)
		m.fetch(m.views.ctx, state.ReadOptions{}) // it updates the mirror
	})
	select {
	case <-done:
	case <-time.After(staleAfter):
	case <-ctx.Done():
	}
}

// Barrier runs a query in the default consistency mode on the preferred server of h's datacenter, and discards the result.
// It fails unless that server has caught up with a leader and accepts h's token. Servers of every version support it.
func Barrier[A comparable, R any](ctx context.Context, v *Views, q rpc.Query[A, R], h rpc.Header, args A) error {
	encoded, err := rpc.Append(nil, &args)
	if err != nil {
		return err
	}
	_, err = v.Source.Fetch(ctx, &Ask{Header: h, Query: q.Name, Args: encoded, Subscribed: true})
	return err
}
