package view

import (
	"context"
	"errors"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// readRemote is Read on an agent that has no state.
func (v *Views) readRemote(ctx context.Context, name string, opts *Options, args any) (*Result, state.ReadMeta, error) {
	known, err := v.find(name)
	if err != nil {
		return nil, state.ReadMeta{}, err
	}
	m, err := v.mirror(known, opts.Header, args)
	if err != nil {
		return nil, state.ReadMeta{}, err
	}
	var out outcome
	if opts.MinIndex == 0 {
		out = m.read(ctx, opts)
	} else {
		out = m.wait(ctx, opts, v.limit(opts.Wait))
	}
	return out.result, out.meta, out.err
}

// read answers at once.
func (m *mirror) read(ctx context.Context, opts *Options) outcome {
	if opts.Cached {
		if opts.MinIndex == 0 && m.phase.Load() >= live && !m.touched.Load() {
			m.touched.Store(true)
		}
		return m.last(ctx, opts.ReadOptions)
	}
	return m.fetch(ctx, opts.ReadOptions)
}

// An outcome is the return value of a read from the servers.
type outcome struct {
	result *Result
	meta   state.ReadMeta
	err    error
}

// fetch reads from a server. Concurrent fetches with the same consistency mode and no MaxStale are coalesced.
func (m *mirror) fetch(ctx context.Context, opts state.ReadOptions) outcome {
	request := func(ctx context.Context) (outcome, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(m.views.ctx, cancel)()
		out := m.fetchOnce(ctx, opts)
		return out, out.err
	}
	var out outcome
	var err error
	if opts.MaxStale != 0 || int(opts.Consistency) >= len(m.fetches) {
		out, err = request(ctx)
	} else {
		out, err = m.fetches[opts.Consistency].Do(ctx, request)
	}
	out.err = err
	return out
}

func (m *mirror) fetchOnce(ctx context.Context, opts state.ReadOptions) outcome {
	from := m.basis(opts.Consistency != state.Stale)
	had := from.result
	var p *Packed
	var rows *rowList
	err := withResync(m.asking(opts, had), had, func(q *Ask) (err error) {
		if p, err = m.views.Source.Fetch(ctx, q); err == nil {
			rows, err = m.receiveRows(p, listOf(had))
		}
		return err
	})
	if err != nil {
		m.views.Counts.Failed.Inc()
		if m.views.ctx.Err() != nil {
			err = state.ErrStopped
		} else if from.strict && !brief(err) || errors.Is(err, acl.ErrNotFound) { // a server that lags never reports a token as unknown
			m.withdraw(had, err)
		}
		return outcome{err: err}
	}
	m.views.Counts.Fetched.Inc()
	if s := m.stream.Load(); s != nil {
		s.moveTo(p.Tag.Server)
	}
	r, err := m.take(p, rows, from)
	if errors.Is(err, errBehind) {
		return m.fetchBehind(ctx, opts, p.meta())
	}
	return outcome{result: r, meta: p.meta(), err: err}
}

// staleAfter is how long who takes what is stale waits until a result is followed. That begins with a fresh one, for which a server
// waits that has no leader.
const staleAfter = 250 * time.Millisecond

// last is what was last heard. The first to ask for it begins to follow the result, and blocks until there is one.
func (m *mirror) last(ctx context.Context, opts state.ReadOptions) outcome {
	var late <-chan time.Time
	for begun := false; ; begun = true {
		if r := m.current.Load(); r != nil && m.phase.Load() == live {
			return outcome{result: r, meta: state.ReadMeta{KnownLeader: true, Hit: !begun}}
		}
		phase, turned, failed := m.state()
		switch {
		case phase == live:
			continue
		case phase == broken:
			if r, age := m.held(); r != nil && (opts.MaxStale <= 0 || age <= opts.MaxStale) && !m.datacenterLeft(failed, age) {
				return outcome{result: r, meta: state.ReadMeta{LastContact: age, Hit: true}}
			}
			return m.fetch(ctx, opts)
		case phase == apart && begun && failed != nil:
			return outcome{err: failed}
		case phase == apart && !m.begin():
			return m.fetch(ctx, opts)
		case phase == apart:
			continue
		}
		if late == nil && opts.Consistency == state.Stale {
			late = time.After(staleAfter)
		}
		select {
		case <-turned:
		case <-late:
			return m.fetch(ctx, opts)
		case <-ctx.Done():
			return outcome{err: ctx.Err()}
		case <-m.views.ctx.Done():
			return outcome{err: state.ErrStopped}
		}
	}
}

// datacenterLeft reports whether a cached result is from a datacenter that the servers no longer know, as opposed to an
// unreachable one. HoldTimeout gives a restarted server time to rejoin the WAN pool.
func (m *mirror) datacenterLeft(err error, age time.Duration) bool {
	return errors.Is(err, rpc.ErrNoDatacenter) && age > m.views.HoldTimeout
}

// held is what was last heard, and how long ago that was known to be right. It is nil once the reader's token has ended.
func (m *mirror) held() (r *Result, age time.Duration) {
	now := m.views.clock()
	if end := time.Duration(m.expires.Load()); end != 0 && now >= end {
		return nil, 0
	}
	return m.current.Load(), max(0, now-time.Duration(m.good.Load()))
}

// wait blocks until the result's index is above opts.MinIndex, the time is over or ctx is done. It begins with what a
// read gives. That no server can be followed for a while does not end it.
func (m *mirror) wait(ctx context.Context, opts *Options, limit time.Duration) outcome {
	over := time.NewTimer(limit)
	defer over.Stop()
	m.expectWaiter()
	out := m.read(ctx, opts)
	if out.err != nil || out.result.index > opts.MinIndex {
		return out
	}
	if !m.join() {
		return outcome{err: state.ErrStopped}
	}
	defer m.leave()
	return m.await(ctx, opts, over.C)
}

// await waits for the result that the mirror follows. While it is lost, servers are asked each HoldTimeout: perhaps they
// only cannot be followed.
func (m *mirror) await(ctx context.Context, opts *Options, over <-chan time.Time) outcome {
	hold := time.NewTimer(m.views.HoldTimeout)
	defer hold.Stop()
	asked := false
	for lost := time.Now(); ; { // zero while the result is followed
		phase, turned, failed := m.state()
		r := m.current.Load()
		switch {
		case phase == apart:
			return outcome{err: orStopped(failed)}
		case r != nil && r.index > opts.MinIndex:
			return outcome{result: r, meta: state.ReadMeta{KnownLeader: true}}
		case phase == live:
			hold.Stop()
			lost, asked = time.Time{}, false
		default:
			if lost.IsZero() {
				lost = time.Now()
			}
			bears := m.views.HoldTimeout
			if !asked {
				bears = m.views.bears(failed)
			}
			hold.Reset(time.Until(lost.Add(bears)))
		}
		select {
		case <-changed(r):
		case <-turned:
		case <-hold.C:
			lost, asked = time.Now(), true
			if out := m.read(ctx, opts); out.err != nil || out.result.index > opts.MinIndex {
				return out
			}
		case <-over:
			return m.end(ctx, opts, r)
		case <-ctx.Done():
			return outcome{err: ctx.Err()}
		case <-m.views.ctx.Done():
			return outcome{err: state.ErrStopped}
		}
	}
}

// distantHold is how long a server bears that it cannot follow another datacenter. That all machines there are silent has taken seconds
// to find out; and one whose only server starts again is soon back.
const distantHold = 500 * time.Millisecond

// bears tells how long those who wait bear that nobody can be followed, for this reason.
func (v *Views) bears(why error) time.Duration {
	switch {
	case rpc.CodeOf(why) != rpc.NoDatacenter:
		return v.HoldTimeout
	case v.Log == nil: // the server that says so has borne it
		return 0
	}
	return min(v.HoldTimeout, distantHold)
}

// end is the answer to who has waited in vain: a new one, or what there is.
func (m *mirror) end(ctx context.Context, opts *Options, r *Result) outcome {
	out := m.read(ctx, opts)
	if out.err == nil || r == nil || !brief(out.err) || ctx.Err() != nil {
		return out
	}
	held, age := m.held()
	if held == nil {
		return out
	}
	return outcome{result: held, meta: state.ReadMeta{LastContact: age}}
}

// changed is closed once there is a result with a higher index than r has.
func changed(r *Result) <-chan struct{} {
	if r == nil {
		return nil
	}
	return r.changed
}

func orStopped(err error) error {
	if err == nil {
		return state.ErrStopped
	}
	return err
}

// brief tells whether an error is about the way to the servers, or about their being without a leader, rather than about
// what was asked: it is worth while to ask again.
func brief(err error) bool {
	var coded interface{ ErrorCode() string }
	if !errors.As(err, &coded) {
		return true
	}
	code := rpc.Code(coded.ErrorCode())
	return code == rpc.NoLeader || code == rpc.NoDatacenter || code == rpc.Unreachable || code == rpc.Limited || code == rpc.CodeOf(state.ErrStopped)
}
