package view

import (
	"context"
	"math/rand/v2"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

const (
	minReconnectDelay = 50 * time.Millisecond
	maxReconnectDelay = 3 * time.Second
	// minStreamAge limits reconnects if a Source keeps sending fetches and streams to different servers.
	minStreamAge = 30 * time.Second
)

// A subscriptionState is the state of a remoteEntry's subscription. Each column is the one method that makes a transition:
//
//	              startSubscription  markLive  streamEnded   unsubscribe
//	inactive      connecting         -         -             -
//	connecting    -                  live      reconnecting  inactive
//	live          -                  -         reconnecting  inactive
//	reconnecting  -                  live      reconnecting  inactive
type subscriptionState uint8

const (
	inactive     subscriptionState = iota // no goroutine runs
	connecting                            // the first stream has neither delivered nor failed
	live                                  // a stream keeps the result current
	reconnecting                          // the last stream failed; the result, if any, is aging
)

// established reports whether cached reads can proceed without waiting for the first stream.
func (s subscriptionState) established() bool { return s == live || s == reconnecting }

// A subscription holds the resources of the goroutine that streams results into a remoteEntry.
type subscription struct {
	cancel       context.CancelFunc // stops the goroutine; valid unless inactive
	idleTimer    *time.Timer        // runs checkIdle; valid unless inactive
	idleDeadline time.Duration      // the latest time for checkIdle, by Views.clock; valid unless inactive
	started      time.Duration      // by Views.clock; valid unless inactive
	stream       *stream            // nil unless live
	countedIdle  bool               // included in Views.idleStreams
	empty        bool               // emptyIdleTimeout applies
}

// A stream is one call of Source.Subscribe. remoteEntry.mu guards server and moving.
type stream struct {
	opened time.Time
	cancel context.CancelFunc // makes the subscription reconnect
	server uint64             // Version.Server of the last message
	moving bool               // cancel is scheduled
}

// transition changes the state and wakes the readers that wait for that. The caller holds e.mu.
func (e *remoteEntry) transition(to subscriptionState, err error) {
	e.sub.stream = nil
	e.publish(func(s *snapshot) { s.state, s.stateErr, s.stateChanged = to, err, make(chan struct{}) })
	e.recountIdle()
}

// startSubscription starts the goroutine unless it is running. It fails after Views.Stop. The caller holds e.mu.
func (e *remoteEntry) startSubscription() error {
	if e.snapshot.Load().state != inactive {
		return nil
	}
	ctx, cancel := context.WithCancel(e.views.ctx)
	if err := e.views.spawn(func() { e.runSubscription(ctx) }); err != nil {
		cancel()
		return err
	}
	e.sub.cancel, e.sub.idleTimer = cancel, time.AfterFunc(e.views.IdleTimeout, func() { e.checkIdle(ctx) })
	e.sub.started = e.views.clock()
	e.sub.idleDeadline, e.sub.empty = e.sub.started+e.views.IdleTimeout, false
	e.transition(connecting, nil)
	return nil
}

// unsubscribe cancels the goroutine, if it is running, and passes err to the waiters. The caller holds e.mu. The goroutine
// checks its context under e.mu before each transition, so it cannot disturb its successor.
func (e *remoteEntry) unsubscribe(err error) {
	if e.snapshot.Load().state != inactive {
		e.sub.cancel()
		e.sub.idleTimer.Stop()
		e.transition(inactive, err)
	}
}

// runSubscription opens one stream after another until ctx ends or the servers reject the request.
func (e *remoteEntry) runSubscription(ctx context.Context) {
	backoff := retry.Backoff{Min: minReconnectDelay, Max: maxReconnectDelay}
	for {
		received, err := e.runStream(ctx)
		if !e.streamEnded(ctx, err) {
			return
		}
		if received {
			backoff.Reset()
		}
		// Full jitter, because all streams of a server fail at once.
		delay := rand.N(backoff.Next())
		if quota.IsTokenRefusal(err) { // the server must first notice that the idle streams are closed
			delay = minReconnectDelay
		}
		if err := retry.Sleep(ctx, delay); err != nil {
			e.streamEnded(ctx, err)
			return
		}
	}
}

// runStream applies the messages of one stream until it fails, and reports whether any was accepted.
func (e *remoteEntry) runStream(ctx context.Context) (received bool, err error) {
	streamCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	st := &stream{opened: time.Now(), cancel: cancel}
	from := e.basis(true) // only the first message passes a read barrier
	base := from.result
	rows := listOf(base) // the base of the stream's next delta; a fetch may have brought a newer result
	deliver := func(resp *Response) error {
		next, err := e.receiveRows(resp, rows, from)
		if err != nil {
			return err
		}
		if _, err := e.accept(resp, next, from); err != nil { // after errBehind, the next stream starts with a strict read
			return err
		}
		from, rows, received = e.basis(false), next, true
		return e.markLive(ctx, st, resp)
	}
	req := e.newRequest(state.ReadOptions{}, &from)
	req.Subscribed = true
	err = withResync(req, base, func(req *Request) error {
		if received { // the summary is outdated, so the next stream starts over
			return errResync
		}
		return e.views.Source.Subscribe(streamCtx, req, deliver)
	})
	if streamCtx.Err() != nil {
		err = streamCtx.Err()
	}
	return received, err
}

// markLive records that a stream has delivered resp.
func (e *remoteEntry) markLive(ctx context.Context, st *stream, resp *Response) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	if e.snapshot.Load().materialized != resp.Materialized {
		e.publish(func(s *snapshot) { s.materialized = resp.Materialized })
	}
	if e.snapshot.Load().state != live {
		e.transition(live, nil)
	}
	e.sub.stream, st.server = st, resp.Version.Server
	e.trackEmpty()
	return nil
}

// streamEnded records the end of a stream, and reports whether to open another.
func (e *remoteEntry) streamEnded(ctx context.Context, err error) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	s := e.snapshot.Load()
	unknownDatacenter := s.result == nil && rpc.CodeOf(err) == rpc.NoDatacenter
	switch {
	case ctx.Err() != nil:
		if e.views.ctx.Err() != nil {
			e.unsubscribe(state.ErrStopped)
		}
		return false
	case quota.IsTokenRefusal(err):
		if !e.streamRefused(err) {
			return false
		}
	case err != nil && (!isTransient(err) || unknownDatacenter):
		e.deny(err)
		return false
	}
	if rpc.CodeOf(err) == rpc.Limited && e.waiters > 0 { // idle subscriptions may take up the server's limit
		e.views.closeIdleStreams()
	}
	if s.state == live {
		e.freshness.confirmed = e.views.clock()
	}
	e.transition(reconnecting, err)
	return true
}

// moveStreamTo schedules a reconnect if a fetch was served by another server than the stream's, as happens when the
// preferred server returns after a restart. A server knows only its own versions, so each blocking query would need a
// resync or a full result for as long as the two differ.
func (e *remoteEntry) moveStreamTo(server uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if st := e.sub.stream; st != nil && st.server != server && !st.moving {
		st.moving = true
		time.AfterFunc(minStreamAge-time.Since(st.opened), st.cancel)
	}
}
