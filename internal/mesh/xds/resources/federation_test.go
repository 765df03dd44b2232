package resources

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/proxystate"
	"lictor/internal/state"
	"lictor/internal/view"
)

var exposing = map[string]string{federationstate.ExposeMeta: "1"}

func remoteGateway(wan, status string, meta map[string]string) *catalog.Entry {
	return &catalog.Entry{Node: &catalog.Node{Node: wan, Address: "10.0.0.9"}, Checks: []*catalog.Check{{Status: status}},
		Service: &catalog.Instance{Kind: catalog.MeshGatewayKind, Port: 8443, Meta: meta,
			TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: wan, Port: 443}}}}
}

// federatedRoutes has the states of dc2, which is in the fixture's WAN pool, and of dc3, which is not.
func federatedRoutes() federationstate.Routes {
	return federationstate.Routes{InEffect: true,
		Servers: []federationstate.Server{{Node: "S1", Address: "10.0.0.1:8300"}, {Node: "s2.lan", Address: "[2001:db8::2]:8300"}},
		Gateways: map[string][]*catalog.Entry{
			"dc2": {remoteGateway("203.0.113.1", catalog.Critical, exposing), remoteGateway("203.0.113.2", catalog.Passing, nil)},
			"dc3": {remoteGateway("a.example.com", catalog.Passing, exposing), remoteGateway("b.example.com", catalog.Passing, exposing),
				remoteGateway("not a host", catalog.Passing, exposing)},
		}}
}

// federatedSnapshot returns the snapshot of a proxy, and whether it queried the routes. Without routes, the feature is not in use.
func federatedSnapshot(t *testing.T, kind string, meta map[string]string, routes *federationstate.Routes) (snap *proxystate.Snapshot, queried bool) {
	synctest.Test(t, func(t *testing.T) {
		var called atomic.Bool
		s := newGatewayServer(t)
		s.meta, s.federated = meta, routes != nil
		s.upstreams = []catalog.Upstream{{DestinationName: "db", Datacenter: "dc2", LocalBindPort: 1, MeshGateway: catalog.MeshGateway{Mode: "remote"}}}
		view.Handle(s.views, federationstate.RoutesQuery, func(*state.Tx, acl.Authorizer, *struct{}) (federationstate.Routes, uint64, error) {
			called.Store(true)
			if routes == nil {
				return federationstate.Routes{}, 1, nil
			}
			return *routes, 1, nil
		})
		snapshot := s.watch(kind, "")
		snapshot()
		snap = snapshot() // with the answers of other datacenters
		queried = called.Load()
	})
	return snap, queried
}

func TestMarkedGatewayRoutesToServers(t *testing.T) {
	routes := federatedRoutes()
	snap, _ := federatedSnapshot(t, catalog.MeshGatewayKind, exposing, &routes)
	const options = ",idle_timeout:0s,max_connect_attempts:3}"
	requireLines(t, snap,
		"server_names:[s1.server.dc1.consul]...stat_prefix:mesh_gateway_local_server.default.dc1,cluster:s1.server.dc1.consul"+options,
		"server_names:[server.dc1.consul]...stat_prefix:mesh_gateway_local.default,cluster:server.dc1.consul"+options,
		"server_names:[*.server.dc2.consul,server.dc2.consul]...stat_prefix:mesh_gateway_remote.default.dc2,cluster:server.dc2.consul"+options,
		"endpoints{cluster_name:s1.server.dc1.consul,...address:10.0.0.1,port_value:8300",
		"endpoints{cluster_name:s2.lan.server.dc1.consul,...address:2001:db8::2,port_value:8300",
		"endpoints{cluster_name:server.dc1.consul,...10.0.0.1...2001:db8::2",
		"endpoints{cluster_name:server.dc2.consul,...address:203.0.113.1,port_value:443...UNHEALTHY",
		"cluster{name:server.dc2.consul,...max_ejection_percent:100...healthy_panic_threshold:{value:1}",
		"cluster{name:server.dc3.consul,type:STRICT_DNS...a.example.com...b.example.com",
		"endpoints{cluster_name:dc2.internal...203.0.113.2...203.0.113.1", "cluster{name:dc3.internal...a.example.com")
	text := renderSet(t, generateRepeatedly(t, snap))
	if hasLine(text, "endpoints{cluster_name:server.dc2.consul,...203.0.113.2") || hasLine(text, "cluster{name:server.dc3.consul,...notahost") {
		t.Errorf("server traffic goes to a gateway that cannot carry it:\n%s", text)
	}
}

func TestServersAreExposedOnlyByMarkedGatewayWithFeatureInEffect(t *testing.T) {
	render := func(meta map[string]string, routes *federationstate.Routes) (string, bool) {
		snap, queried := federatedSnapshot(t, catalog.MeshGatewayKind, meta, routes)
		return renderSet(t, generateRepeatedly(t, snap)), queried
	}
	plain, _ := render(nil, nil)
	if text, queried := render(exposing, nil); text != plain || queried {
		t.Errorf("without the feature, a marked gateway queried the routes (%t) or changed from\n%s\nto\n%s", queried, plain, text)
	}
	routes := federatedRoutes()
	for _, meta := range []map[string]string{nil, {federationstate.ExposeMeta: "0"}} {
		if text, _ := render(meta, &routes); hasLine(text, "server.dc") || hasLine(text, "8300") || !hasLine(text, "203.0.113.2") {
			t.Errorf("a gateway with the metadata %v must carry only service traffic:\n%s", meta, text)
		}
	}
	routes.InEffect = false
	if text, _ := render(exposing, &routes); text != plain {
		t.Errorf("without the key, a marked gateway changed from\n%s\nto\n%s", plain, text)
	}
}

func TestSidecarDialsStoredGateways(t *testing.T) {
	routes := federatedRoutes()
	snap, _ := federatedSnapshot(t, catalog.ConnectProxy, nil, &routes)
	if got := snap.Endpoints[proxystate.EndpointKey{Datacenter: "dc2", MeshGateways: true}]; len(got) != 2 {
		t.Errorf("the sidecar has %d gateways of dc2, want the 2 stored ones", len(got))
	}
	if _, queried := federatedSnapshot(t, catalog.ConnectProxy, nil, nil); queried {
		t.Error("the sidecar queried the routes without the feature")
	}
}

func TestListenerBarelyWaitsForDatacenterWithoutState(t *testing.T) {
	routes := federatedRoutes()
	delete(routes.Gateways, "dc2")
	snap, _ := federatedSnapshot(t, catalog.MeshGatewayKind, exposing, &routes)
	requireLines(t, snap, "cluster{name:dc2.internal...initial_fetch_timeout:1s")
	if text := renderSet(t, generateRepeatedly(t, snap)); hasLine(text, "server.dc2") {
		t.Errorf("the gateway routes to the servers of a datacenter without a state:\n%s", text)
	}
}

// Envoy drains the connections of a changed filter chain, and all of them if anything else in the listener changes.
func TestChangedServersAndDatacentersLeaveOtherFilterChains(t *testing.T) {
	listener := func(routes federationstate.Routes) *listenerv3.Listener {
		snap, _ := federatedSnapshot(t, catalog.MeshGatewayKind, exposing, &routes)
		return generateRepeatedly(t, snap).Listeners[0]
	}
	routes := federatedRoutes()
	before := listener(routes)
	routes.Servers = []federationstate.Server{{Node: "*", Address: "10.0.0.3:8300"}, {Node: "s0", Address: "10.0.0.4:8300"},
		{Node: "S1", Address: "10.0.0.5:8300"}, {Node: "s1", Address: "10.0.0.6:8300"}, routes.Servers[1]}
	routes.Gateways["dc0"], routes.Gateways["dc3"] = routes.Gateways["dc3"], nil
	after := listener(routes)
	for _, chain := range before.FilterChains {
		if !slices.ContainsFunc(after.FilterChains, func(c *listenerv3.FilterChain) bool { return proto.Equal(c, chain) }) {
			t.Errorf("filter chain %v changed", chain.FilterChainMatch)
		}
	}
	if added := len(after.FilterChains) - len(before.FilterChains); added != 3 {
		t.Errorf("%d filter chains were added, want that of s0 and two of dc0", added)
	}
	before.FilterChains, after.FilterChains = nil, nil
	if !proto.Equal(before, after) {
		t.Errorf("the listener changed from %v to %v", before, after)
	}
}
