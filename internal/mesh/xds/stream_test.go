package xds

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/proxystate"
	"lictor/internal/state"
	"lictor/internal/test/kit/testca"
	"lictor/internal/view"
)

// A fakeEnvoy is the transport of a stream to a Server that has one sidecar. It needs a synctest bubble.
type fakeEnvoy struct {
	transport
	t         *testing.T
	server    *Server
	requests  chan *request
	responses chan *response

	sidecar    atomic.Pointer[catalog.Instance]
	registered chan struct{}
}

func (e *fakeEnvoy) Context() context.Context { return e.t.Context() }
func (e *fakeEnvoy) Send(r *response) error   { e.responses <- r; return nil }
func (e *fakeEnvoy) Recv() (*request, error) {
	select {
	case r, open := <-e.requests:
		if !open {
			return nil, io.EOF
		}
		return r, nil
	case <-e.Context().Done():
		return nil, e.Context().Err()
	}
}

func (e *fakeEnvoy) register(config map[string]any) {
	e.sidecar.Store(&catalog.Instance{Kind: catalog.ConnectProxy, Port: 21000, Proxy: catalog.Proxy{DestinationServiceName: "web", LocalServicePort: 80, Config: config}})
	e.registered <- struct{}{}
}

// exchange accepts clusters, rejects listeners if asked to, and returns the responses that arrive without time passing.
func (e *fakeEnvoy) exchange(rejectListeners bool) string {
	var parts []string
	for synctest.Wait(); len(e.responses) > 0; synctest.Wait() {
		r := <-e.responses
		parts = append(parts, describe(r))
		reply := &request{TypeUrl: r.TypeUrl, ResponseNonce: r.Nonce}
		if rejectListeners && r.TypeUrl == listenerType {
			reply.ErrorDetail = status.New(codes.Internal, "Address already in use").Proto()
		}
		e.requests <- reply
	}
	return strings.Join(parts, " ")
}

func connectEnvoy(t *testing.T, config map[string]any) *fakeEnvoy {
	log, err := state.NewLocal(1, append(append(configentry.Tables(), catalog.Tables()...), ca.Tables()...)...)
	if err != nil {
		t.Fatal(err)
	}
	if err := testca.Ensure(t.Context(), log, "11111111-2222-3333-4444-555555555555", time.Now()); err != nil {
		t.Fatal(err)
	}
	views, entries := view.New(view.Config{Log: log, Datacenter: "dc1"}), &configentry.Service{Log: log}
	view.Handle(views, ca.RootsQuery, (&ca.Service{Log: log, Enabled: true}).Roots)
	view.Handle(views, configentry.GetQuery, entries.Get)
	view.HandleList(views, configentry.ListQuery, entries.List())
	view.Handle(views, configentry.MatchQuery, entries.Match)
	e := &fakeEnvoy{t: t, requests: make(chan *request), responses: make(chan *response, 100), registered: make(chan struct{}, 1)}
	e.register(config)
	discard := slog.New(slog.DiscardHandler)
	proxies := proxystate.NewManager(proxystate.Options{
		Views: views, Log: discard, Datacenter: "dc1", DefaultToken: func() string { return "" },
		Local: func(string) (proxystate.Registration, <-chan struct{}) {
			return proxystate.Registration{Service: e.sidecar.Load()}, e.registered
		},
		Leaf: func(ctx context.Context, opts *view.Options, _ string) (*ca.Leaf, error) {
			if opts.MinIndex > 0 {
				<-ctx.Done()
			}
			return &ca.Leaf{CertPEM: "leaf", ModifyIndex: 1}, ctx.Err()
		},
	})
	s := NewServer(Config{Proxies: proxies, Log: discard,
		Resolve: func(context.Context, string) (acl.Authorizer, error) { return acl.AllowAll(), nil }})
	e.server = s
	ended := make(chan error)
	go func() { ended <- s.DeltaAggregatedResources(e) }()
	t.Cleanup(func() { <-ended; proxies.Wait(); views.Stop() })
	e.requests <- &request{TypeUrl: clusterType, Node: &corev3.Node{Id: "web-proxy"}}
	e.requests <- &request{TypeUrl: listenerType}
	return e
}

const publicListener = "public_listener:0.0.0.0:21000"

func TestFailureSendsNoFirstResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		invalid := map[string]any{"envoy_public_listener_json": "{"}
		e := connectEnvoy(t, invalid)
		time.Sleep(2 * recheckInterval)
		if got := e.exchange(false); got != "" {
			t.Fatalf("got %q before the configuration is valid", got)
		}
		e.register(map[string]any{"local_idle_timeout_ms": "30s"})
		if got := e.exchange(false); got != "Cluster +local_app Listener +"+publicListener {
			t.Fatalf("got %q after the repair", got)
		}
		e.register(invalid)
		if got := e.exchange(false); got != "Listener -"+publicListener {
			t.Fatalf("got %q, want the listener with outdated intentions removed", got)
		}
	})
}

func TestRejectedListenerIsResentWithoutAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := connectEnvoy(t, nil)
		e.exchange(true)
		time.Sleep(minRetryPause)
		if got := e.exchange(false); got != "Listener +"+publicListener {
			t.Fatalf("got %q, want the listener again", got)
		}
		time.Sleep(2 * maxRetryPause)
		if got := e.exchange(false); got != "" {
			t.Fatalf("got %q after the listener was accepted", got)
		}
	})
}
