package outbound

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	wire "lictor/internal/consulwire"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// A healthServer is a Consul server with one service, and a client that follows it as a view does. The server's blocking health
// queries never return, like Consul's for the changes that they miss.
type healthServer struct {
	t          *testing.T
	subscriber Subscriber        // replaces the server itself
	events     chan *HealthEvent // to the open subscription; nil ends it
	entries    chan struct{}     // wakes a blocking ConfigEntry.List

	mu           sync.Mutex // guards the fields below
	index        uint64
	instances    []*catalog.Entry
	entryIndex   uint64
	hasEntry     bool
	subscribeErr error
	probeReply   any
	reads        int // of the whole service, without blocking
	result       *view.Response
	ended        error // of Follow, unless it asked for a restart
}

func instance(id string, tags ...string) *catalog.Entry {
	return &catalog.Entry{Node: &catalog.Node{Node: "n1", Meta: map[string]string{"rack": id}}, Service: &catalog.Instance{ID: id, Service: "web", Tags: tags}}
}

func (s *healthServer) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *healthServer) Call(ctx context.Context, method string, body []byte) ([]byte, error) {
	var args wire.QueryRequest
	if err := wire.Decode(body, &args); err != nil {
		return nil, err
	}
	if args.MinQueryIndex > 0 {
		wake := map[string]chan struct{}{"ConfigEntry.List": s.entries}[method]
		select {
		case <-wake:
		case <-time.After(followWait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch method {
	case "Health.NodeChecks":
		return fakeServer(func(string, fields) any { return s.probeReply }).Call(ctx, method, body)
	case "ConfigEntry.List":
		var entries []fields
		if s.hasEntry {
			entries = []fields{{"Kind": "ingress-gateway", "Name": "in"}}
		}
		packed, err := wire.Encode(len(entries), "ingress-gateway", fields{"Entries": entries, "Index": s.entryIndex, "KnownLeader": true})
		if err != nil {
			return nil, err
		}
		return wire.Encode(packed)
	}
	if args.MinQueryIndex == 0 {
		s.reads++
	}
	return wire.Encode(wire.HealthNodesReply{Nodes: wire.ConvertRows(s.instances, wire.ToHealthEntry),
		QueryMeta: wire.QueryMeta{Index: s.index, KnownLeader: true}})
}

func (s *healthServer) Subscribe(ctx context.Context, _ Subscription, handle func(*HealthEvent) error) error {
	s.mu.Lock()
	event, err := &HealthEvent{Index: s.index, EndOfSnapshot: true}, s.subscribeErr
	for _, e := range s.instances {
		event.Updates = append(event.Updates, HealthUpdate{Entry: e})
	}
	s.mu.Unlock()
	if errors.Is(err, context.DeadlineExceeded) { // the server does not reply
		<-ctx.Done()
	}
	for err == nil {
		if event == nil {
			return errors.New("subscription closed by server, ACL change occurred")
		}
		if err := handle(event); err != nil {
			return err
		}
		select {
		case event = <-s.events:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}

// withHealthServer runs a test in fake time. The service has the instances a and b at index 10.
func withHealthServer(t *testing.T, name string, test func(s *healthServer)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			test(&healthServer{t: t, events: make(chan *HealthEvent), entries: make(chan struct{}), index: 10, entryIndex: 5, hasEntry: true,
				instances: []*catalog.Entry{instance("b", "v1"), instance("a", "v1")}, probeReply: fields{"KnownLeader": true}})
		})
	})
}

func (s *healthServer) follow(version string, args catalog.ServiceHealth) {
	c := &Client{Conn: s, Subscriber: cmp.Or[Subscriber](s.subscriber, s), Server: Server{Datacenter: "dc1", Version: version}}
	args.Service = "web"
	q := &view.Request{Query: catalog.ServiceHealthQuery.Name, Args: encoded(s.t, &args)}
	go func() { // ends with the test
		err := errRestart
		for errors.Is(err, errRestart) && s.t.Context().Err() == nil {
			err = c.Follow(s.t.Context(), rpc.Header{}, q, func(r *view.Response) error {
				s.locked(func() { s.result = r })
				return nil
			})
		}
		s.locked(func() { s.ended = err })
	}()
	synctest.Wait()
}

// set changes what reads return, without an event.
func (s *healthServer) set(instances ...*catalog.Entry) { s.locked(func() { s.instances = instances }) }

func (s *healthServer) publish(index uint64, updates ...HealthUpdate) {
	s.events <- &HealthEvent{Index: index, Updates: updates}
}

// expect checks the latest result after half a second.
func (s *healthServer) expect(ids string, materialized bool, reads int) {
	s.t.Helper()
	time.Sleep(500 * time.Millisecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	var result catalog.Listing[*catalog.Entry]
	if s.result == nil || s.ended != nil || rpc.Decode(s.result.Body, &result) != nil {
		s.t.Fatalf("got %+v, and Follow returned %v", s.result, s.ended)
	}
	got := strings.Join(wire.ConvertRows(result.Rows, func(e *catalog.Entry) string { return e.Service.ID }), " ")
	if got != ids || s.result.Materialized != materialized || s.reads != reads {
		s.t.Fatalf("got %q, materialized %t, %d reads; want %q, %t, %d", got, s.result.Materialized, s.reads, ids, materialized, reads)
	}
}

func gone(id string) HealthUpdate { return HealthUpdate{Deregister: true, Entry: instance(id)} }

func TestHealthIsBuiltFromEvents(t *testing.T) {
	withHealthServer(t, "changes need no read", func(s *healthServer) {
		s.follow("1.21.4", catalog.ServiceHealth{})
		s.expect("a b", true, 1)
		s.publish(11, HealthUpdate{Entry: instance("c")}, gone("a"))
		s.expect("b c", true, 1)
		time.Sleep(time.Hour)
		s.expect("b c", true, 1)
	})
	withHealthServer(t, "an instance comes and goes", func(s *healthServer) { // a plain read may have seen it
		s.follow("1.21.4", catalog.ServiceHealth{})
		s.publish(11, HealthUpdate{Entry: instance("c")}, gone("c"))
		s.expect("a b", true, 1)
		if s.result.Index != 11 {
			s.t.Errorf("the latest result has index %d", s.result.Index)
		}
	})
	for name, event := range map[string]*HealthEvent{
		"ACL change or restore": nil, "new snapshot": {NewSnapshot: true}, "ID in another case": {Index: 11, Updates: []HealthUpdate{gone("A")}},
	} {
		withHealthServer(t, name, func(s *healthServer) {
			s.follow("1.21.4", catalog.ServiceHealth{})
			s.set(instance("b"))
			s.events <- event
			s.expect("b", true, 2)
		})
	}
}

func TestHealthEventsAreFiltered(t *testing.T) {
	critical := instance("a", "v1")
	critical.Checks = []*catalog.Check{{Status: catalog.Critical}}
	moved := instance("a", "v1")
	moved.Node.Meta = nil
	for name, tc := range map[string]struct {
		args     catalog.ServiceHealth
		excluded *catalog.Entry
	}{
		"tag":       {catalog.ServiceHealth{Tags: catalog.ListOf("V1")}, instance("a", "v2")},
		"filter":    {catalog.ServiceHealth{Filter: `"v1" in Service.Tags`}, instance("a")},
		"passing":   {catalog.ServiceHealth{Passing: true}, critical},
		"node meta": {catalog.ServiceHealth{NodeMeta: catalog.PairsOf(map[string]string{"rack": "a"})}, moved},
	} {
		withHealthServer(t, name, func(s *healthServer) {
			s.set(instance("a", "v1"))
			s.follow("1.21.4", tc.args)
			s.publish(11, HealthUpdate{Entry: tc.excluded})
			s.expect("", true, 1)
			s.publish(12, HealthUpdate{Entry: instance("a", "v1")})
			s.expect("a", true, 1)
		})
	}
}

// lagging is a server whose snapshots lack the first instance.
type lagging struct{ *healthServer }

func (l lagging) Subscribe(ctx context.Context, to Subscription, handle func(*HealthEvent) error) error {
	return l.healthServer.Subscribe(ctx, to, func(e *HealthEvent) error {
		if e.EndOfSnapshot {
			e.Index, e.Updates = 8, e.Updates[1:]
		}
		return handle(e)
	})
}

func TestSnapshotIsCheckedAgainstARead(t *testing.T) {
	withHealthServer(t, "the server catches up", func(s *healthServer) {
		s.subscriber = lagging{s}
		s.follow("1.21.4", catalog.ServiceHealth{})
		s.publish(9, HealthUpdate{Entry: instance("b", "v0")})
		s.expect("a b", false, 1)
		s.publish(10, HealthUpdate{Entry: instance("b", "v1")})
		s.expect("a b", true, 1)
	})
	withHealthServer(t, "the difference stays", func(s *healthServer) {
		s.subscriber = lagging{s}
		s.follow("1.21.4", catalog.ServiceHealth{})
		time.Sleep(catchUpTimeout)
		s.expect("a b", false, 2)
	})
}

func TestInexactEventsOnlyWakeBlockingQueries(t *testing.T) {
	for name, args := range map[string]catalog.ServiceHealth{
		"near": {Near: "n1"}, "merge-central-config": {MergeCentralConfig: true}, "peer": {Peer: "other", Imported: true},
		"connect with a tag": {Connect: true, Tags: catalog.ListOf("v1")},
	} {
		withHealthServer(t, name, func(s *healthServer) {
			s.set(instance("a"), instance("b"))
			s.follow("1.21.4", args)
			s.publish(10, gone("earlier"))
			s.publish(11, HealthUpdate{Entry: instance("a")})
			s.expect("a b", false, 1)
			s.set(instance("b"))
			s.publish(12, gone("a"))
			s.expect("b", false, 2)
		})
	}
	for name, event := range map[string]*HealthEvent{
		"unknown field": {Index: 11, UnknownFields: true},
		"too large":     {Index: 11, Updates: []HealthUpdate{{Entry: instance("c"), Size: maxStreamedBytes + 1}}},
	} {
		withHealthServer(t, name, func(s *healthServer) {
			s.follow("1.21.4", catalog.ServiceHealth{})
			s.set(instance("c"))
			s.events <- event
			s.expect("c", false, 2)
		})
	}
}

func TestServersThatCannotStream(t *testing.T) {
	withHealthServer(t, "1.7.3", func(s *healthServer) {
		s.follow("1.7.3", catalog.ServiceHealth{})
		s.expect("a b", false, 1)
	})
	for name, failure := range map[string]error{"disabled": wire.ErrStreamingDisabled, "refused": io.EOF, "silent": context.DeadlineExceeded} {
		withHealthServer(t, name, func(s *healthServer) {
			s.subscribeErr = failure
			s.follow("1.21.4", catalog.ServiceHealth{})
			time.Sleep(snapshotTimeout)
			s.expect("a b", false, 1)
			s.locked(func() { s.subscribeErr = nil })
			time.Sleep(resubscribeInterval)
			if errors.Is(failure, wire.ErrStreamingDisabled) {
				s.expect("a b", false, 1)
			} else {
				s.expect("a b", true, 2)
			}
		})
	}
}

func TestSubscriptionNoticesLostLeaderServerOrToken(t *testing.T) {
	lost := &rpc.ConnError{Err: io.EOF}
	for want, breakServer := range map[error]func(*healthServer){
		state.ErrNoLeader: func(s *healthServer) { s.probeReply = fields{"KnownLeader": true, "LastContact": time.Minute} },
		acl.ErrNotFound:   func(s *healthServer) { s.probeReply = wire.ServerError("ACL not found") },
		lost:              func(s *healthServer) { s.subscribeErr = lost },
	} {
		withHealthServer(t, want.Error(), func(s *healthServer) {
			breakServer(s)
			s.follow("1.21.4", catalog.ServiceHealth{})
			time.Sleep(followWait + time.Second)
			s.locked(func() {
				if !errors.Is(s.ended, want) {
					s.t.Errorf("Follow returned %v", s.ended)
				}
			})
		})
	}
}

func TestIngressFollowsItsConfigEntries(t *testing.T) {
	withHealthServer(t, "deleted", func(s *healthServer) {
		s.follow("1.21.4", catalog.ServiceHealth{Ingress: true})
		s.locked(func() { s.entryIndex = 11 }) // an entry of another kind
		s.entries <- struct{}{}
		s.expect("b a", false, 1)
		s.locked(func() { s.entryIndex, s.hasEntry, s.instances = 12, false, nil })
		s.entries <- struct{}{}
		s.expect("", false, 2)
	})
}
