package outbound

import (
	"context"
	"errors"
	"fmt"
	"time"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// A Subscriber uses the streaming backend of one Consul server.
type Subscriber interface {
	// Subscribe passes a snapshot and then each change to handle, until either side fails or ctx ends. It never returns nil.
	Subscribe(ctx context.Context, s Subscription, handle func(*HealthEvent) error) error
}

// A Subscription selects the instances of a service, or with Connect its proxies, gateways and native instances.
type Subscription struct {
	Datacenter, Token string
	Service, Peer     string
	Connect           bool
}

// A HealthEvent is one message of a subscription. Its updates are one atomic change.
type HealthEvent struct {
	Index         uint64
	Updates       []HealthUpdate
	EndOfSnapshot bool
	NewSnapshot   bool // discard the earlier events
	UnknownFields bool // the message has data that Updates lack
}

// A HealthUpdate replaces or removes one instance.
type HealthUpdate struct {
	Deregister bool
	Entry      *catalog.Entry // has a Node and a Service
	Size       int            // encoded, in bytes
}

// snapshotTimeout limits the wait for each event of a snapshot. A Consul server that cannot forward a subscription never replies.
const snapshotTimeout = 5 * time.Second

var (
	errSubscribeFailed = errors.New("failed to subscribe to service health")
	// errRestart has no code, so the view keeps its result and calls Follow again, which starts with a read from the leader.
	errRestart = errors.New("service health must be read again")
)

// A feed delivers the values of a function that runs in its own goroutine. It has no buffer.
type feed[T any] struct {
	values chan T // closed when the function returns
	err    error  // the function's result; valid once values is closed
	cancel context.CancelFunc
}

// startFeed starts run. The caller must call stop.
func startFeed[T any](ctx context.Context, run func(ctx context.Context, send func(T) error) error) *feed[T] {
	ctx, cancel := context.WithCancel(ctx)
	f := &feed[T]{values: make(chan T), cancel: cancel}
	go func() {
		defer close(f.values)
		f.err = run(ctx, func(value T) error {
			select {
			case f.values <- value:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}()
	return f
}

// stop cancels the function and waits for it.
func (f *feed[T]) stop() {
	f.cancel()
	for range f.values {
	}
}

// subscribe passes the events of a snapshot to apply, and returns the feed of later events, which the caller must stop.
//
// It never resumes from an index: each Follow may use another server, and checks its snapshot against a read from the leader.
func (f *healthFollower) subscribe(ctx context.Context, apply func(*HealthEvent) error) (*feed[*HealthEvent], error) {
	call := f.staleCall()
	if call.Datacenter != f.Server.Datacenter { // report an unreachable datacenter without waiting for snapshotTimeout
		if err := f.probe(ctx); err != nil {
			return nil, err
		}
	}
	s := Subscription{Datacenter: call.Datacenter, Token: call.Token, Service: f.args.Service, Peer: f.args.Peer, Connect: f.args.Connect}
	events := startFeed(ctx, func(ctx context.Context, send func(*HealthEvent) error) error {
		return f.Subscriber.Subscribe(ctx, s, send)
	})
	if err := readSnapshot(events, apply); err != nil {
		events.stop()
		return nil, err
	}
	return events, nil
}

func readSnapshot(events *feed[*HealthEvent], apply func(*HealthEvent) error) error {
	for {
		select {
		case event, open := <-events.values:
			if !open {
				return unlessDisconnected(events.err, errSubscribeFailed)
			}
			if err := apply(event); err != nil || event.EndOfSnapshot {
				return err
			}
		case <-time.After(snapshotTimeout):
			return errSubscribeFailed
		}
	}
}

// unlessDisconnected wraps the error of a subscription or watch in kind. It returns the loss of the server unchanged, so that the router
// selects another one.
func unlessDisconnected(err, kind error) error {
	if _, lost := errors.AsType[*rpc.ConnError](err); lost {
		return err
	}
	return fmt.Errorf("%w: %w", kind, err)
}
