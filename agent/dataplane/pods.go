package dataplane

import (
	"context"
	"sync"
	"time"

	"lictor/internal/grpcserver"
)

// A client identifies a pod across its connections.
type client struct {
	host, accessor string
	watches        bool // it calls WatchServers, which -server-watch-disabled turns off
}

// A pod is a connection that has called a method of consul-dataplane. An Envoy that connects directly is none.
type pod struct {
	client     client
	connection *grpcserver.Connection
	started    time.Time // of its bootstrap call; zero without one, or once it was sent away
	calls      map[*openCall]struct{}
}

// An openCall is a call that ends when its pod is sent away.
type openCall struct {
	isWatch bool // or else a bootstrap call
	end     context.CancelCauseFunc
}

// pods tracks the open connections of consul-dataplane. The zero value is ready for use.
type pods struct {
	mu  sync.Mutex // guards all, and the fields of its pods
	all map[*grpcserver.Connection]*pod
}

// update changes the pod of a call's connection, which it adds if necessary.
func (s *pods) update(ctx context.Context, change func(*pod)) {
	connection := grpcserver.ConnectionOf(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all[connection] == nil {
		if s.all == nil {
			s.all = map[*grpcserver.Connection]*pod{}
		}
		s.all[connection] = &pod{client: client{host: hostOf(ctx)}, connection: connection, calls: map[*openCall]struct{}{}}
		connection.AfterClose(func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.all, connection)
		})
	}
	change(s.all[connection])
}

// open records a call until end is called.
func (s *pods) open(ctx context.Context, isWatch bool, change func(*pod)) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	call := &openCall{isWatch, cancel}
	var calls map[*openCall]struct{}
	s.update(ctx, func(p *pod) {
		change(p)
		calls = p.calls
		calls[call] = struct{}{}
	})
	return ctx, func() {
		cancel(nil)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(calls, call)
	}
}

// where lists the pods that match. The function runs with the lock.
func (s *pods) where(matches func(*pod) bool) (found []*pod) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.all {
		if matches(p) {
			found = append(found, p)
		}
	}
	return found
}

func (p *pod) isWatching() bool {
	for call := range p.calls {
		if call.isWatch {
			return true
		}
	}
	return false
}

// canMove reports whether there is a way to send the pod away. A client without a watch or xDS, such as a DNS proxy, stays.
func (p *pod) canMove() bool {
	return p.isWatching() || (!p.client.watches && p.connection.HasProxy())
}
