package view

import (
	"context"
	"math/rand/v2"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A mirror follows a result while somebody waits for it or goes on reading it. One goroutine does so for all; it ends
// when the mirror is idle, when the servers refuse, or with the views.
//
//	apart -- first reader --> connecting -- answer --> live -- server lost --> broken
//	  ^                           |                      ^                       |
//	  +-- idle, refused, stopped -+----------------------+------- answer -------+
//
// Between two attempts it pauses, for longer each time.
const (
	shortPause = 50 * time.Millisecond
	longPause  = 3 * time.Second
)

// state tells the phase, what is closed when that changes, and why following has ended or is broken.
func (m *mirror) state() (phase int32, turned <-chan struct{}, failed error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.phase.Load(), m.turned, m.failed
}

// turn changes the phase and wakes who waits for that. The caller holds m.mu.
func (m *mirror) turn(phase int32, why error) {
	m.failed = why
	if m.phase.Swap(phase) != phase || phase == broken {
		close(m.turned)
		m.turned = make(chan struct{})
	}
}

// begin makes the mirror follow its result for readers who do not wait, unless too many are followed already.
func (m *mirror) begin() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cancel != nil {
		return true
	}
	return !m.gone && m.views.mayFollow() && m.start()
}

// mayFollow reports whether there is room for one more subscription without waiters.
func (v *Views) mayFollow() bool {
	if v.idle.Load() >= v.MaxFollowed {
		v.thin()
	}
	return v.idle.Load() < v.MaxFollowed && v.bytes.Load()-v.pinnedBytes.Load() <= v.MaxBytes
}

// thinning is how often room is made: names that somebody makes up, each asked for once, do not keep out those that are
// asked for again and again.
const thinning = time.Second

// thin ends the subscriptions that have no waiter and no recent cached read besides the one that started them.
func (v *Views) thin() {
	last, now := v.thinned.Load(), int64(v.clock())
	if now-last < int64(thinning) || !v.thinned.CompareAndSwap(last, now) {
		return
	}
	v.entries.Range(func(_, value any) bool {
		if m, ok := value.(*mirror); ok && m.mu.TryLock() {
			if m.waiters == 0 && !m.touched.Load() {
				m.halt(nil)
			}
			m.mu.Unlock()
		}
		return true
	})
}

// expectWaiter marks the result as watched before the fetch with which a blocking query starts.
func (m *mirror) expectWaiter() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.setWaiters(m.views, m.waiters)
}

// join adds a reader who waits. It fails if the views have been stopped.
func (m *mirror) join() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cancel == nil && !m.start() {
		return false
	}
	if m.waiters++; m.waiters == 1 {
		m.views.idle.Add(-1)
	}
	m.setWaiters(m.views, m.waiters)
	return true
}

const (
	// maxIdleKey limits the arguments of a subscription that outlives its waiters. They count towards the server's limit
	// on pending bytes per connection.
	maxIdleKey = 8 << 10
	// remoteIdle replaces FollowIdle after a client agent's blocking query to another datacenter. The relaying server cannot
	// tell an idle subscription from a live one, and shares its limit among all agents.
	remoteIdle = 2 * time.Second
)

// leave removes a waiter. The subscription stays open for the caller's next blocking query if there is room for it.
func (m *mirror) leave() {
	m.mu.Lock()
	defer m.mu.Unlock()
	v := m.views
	m.waiters--
	m.setWaiters(v, m.waiters)
	if m.waiters > 0 || m.cancel == nil {
		return
	}
	if v.idle.Add(1) > v.MaxFollowed {
		v.thin()
	}
	switch {
	case m.gone || m.keySize > maxIdleKey || v.idle.Load() > v.MaxFollowed:
		m.halt(nil)
	case v.Log == nil && m.key.datacenter != "":
		m.idle.Reset(remoteIdle)
	default:
		m.idle.Reset(v.FollowIdle)
	}
}

// start starts the goroutine that follows. The caller holds m.mu.
func (m *mirror) start() bool {
	ctx, cancel := context.WithCancel(m.views.ctx)
	if m.views.spawn(func() { m.follow(ctx) }) != nil {
		cancel()
		return false
	}
	m.cancel = cancel
	if m.waiters == 0 {
		m.views.idle.Add(1)
	}
	m.idle = time.AfterFunc(m.views.FollowIdle, func() { m.rest(ctx) })
	m.turn(connecting, nil)
	return true
}

// halt stops the goroutine that follows, if it runs. The caller holds m.mu.
func (m *mirror) halt(why error) {
	if m.cancel == nil {
		return
	}
	m.cancel()
	m.cancel = nil
	m.idle.Stop()
	if m.waiters == 0 {
		m.views.idle.Add(-1)
	}
	m.turn(apart, why)
}

// rest stops following if nobody has read what is followed since this was last looked at.
func (m *mirror) rest(ctx context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case m.waiters > 0 || m.touched.Swap(false):
		m.idle.Reset(m.views.FollowIdle)
	default:
		m.halt(nil)
	}
}

// follow follows one server after the other until ctx ends or they refuse.
func (m *mirror) follow(ctx context.Context) {
	for pause := shortPause; ; pause = min(2*pause, longPause) {
		heard, err := m.attend(ctx)
		if !m.lose(ctx, err) {
			return
		}
		if heard {
			pause = shortPause
		}
		select {
		case <-time.After(rand.N(pause)):
		case <-ctx.Done():
			m.lose(ctx, ctx.Err())
			return
		}
	}
}

// attend follows one server, and tells whether it has heard from it.
func (m *mirror) attend(ctx context.Context) (heard bool, err error) {
	streamCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream := &subscription{opened: time.Now(), cancel: cancel}
	m.stream.Store(stream)
	defer m.stream.CompareAndSwap(stream, nil)
	from := m.basis(true) // only the first message passes a read barrier
	had := from.result
	rows := listOf(had) // the base of the stream's next delta; a fetch may have brought a newer result
	deliver := func(p *Packed) error {
		stream.server.Store(p.Tag.Server)
		next, err := m.receiveRows(p, rows)
		if err != nil {
			return err
		}
		if _, err := m.take(p, next, from); err != nil { // after errBehind, the next stream starts with a strict read
			return err
		}
		from, rows, heard = m.basis(false), next, true
		return m.hear(ctx)
	}
	q := m.asking(state.ReadOptions{}, had)
	q.Subscribed = true
	err = withResync(q, had, func(q *Ask) error {
		if heard { // the summary is outdated: the caller starts over
			return errResync
		}
		return m.views.Source.Follow(streamCtx, q, deliver)
	})
	if streamCtx.Err() != nil {
		err = streamCtx.Err()
	}
	return heard, err
}

// hear notes that what is held is what the server has.
func (m *mirror) hear(ctx context.Context) error {
	if m.phase.Load() == live {
		return ctx.Err()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if ctx.Err() == nil {
		m.turn(live, nil)
	}
	return ctx.Err()
}

// lose notes that a server is followed no more, and tells whether another one is to be.
func (m *mirror) lose(ctx context.Context, err error) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case ctx.Err() != nil:
		if m.views.ctx.Err() != nil {
			m.halt(state.ErrStopped)
		}
		return false
	case err != nil && (!brief(err) || m.current.Load() == nil && rpc.CodeOf(err) == rpc.NoDatacenter):
		m.refuse(err)
		return false
	}
	if rpc.CodeOf(err) == rpc.Limited && m.waiters > 0 { // idle subscriptions may take up the server's limit
		m.views.thin()
	}
	if m.phase.Load() == live {
		m.good.Store(int64(m.views.clock()))
	}
	m.turn(broken, err)
	return true
}

// refuse ends following because the servers do not answer this. What they once said may not be shown any more: it is
// taken away from all who read it. The caller holds m.mu.
func (m *mirror) refuse(err error) {
	m.halt(err)
	r := m.current.Swap(nil)
	if r != nil {
		r.release()
		close(r.changed)
	}
	if r != nil || rpc.CodeOf(err) == rpc.PermissionDenied {
		m.refusal.Store(&refusal{err})
	}
}

// withdraw is refuse for what was held when a reader asked who was refused, unless something newer has come since.
func (m *mirror) withdraw(had *Result, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.current.Load() == had && (had != nil || rpc.CodeOf(err) == rpc.PermissionDenied) {
		m.refuse(err)
	}
}
