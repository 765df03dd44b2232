package grpcapi

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// A fixture is a server over local state, with a connected client.
type fixture struct {
	*state.Local
	t          *testing.T
	ctx        context.Context
	catalog    *catalog.Service
	server     *Server
	conn       *grpc.ClientConn
	leaderless atomic.Pointer[state.ReadMeta]
	limited    atomic.Bool
}

func (f *fixture) ReadBarrier(ctx context.Context, opts state.ReadOptions) (state.ReadMeta, error) {
	meta := f.leaderless.Load()
	switch {
	case meta == nil:
		return f.Local.ReadBarrier(ctx, opts)
	case opts.Consistency == state.Stale:
		return *meta, nil
	}
	return *meta, state.ErrNoLeader
}

func start(t *testing.T) *fixture {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	f := &fixture{Local: must(state.NewLocal(10, append(catalog.Tables(), peering.Tables()...)...)), t: t, ctx: ctx}
	f.catalog = &catalog.Service{Log: f, Datacenter: "dc1"}
	views := view.New(view.Config{Log: f, Datacenter: "dc1"})
	t.Cleanup(views.Stop)
	view.HandleList(views, catalog.ServiceHealthQuery, f.catalog.ServiceHealth())
	view.Handle(views, peering.ListQuery, (&peering.Service{Enabled: true}).List)
	view.Handle(views, configentry.ExportedQuery, func(*state.Tx, acl.Authorizer, *configentry.Exported) ([]*configentry.Export, uint64, error) {
		return []*configentry.Export{{Service: "web", Consumers: configentry.Consumers{Peers: []string{"other"}}}}, 60, nil
	})
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	f.server = Start(l, Config{Views: views, Handshake: time.Minute, MaxStreams: 100, RateLimit: func(from rpc.Peer, _ string, _ bool) error {
		if f.limited.Load() {
			return rpc.Errorf(rpc.Limited, "rate limit exceeded by %q", from.Address)
		}
		return nil
	}})
	t.Cleanup(f.server.Stop)
	f.conn = must(grpc.NewClient("passthrough:///"+l.Addr().String(), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{}))))
	t.Cleanup(func() { f.conn.Close() })
	return f
}

func (f *fixture) register(node string, service *catalog.Instance, checks ...*catalog.Check) {
	must(f.catalog.Register(f.ctx, acl.AllowAll(), &catalog.Register{Node: node, Address: "127.0.0.1", Service: service, Checks: checks}))
}

func webRequest(topic uint64) message {
	return message{}.Uint(1, topic).Nested(10, message{}.String(1, "web"))
}

type subscriber struct {
	t      *testing.T
	stream grpc.ClientStream
	view   clientView
	index  uint64
}

// subscribe returns after the snapshot.
func (f *fixture) subscribe(request message) *subscriber {
	stream := must(f.conn.NewStream(f.ctx, &grpc.StreamDesc{ServerStreams: true}, subscribeMethod))
	s := &subscriber{t: f.t, stream: must(stream, stream.SendMsg(request)), view: clientView{}}
	for !s.next().End {
	}
	return s
}

func (s *subscriber) next() *event {
	s.t.Helper()
	var m message
	if err := s.stream.RecvMsg(&m); err != nil {
		s.t.Fatal(err)
	}
	e := parseEvent(s.t, m)
	s.view.apply(e)
	s.index = e.Index
	return e
}

func wantStatus(t *testing.T, err error, code codes.Code, text string) {
	t.Helper()
	if s := status.Convert(err); s.Code() != code || !strings.Contains(s.Message(), text) {
		t.Errorf("got %v, want status %v with %q", err, code, text)
	}
}

func (f *fixture) randomWrite(r *rand.Rand) {
	pick := func(of ...string) string { return of[r.IntN(len(of))] }
	node, id := pick("a", "b", "c"), pick("x", "X", "y", "z")
	check := &catalog.Check{CheckID: pick("c1", "c2"), Status: pick(catalog.Passing, catalog.Critical)}
	switch r.IntN(5) {
	case 0:
		must(f.Apply(f.ctx, &catalog.Deregister{Node: node, ServiceID: pick(id, id, ""), CheckID: pick("c1", "")}))
	case 1:
		f.register(node, nil, check)
	default:
		check.ServiceID = id
		f.register(node, &catalog.Instance{ID: id, Service: pick("web", "web", "db"), Port: 1 + r.IntN(3), Connect: catalog.Connect{Native: r.IntN(2) == 0}}, check)
	}
}

func TestClientViewEqualsHealthQuery(t *testing.T) {
	same := cmp.Options{cmpopts.EquateEmpty(), cmpopts.IgnoreFields(catalog.Instance{}, "Node", "Proxy")}
	for seed := range uint64(4) {
		f, r, topic := start(t), rand.New(rand.NewPCG(seed, 0)), topicHealth+seed%2
		s := f.subscribe(webRequest(topic))
		for range 50 {
			for range 1 + r.IntN(4) {
				f.randomWrite(r)
			}
			result, _, err := f.catalog.Instances(f.DB().Read(), acl.AllowAll(), &catalog.ServiceHealth{Service: "web", Connect: topic == topicConnect})
			want := clientView{}
			for _, e := range must(result, err).Rows {
				want[instanceID(e)] = e
			}
			for !cmp.Equal(want, s.view, same) {
				if before := s.index; s.next().Index <= before {
					t.Fatalf("seed %d: index went from %d to %d", seed, before, s.index)
				}
			}
		}
	}
}

func TestOneChangedInstanceIsOneEvent(t *testing.T) {
	f := start(t)
	for i := range 50 {
		f.register(fmt.Sprint("n", i), &catalog.Instance{Service: "web"})
	}
	s := f.subscribe(webRequest(topicHealth))
	f.register("n7", nil, &catalog.Check{CheckID: "c", Output: "cut \xe2\x82"})
	if u := s.next().Update; u == nil || u.Entry.Node.Node != "n7" || u.Entry.Checks[0].Output != "cut \uFFFD" {
		t.Errorf("got update %+v", u)
	}
}

func TestLargeChangeIsSplitAndAdvancesIndexLast(t *testing.T) {
	f := start(t)
	for i := range 20 {
		f.register("n", &catalog.Instance{ID: fmt.Sprint(i), Service: "web"})
	}
	s := f.subscribe(webRequest(topicHealth))
	f.register("n", nil, &catalog.Check{CheckID: "c", Output: strings.Repeat("x", 220<<10)})
	for before := s.index; s.next().Index == before; {
	}
	for id, e := range s.view {
		if len(e.Checks) != 1 {
			t.Errorf("the index advanced before %s was updated", id)
		}
	}
}

func TestPeerSubscriptionHasNoLocalInstances(t *testing.T) {
	f := start(t)
	f.register("n", &catalog.Instance{Service: "web"})
	if s := f.subscribe(webRequest(topicHealth).Nested(10, message{}.String(4, "other"))); len(s.view) != 0 {
		t.Errorf("got %v", s.view)
	}
}

func TestSubscribeWithoutLeader(t *testing.T) {
	f := start(t)
	f.leaderless.Store(&state.ReadMeta{})
	for _, index := range []uint64{0, 15} {
		var first message
		wantStatus(t, f.conn.Invoke(f.ctx, subscribeMethod, webRequest(topicHealth).Uint(4, index), &first), codes.Unavailable, "No cluster leader")
		if first != nil {
			t.Errorf("a server without state sent %x", first)
		}
	}
	f.register("n", &catalog.Instance{Service: "web"})
	f.leaderless.Store(&state.ReadMeta{LastContact: time.Minute})
	if s := f.subscribe(webRequest(topicHealth)); len(s.view) != 1 {
		t.Errorf("a server that lost its leader sent %v", s.view)
	}
}

func TestRejectedCalls(t *testing.T) {
	f := start(t)
	call := func(method string, request message) error { return f.conn.Invoke(f.ctx, method, request, new(message)) }
	wantStatus(t, call(subscribeMethod, webRequest(9)), codes.InvalidArgument, "topic 9")
	wantStatus(t, call(subscribeMethod, message{}.Uint(1, 1)), codes.InvalidArgument, "no service name")
	wantStatus(t, call(subscribeMethod, message{}.String(1, "x")), codes.InvalidArgument, "field 1")
	wantStatus(t, call(subscribeMethod, webRequest(1).String(5, "nowhere")), codes.Unknown, "No path to datacenter")
	wantStatus(t, call(subscribeMethod, make(message, maxRequestSize+1)), codes.ResourceExhausted, "larger than max")
	wantStatus(t, call(unaryPrefix+"peering.PeeringService/Other", nil), codes.Unimplemented, "PeeringService/Other")
	f.limited.Store(true)
	for name := range methods {
		wantStatus(t, call(name, nil), codes.ResourceExhausted, `"127.0.0.1"`)
	}
}

func TestUnaryReadsBlock(t *testing.T) {
	const wait = 50 * time.Millisecond
	f := start(t)
	ctx := metadata.AppendToOutgoingContext(f.ctx, "min-query-index", "143", "max-query-time", wait.String())
	for name, m := range methods {
		if name == subscribeMethod || m.write {
			continue
		}
		began := time.Now()
		if err := f.conn.Invoke(ctx, name, message{}.String(1, "web"), new(message)); err != nil || time.Since(began) < wait {
			t.Errorf("%s returned %v after %v", name, err, time.Since(began))
		}
	}
}

func TestStalledSubscriberBlocksNeitherOthersNorStop(t *testing.T) {
	f := start(t)
	f.register("n", &catalog.Instance{Service: "web"})
	f.subscribe(webRequest(topicHealth))
	s := f.subscribe(webRequest(topicHealth))
	for i := range 20 {
		f.register("n", nil, &catalog.Check{CheckID: "c", Output: strings.Repeat("x", 100<<10+i)})
		s.next()
	}
	f.server.Stop()
	wantStatus(t, s.stream.RecvMsg(new(message)), codes.Unavailable, "")
}
