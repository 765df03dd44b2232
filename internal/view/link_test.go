package view_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

// A link is a Source that connects an agent to servers through the wire encoding. It can be disconnected or slow.
type link struct {
	mu      sync.Mutex
	servers []*view.Views
	current int           // index of the server that gets new requests
	down    chan struct{} // closed while disconnected
	latency time.Duration // in each direction

	legacy                               atomic.Bool  // the server supports no deltas and sends no Raft index
	noDigests                            atomic.Bool  // one side runs 0.5.0
	contents                             atomic.Int64 // responses with a body or rows
	materialized                         atomic.Bool  // set in every response
	leaderless                           atomic.Bool  // only stale fetches succeed, as during an election
	received, resyncs                    atomic.Int64 // bytes of results; requests for a summary
	fetches, subscribes, bodies, streams atomic.Int64
}

var errDisconnected = errors.New("connection reset")

func newLink(servers ...*view.Views) *link {
	return &link{servers: servers, down: make(chan struct{})}
}

// disconnect fails the requests in flight, and all new ones until reconnect.
func (l *link) disconnect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.down)
}

func (l *link) reconnect(server int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down, l.current = make(chan struct{}), server
}

// switchTo sends new requests to another server. Open streams stay on the old one.
func (l *link) switchTo(server int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = server
}

// dial returns the current server, and a context that ends on disconnect.
func (l *link) dial(ctx context.Context) (*view.Views, context.Context, context.CancelCauseFunc, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	cut := l.down
	select {
	case <-cut:
		return nil, nil, nil, errDisconnected
	default:
	}
	ctx, cancel := context.WithCancelCause(ctx)
	go func() { // ends with ctx
		select {
		case <-cut:
			cancel(errDisconnected)
		case <-ctx.Done():
		}
	}()
	return l.servers[l.current], ctx, cancel, nil
}

func (l *link) wait(ctx context.Context) error {
	if l.latency == 0 {
		return context.Cause(ctx)
	}
	select {
	case <-time.After(l.latency):
		return context.Cause(ctx)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (l *link) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	l.fetches.Add(1)
	if l.leaderless.Load() && q.Consistency != state.Stale {
		return nil, state.ErrNoLeader
	}
	server, ctx, cancel, err := l.dial(ctx)
	if err != nil {
		return nil, err
	}
	defer cancel(nil)
	if err := l.wait(ctx); err != nil {
		return nil, err
	}
	p, err := server.Answer(ctx, q.Header, l.sendRequest(q))
	if err == nil || ctx.Err() != nil { // a closed connection does not carry the server's error
		err = l.wait(ctx)
	}
	if err != nil {
		return nil, err
	}
	return l.receiveResponse(p), nil
}

func (l *link) Subscribe(ctx context.Context, q *view.Request, deliver func(*view.Response) error) error {
	l.subscribes.Add(1)
	if l.leaderless.Load() {
		return errDisconnected
	}
	server, ctx, cancel, err := l.dial(ctx)
	if err != nil {
		return err
	}
	defer cancel(nil)
	l.streams.Add(1)
	defer l.streams.Add(-1)
	err = server.Stream(ctx, q.Header, l.sendRequest(q), func(p *view.Response) error {
		if err := l.wait(ctx); err != nil {
			return err
		}
		return deliver(l.receiveResponse(p))
	})
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

func (l *link) sendRequest(q *view.Request) *view.Request {
	q = roundTrip(q)
	if l.legacy.Load() {
		q.Deltas, q.CachedRows, q.Summary = false, false, nil
		q.IndexUpdates = false
	}
	if l.legacy.Load() || l.noDigests.Load() {
		q.WantsDigest, q.CachedDigests = false, nil
	}
	return q
}

func (l *link) receiveResponse(p *view.Response) *view.Response {
	l.received.Add(int64(p.Msgsize()))
	if p.Resync {
		l.resyncs.Add(1)
	}
	if p.Body != nil || p.Delta != nil {
		l.contents.Add(1)
	}
	if !p.Unchanged {
		l.bodies.Add(1)
	}
	p = roundTrip(p)
	p.Materialized = l.materialized.Load()
	if l.legacy.Load() {
		p.Applied = 0
	}
	return p
}

// roundTrip encodes and decodes a message.
func roundTrip[T any](sent *T) *T {
	b, err := rpc.Append(nil, sent)
	arrived := new(T)
	if err == nil {
		err = rpc.Decode(b, arrived)
	}
	if err != nil {
		panic(err)
	}
	return arrived
}

// A cluster is a client agent and two servers that share one state.
type cluster struct {
	*testServer // the state, and the first server
	second      *view.Views
	link        *link
	agent       *view.Views
}

func newCluster(t testing.TB, c view.Config) *cluster {
	t.Helper()
	s := &cluster{testServer: start(t, view.Config{})}
	s.second = view.New(view.Config{Log: s.log, Datacenter: "dc1"})
	service := &kv.Service{Log: s.log}
	view.Handle(s.second, kv.GetQuery, service.Get)
	view.HandleList(s.second, kv.ListQuery, service.List())
	s.link = newLink(s.views, s.second)
	c.Source, c.Datacenter = s.link, "dc1"
	s.agent = view.New(c)
	view.Handle(s.agent, kv.GetQuery, (&kv.Service{}).Get)
	view.HandleList(s.agent, kv.ListQuery, (&kv.Service{}).List())
	return s
}

func (s *cluster) stop() {
	s.agent.Stop()
	s.views.Stop()
	s.second.Stop()
}

// agentRead reads a key on the client agent.
func (s *cluster) agentRead(ctx context.Context, key string, opts view.Options) (view.Answer[[]*kv.Entry], error) {
	return view.Read(ctx, s.agent, kv.GetQuery, &opts, kv.Get{Key: key})
}

func value(a view.Answer[[]*kv.Entry]) string {
	if a.Result == nil || len(a.Value()) == 0 {
		return ""
	}
	return string(a.Value()[0].Value)
}

var (
	cached = view.Options{Cached: true}
	stale  = view.Options{ReadOptions: state.ReadOptions{Consistency: state.Stale}}
)
