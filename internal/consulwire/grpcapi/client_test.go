package grpcapi

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/grpc"

	"lictor/catalog"
	"lictor/internal/consulwire"
	"lictor/internal/consulwire/outbound"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// flatten converts an event that was parsed by the test's schema.
func flatten(e *event) *outbound.HealthEvent {
	flat := &outbound.HealthEvent{Index: e.Index, EndOfSnapshot: e.End, NewSnapshot: e.Reset}
	for _, inner := range append(e.Batch.Events, e) {
		if u := inner.Update; u != nil {
			flat.Updates = append(flat.Updates, outbound.HealthUpdate{Deregister: u.Deregister, Entry: u.Entry})
		}
	}
	return flat
}

func TestClientSendsAndDecodesRecordedMessages(t *testing.T) {
	for _, r := range recordings() {
		if r.Method != subscribeMethod {
			continue
		}
		q := must(decodeSubscribeRequest(r.Request))
		s := outbound.Subscription{Datacenter: q.Datacenter, Token: q.Token, Service: q.service, Peer: q.peer, Connect: q.topic == topicConnect}
		if sent := encodeSubscription(s); q.index == 0 && !bytes.Equal(sent, r.Request) {
			t.Errorf("line %d: sent %x, want %x", r.Line, sent, r.Request)
		}
		for _, m := range r.Replies {
			diff := cmp.Diff(flatten(parseEvent(t, m)), must(decodeEvent(m)), cmpopts.EquateEmpty(), cmpopts.IgnoreFields(outbound.HealthUpdate{}, "Size"))
			if diff != "" {
				t.Errorf("line %d (-schema +decoded):\n%s", r.Line, diff)
			}
		}
	}
}

func TestUnknownFieldsAreReported(t *testing.T) {
	for want, extra := range map[bool]message{true: message{}.String(99, "permissive"), false: message{}.Nested(99, nil)} {
		m := encodeEvent(5, message{}.Nested(2, message{}.Nested(2, message{}.Nested(11, extra))))
		if got := must(decodeEvent(m)).UnknownFields; got != want {
			t.Errorf("a proxy with %x: got %t", extra, got)
		}
	}
}

// A replay is a Consul server with one recorded subscription, and a recorded reply to Health.ServiceNodes from the same cluster.
type replay struct {
	Line  int    // of the subscription
	Reply []byte // with its header
	recording
}

func (r *replay) Call(context.Context, string, []byte) ([]byte, error) {
	header, err := consulwire.ReadValue(bufio.NewReader(bytes.NewReader(r.Reply)), len(r.Reply))
	return r.Reply[len(header):], err
}

func (r *replay) Subscribe(ctx context.Context, _ outbound.Subscription, handle func(*outbound.HealthEvent) error) error {
	for _, m := range r.Replies {
		if err := handle(must(decodeEvent(m))); err != nil {
			return err
		}
	}
	<-ctx.Done()
	return ctx.Err()
}

// Otherwise the client would distrust every subscription, and fall back to blocking queries.
func TestRecordedEventsReproduceRecordedReplies(t *testing.T) {
	var replays []*replay
	file := must(gzip.NewReader(bytes.NewReader(must(os.ReadFile("testdata/health-rpc-1.21.4.json.gz")))))
	if err := json.NewDecoder(file).Decode(&replays); err != nil {
		t.Fatal(err)
	}
	all := recordings()
	for _, r := range replays {
		r.recording = all[slices.IndexFunc(all, func(c recording) bool { return c.Line == r.Line })]
		request := must(decodeSubscribeRequest(r.Request))
		args := must(rpc.Append(nil, &catalog.ServiceHealth{Service: request.service, Connect: request.topic == topicConnect}))
		c := &outbound.Client{Conn: r, Subscriber: r, Server: outbound.Server{Datacenter: "dc1", Version: "1.21.4"}}
		synctest.Test(t, func(t *testing.T) {
			unverified := 0
			err := c.Follow(t.Context(), rpc.Header{}, &view.Request{Query: catalog.ServiceHealthQuery.Name, Args: args}, func(p *view.Response) error {
				if p.Materialized {
					return io.EOF
				}
				unverified++
				if unverified > 1 {
					return errors.New("fell back to blocking queries")
				}
				return nil
			})
			if !errors.Is(err, io.EOF) {
				t.Errorf("line %d: %v", r.Line, err)
			}
		})
	}
}

// plainTransport has one session, and dials without TLS or a first byte.
type plainTransport struct{ session context.Context }

func (p plainTransport) Session(context.Context, rpc.Target) (context.Context, error) {
	return p.session, nil
}

func (plainTransport) DialGRPC(ctx context.Context, t rpc.Target) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", t.Address)
}

func TestSubscriptionEndsWithItsSession(t *testing.T) {
	f := start(t)
	session, disconnect := context.WithCancel(f.ctx)
	defer disconnect()
	s := new(Pool).Subscriber(plainTransport{session}, rpc.Target{Address: f.conn.Target()[len("passthrough:///"):]})
	err := s.Subscribe(f.ctx, outbound.Subscription{Service: "web"}, func(*outbound.HealthEvent) error {
		disconnect()
		return nil
	})
	if _, lost := errors.AsType[*rpc.ConnError](err); !lost {
		t.Errorf("got %v, want a ConnError", err)
	}
}

func TestServerWithoutStreamingBackend(t *testing.T) {
	l, server := must(net.Listen("tcp", "127.0.0.1:0")), grpc.NewServer()
	go server.Serve(l)
	defer server.Stop()
	s := new(Pool).Subscriber(plainTransport{t.Context()}, rpc.Target{Address: l.Addr().String()})
	if err := s.Subscribe(t.Context(), outbound.Subscription{Service: "web"}, nil); !errors.Is(err, consulwire.ErrStreamingDisabled) {
		t.Errorf("got %v", err)
	}
}

func FuzzDecodeEvent(f *testing.F) {
	for _, r := range recordings() {
		if r.Method == subscribeMethod && len(r.Replies) > 0 {
			f.Add([]byte(r.Replies[0]))
			f.Add([]byte(r.Replies[0][:len(r.Replies[0])/2]))
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		e, err := decodeEvent(data)
		if err != nil {
			return
		}
		for _, u := range e.Updates {
			if u.Entry.Node == nil || u.Entry.Service == nil || slices.Contains(u.Entry.Checks, nil) {
				t.Fatalf("incomplete entry %+v", u.Entry)
			}
		}
	})
}
