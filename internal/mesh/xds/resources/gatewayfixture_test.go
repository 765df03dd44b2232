package resources

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/mesh/proxystate"
	"lictor/internal/mesh/routebinding"
	"lictor/internal/mesh/serviceconfig"
	"lictor/internal/mesh/topology"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/test/kit/testca"
	"lictor/internal/view"
)

// gatewayServer is the part of a server that a gateway reads. It needs a synctest bubble. Its catalog has the service
// "legacy" and a sidecar of "web".
type gatewayServer struct {
	*testing.T
	views  *view.Views
	config *configentry.Service
	signer *ca.Signer
	stream acl.Authorizer // the token of the xDS stream

	registeredMode string             // the mesh gateway mode in the gateway's registration
	upstreams      []catalog.Upstream // if the proxy is a sidecar of web
	meta           map[string]string  // of the gateway's registration
	federated      bool               // the datacenter has the feature gateway-federation

	olderRelease atomic.Bool // the server lacks topology.MeshServicesQuery
	listedNames  atomic.Bool // it has served that query
}

func newGatewayServer(t *testing.T, entries ...string) *gatewayServer {
	s := &gatewayServer{T: t, stream: acl.AllowAll()}
	log, err := state.NewLocal(1, append(append(configentry.Tables(), catalog.Tables()...), ca.Tables()...)...)
	s.check(err)
	s.check(testca.Ensure(t.Context(), log, "11111111-2222-3333-4444-555555555555", time.Now()))
	authority := &ca.Service{Log: log, Enabled: true}
	s.signer = ca.NewSigner(authority, false, "dc1", "consul.")
	config := &configentry.Service{Log: log, AfterWrite: routebinding.New(log, slog.New(slog.DiscardHandler)).EntryWritten}
	s.config = config
	for _, text := range entries {
		s.put(text)
	}
	services := &catalog.Service{Log: log, Datacenter: "dc1", Gateways: configentry.Gateways{}}
	for _, i := range []*catalog.Instance{
		{Service: "legacy", Port: 80},
		{Service: "web-proxy", Port: 21000, Kind: catalog.ConnectProxy, Proxy: catalog.Proxy{DestinationServiceName: "web"}},
	} {
		_, err := services.Register(t.Context(), acl.AllowAll(), &catalog.Register{Node: "n", Address: "192.0.2.1", Service: i})
		s.check(err)
	}
	s.views = view.New(view.Config{Log: log, Datacenter: "dc1"})
	t.Cleanup(s.views.Stop)
	view.Handle(s.views, ca.RootsQuery, func(tx *state.Tx, az acl.Authorizer, q *struct{}) (*ca.Roots, uint64, error) {
		roots, index, err := authority.Roots(tx, az, q)
		if err == nil {
			roots.GatewayFederation = s.federated
		}
		return roots, index, err
	})
	view.Handle(s.views, catalog.GatewayQuery, services.GatewayServices)
	view.HandleList(s.views, catalog.ServiceHealthQuery, services.ServiceHealth())
	view.Handle(s.views, configentry.GetQuery, config.Get)
	view.HandleList(s.views, configentry.ListQuery, config.List())
	view.Handle(s.views, configentry.MatchQuery, config.Match)
	view.Handle(s.views, discoverychain.Query, discoverychain.Service{Datacenter: "dc1"}.Get)
	view.Handle(s.views, serviceconfig.Query, serviceconfig.Get)
	view.Handle(s.views, topology.MeshServicesQuery, s.meshServices)
	view.Handle(s.views, summary.ServiceDumpQuery, summary.Service{Gateways: configentry.Gateways{}, Datacenter: "dc1"}.ServiceDump)
	return s
}

func (s *gatewayServer) meshServices(tx *state.Tx, az acl.Authorizer, q *struct{}) (acl.Listing[string], uint64, error) {
	if s.olderRelease.Load() {
		return acl.Listing[string]{}, 0, rpc.Unknown("query", topology.MeshServicesQuery.Name)
	}
	s.listedNames.Store(true)
	return topology.Service{}.MeshServices(tx, az, q)
}

// put writes a config entry.
func (s *gatewayServer) put(text string) {
	s.Helper()
	var form configentry.Form
	s.check(json.Unmarshal([]byte(text), &form))
	entry, err := configentry.Parse(form)
	s.check(err)
	_, err = s.config.Put(s.Context(), acl.AllowAll(), &configentry.Put{Entry: *entry})
	s.check(err)
}

func (s *gatewayServer) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *gatewayServer) Call(ctx context.Context, _ rpc.Header, method string, args, reply any) (err error) {
	switch method {
	case coordinate.NamesMethod.Name:
		*reply.(*[]string) = []string{"dc1", "dc2"}
	case ca.SignCSRMethod.Name:
		*reply.(**ca.Certificate), err = s.signer.SignCSR(ctx, acl.AllowAll(), args.(*ca.CSRRequest))
	default:
		err = fmt.Errorf("unexpected RPC %s", method)
	}
	return err
}

// gatewayLeaf issues a placeholder certificate for every service except "forbidden".
func gatewayLeaf(ctx context.Context, opts *view.Options, service string) (*ca.Leaf, error) {
	if service == "forbidden" {
		return nil, rpc.Errorf(rpc.PermissionDenied, "Permission denied")
	}
	if opts.MinIndex > 0 {
		<-ctx.Done()
	}
	uri := ca.ServiceID("11111111-2222-3333-4444-555555555555.consul", "dc1", service).String()
	return &ca.Leaf{CertPEM: "leaf-" + service, ServiceURI: uri, ModifyIndex: 1}, ctx.Err()
}

// watch connects the gateway "gw" and returns a function that waits for its current snapshot.
func (s *gatewayServer) watch(kind, proxyConfig string) func() *proxystate.Snapshot {
	gateway := &catalog.Instance{Kind: kind, Service: "gw", Port: 8443, TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: "192.0.2.9", Port: 443}}}
	s.check(json.Unmarshal([]byte("{"+proxyConfig+"}"), &gateway.Proxy.Config))
	gateway.Proxy.MeshGateway.Mode, gateway.Meta = s.registeredMode, s.meta
	if kind == catalog.ConnectProxy {
		gateway.Proxy.DestinationServiceName, gateway.Proxy.LocalServicePort, gateway.Proxy.Upstreams = "web", 8080, s.upstreams
	}
	manager := proxystate.NewManager(proxystate.Options{
		Views: s.views, Caller: s, Log: slog.New(slog.DiscardHandler), Leaf: gatewayLeaf,
		Local: func(string) (proxystate.Registration, <-chan struct{}) {
			return proxystate.Registration{Service: gateway}, nil
		},
		DefaultToken: func() string { return "" },
		Datacenter:   "dc1", CentralConfig: true, DNSDomains: []string{"consul.", ""},
	})
	w := manager.Watch(proxystate.Identity{ID: "gw"})
	s.Cleanup(func() { w.Close(); manager.Wait() })
	return func() *proxystate.Snapshot {
		for range 20 { // each round can discover more inputs
			synctest.Wait()
			snap, err := w.Snapshot(s.stream)
			s.check(err)
			if snap != nil {
				return snap
			}
		}
		s.Fatal("the snapshot is incomplete")
		return nil
	}
}
