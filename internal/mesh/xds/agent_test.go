package xds

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/mesh/proxystate"
	"lictor/internal/mesh/serviceconfig"
	"lictor/internal/mesh/topology"
	"lictor/internal/state"
	"lictor/internal/test/kit/testca"
	"lictor/internal/view"
)

// A testAgent is a Server with one sidecar, and the state that it reads. It needs a synctest bubble.
type testAgent struct {
	t       *testing.T
	server  *Server
	views   *view.Views
	entries *configentry.Service
	catalog *catalog.Service

	mu      sync.Mutex // guards the fields below
	sidecar *catalog.Instance
	changed chan struct{}
}

func newTestAgent(t *testing.T) *testAgent {
	log, err := state.NewLocal(1, append(append(configentry.Tables(), catalog.Tables()...), ca.Tables()...)...)
	a := &testAgent{t: t, changed: make(chan struct{}), views: view.New(view.Config{Log: log, Datacenter: "dc1"}),
		entries: &configentry.Service{Log: log}, catalog: &catalog.Service{Log: log, Datacenter: "dc1", Gateways: configentry.Gateways{}}}
	a.check(err)
	a.check(testca.Ensure(t.Context(), log, "11111111-2222-3333-4444-555555555555", time.Now()))
	view.Handle(a.views, ca.RootsQuery, (&ca.Service{Log: log, Enabled: true}).Roots)
	view.Handle(a.views, configentry.GetQuery, a.entries.Get)
	view.HandleList(a.views, configentry.ListQuery, a.entries.List())
	view.Handle(a.views, configentry.MatchQuery, a.entries.Match)
	view.Handle(a.views, discoverychain.Query, discoverychain.Service{Datacenter: "dc1"}.Get)
	view.HandleList(a.views, catalog.ServiceHealthQuery, a.catalog.ServiceHealth())
	view.Handle(a.views, topology.UpstreamsQuery, topology.Service{Datacenter: "dc1"}.Upstreams)
	view.Handle(a.views, catalog.ProxyQuery, a.catalog.Proxy)
	view.Handle(a.views, serviceconfig.Query, serviceconfig.Get)
	t.Cleanup(a.views.Stop)
	a.restart()
	return a
}

func (a *testAgent) check(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

// restart replaces the Server by one that knows nothing of earlier streams.
func (a *testAgent) restart() {
	discard := slog.New(slog.DiscardHandler)
	proxies := proxystate.NewManager(proxystate.Options{
		Server: true, Views: a.views, Log: discard, Datacenter: "dc1", DefaultToken: func() string { return "" }, Local: a.local,
		Leaf: func(ctx context.Context, opts *view.Options, service string) (*ca.Leaf, error) {
			if opts.MinIndex > 0 || service == "unsigned" {
				<-ctx.Done()
			}
			return &ca.Leaf{CertPEM: "leaf", ModifyIndex: 1}, ctx.Err()
		},
	})
	a.t.Cleanup(proxies.Wait)
	a.server = NewServer(Config{Proxies: proxies, Log: discard, KnowsLeader: func() bool { return true },
		Serial:  func(string) uint64 { return 1 },
		Resolve: func(context.Context, string) (acl.Authorizer, error) { return acl.AllowAll(), nil }})
}

func (a *testAgent) local(string) (proxystate.Registration, <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return proxystate.Registration{Service: a.sidecar}, a.changed
}

// setSidecar replaces the registration. nil deregisters it.
func (a *testAgent) setSidecar(sidecar *catalog.Instance) {
	a.mu.Lock()
	defer a.mu.Unlock()
	close(a.changed)
	a.sidecar, a.changed = sidecar, make(chan struct{})
}

func webSidecar(proxy catalog.Proxy) *catalog.Instance {
	proxy.DestinationServiceName, proxy.LocalServicePort = "web", 80
	return &catalog.Instance{Kind: catalog.ConnectProxy, Port: 21000, Proxy: proxy}
}

// put stores a config entry.
func (a *testAgent) put(text string) {
	a.t.Helper()
	var form configentry.Form
	a.check(json.Unmarshal([]byte(text), &form))
	entry, err := configentry.Parse(form)
	a.check(err)
	_, err = a.entries.Put(a.t.Context(), acl.AllowAll(), &configentry.Put{Entry: *entry})
	a.check(err)
	synctest.Wait()
}

// setInstance registers the only instance of a version of a service.
func (a *testAgent) setInstance(service, version string, port int) {
	a.t.Helper()
	_, err := a.catalog.Register(a.t.Context(), acl.AllowAll(), &catalog.Register{Node: "n", Address: "192.0.2.1", Service: &catalog.Instance{
		Kind: catalog.ConnectProxy, ID: service + "-" + version, Service: service + "-proxy", Port: port, Meta: map[string]string{"version": version},
		Proxy: catalog.Proxy{DestinationServiceName: service}}})
	a.check(err)
	synctest.Wait()
}

// snapshot waits for the sidecar's first snapshot.
func (a *testAgent) snapshot() *proxystate.Snapshot {
	a.t.Helper()
	w := a.server.Proxies.Watch(proxystate.Identity{ID: "web-proxy"})
	defer w.Close()
	for {
		<-w.Changed()
		snap, err := w.Snapshot(acl.AllowAll())
		if a.check(err); snap != nil {
			return snap
		}
	}
}
