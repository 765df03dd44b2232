package resources

import (
	"slices"
	"testing"
	"testing/synctest"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/proxystate"
)

// The server has none of the queries about peers, so a proxy that made one would get no snapshot.
func TestResourcesStayWithoutMeshPeering(t *testing.T) {
	const local = `{"Name":"api","Action":"deny"},{"Name":"*","Action":"allow"}`
	intentions := func(sources string) string {
		return `{"Kind":"service-intentions","Name":"*","Sources":[` + sources + `]}`
	}
	for _, kind := range []string{catalog.ConnectProxy, catalog.MeshGatewayKind, catalog.TerminatingGateway} {
		synctest.Test(t, func(t *testing.T) {
			s := newGatewayServer(t, httpDefaults, intentions(local), `{"Kind":"terminating-gateway","Name":"gw","Services":[{"Name":"legacy"}]}`)
			snapshot := s.watch(kind, "")
			sets := func() (all []Set) {
				for _, envoy := range []Series{Oldest, sinceGuards} {
					set, err := Generate(snapshot(), envoy)
					s.check(err)
					all = append(all, set)
				}
				return all
			}
			before := sets()
			s.put(intentions(local + `,{"Name":"api","Peer":"west","Action":"allow"},{"Name":"*","Peer":"west","Action":"deny"}`))
			s.put(`{"Kind":"exported-services","Name":"default","Services":[{"Name":"*","Consumers":[{"Peer":"west"}]}]}`)
			s.put(`{"Kind":"mesh","Peering":{"PeerThroughMeshGateways":true}}`)
			if !snapshot().Mesh.Peering.PeerThroughMeshGateways {
				t.Fatal("the snapshot lacks the last entry")
			}
			for i, after := range sets() {
				sameGuard := func(a, b *Guard) bool { return a.Grants.Digest() == b.Grants.Digest() }
				if was, is := renderSet(t, before[i]), renderSet(t, after); was != is || !slices.EqualFunc(before[i].Guards, after.Guards, sameGuard) {
					t.Errorf("%s changed from\n%s\nto\n%s", kind, was, is)
				}
			}
		})
	}
}

// The catalog has a local web, which must not get the calls.
func TestPeerTargetsWithoutMeshPeering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newGatewayServer(t, `{"Kind":"service-resolver","Name":"db","Failover":{"*":{"Targets":[{"Service":"web","Peer":"east"}]}}}`)
		s.upstreams = []catalog.Upstream{{DestinationName: "web", DestinationPeer: "east", LocalBindPort: 1}, {DestinationName: "db", LocalBindPort: 2}}
		snap := s.watch(catalog.ConnectProxy, "")()
		requireLines(t, snap, "endpoints{cluster_name:failover-target~1~db...,endpoints:[{}]}",
			`service "web" of peer "east" is unreachable...-mesh`)
		if text := renderSet(t, generateRepeatedly(t, snap)); hasLine(text, "{name:web") || hasLine(text, "192.0.2.1") {
			t.Errorf("the calls for a peer reach a local service:\n%s", text)
		}
	})
}

func trustedWest() proxystate.TrustedPeer {
	return proxystate.TrustedPeer{Name: "west", PeerTrust: &catalog.PeerTrust{TrustDomains: []string{"wtd"}, Datacenter: "dc9", Roots: []string{"west-root"}}}
}

func TestSidecarHasChainForTCPPeer(t *testing.T) {
	snap := sidecarSnapshot(t, `{"Mode":"transparent","MutualTLSMode":"permissive"}`)
	snap.HasPeers, snap.PeerCallers = true, proxystate.PeerCallers{Peers: []proxystate.TrustedPeer{trustedWest()}, Passthrough: true, BySNI: true}
	requireLines(t, snap,
		`server_names:[*.west.external.td]...trusted_ca:{inline_string:west-root\n},...prefix:spiffe://wtd/ns/default/dc/dc9/svc/`,
		"lictor-mesh-gateway", "filter_disabled:{destination_port_range:{start:8080,end:8081}}")
	set, err := Generate(snap, sinceGuards)
	if text := renderSet(t, set); err != nil || !hasLine(text, "filter{name:envoy.filters.network.rbac@west,") ||
		!hasLine(text, `secret{name:peer_callers/west,validation_context:{trusted_ca:{inline_string:west-root\n},...prefix:spiffe://wtd/ns/default/dc/dc9/svc/`) {
		t.Errorf("the peer has no filter or no secret of its own (error: %v):\n%s", err, text)
	}
}

func TestHTTPSidecarNeedsNoRootsOfPeers(t *testing.T) {
	snap := sidecarSnapshot(t, `{}`, httpDefaults)
	snap.DefaultAllow, snap.HasPeers, snap.PeerCallers.Peers = false, true, []proxystate.TrustedPeer{trustedWest()}
	snap.Intentions = []*configentry.Intention{{SourceName: "api", SourcePeer: "west", DestinationName: "web", Action: configentry.Allow}}
	requireLines(t, snap, "td/gateway/mesh/dc/dc1$...header:{name:x-lictor-peer,...^westspiffe://wtd/ns/default/dc/dc9/svc/api$")
	if text := renderSet(t, generateRepeatedly(t, snap)); hasLine(text, "west-root") || hasLine(text, "tls_inspector") {
		t.Errorf("the sidecar has the peer's roots or reads server names:\n%s", text)
	}
}

// exportingGateway returns a mesh gateway that exports the HTTP service api to west.
func exportingGateway(t *testing.T, entries ...string) *proxystate.Snapshot {
	snap := sidecarSnapshot(t, `{"Upstreams":[{"DestinationName":"api"}]}`, append([]string{httpDefaults}, entries...)...)
	for _, target := range snap.Upstreams[0].Chain.Targets {
		target.Name = "exported~" + target.Name
	}
	snap.Service.Kind = catalog.MeshGatewayKind
	snap.MeshGateway.Peering.Exports = []proxystate.ExportedService{{Upstream: snap.Upstreams[0], Peers: []proxystate.TrustedPeer{trustedWest()}}}
	snap.Upstreams = nil
	return snap
}

func TestMeshGatewayForPeers(t *testing.T) {
	snap := exportingGateway(t)
	snap.MeshGateway.Peering.Servers = proxystate.ServerRoute{SNI: "server.dc1.peering.td", Endpoints: instanceAt("192.0.2.5", catalog.Passing)}
	snap.MeshGateway.Peering.Acceptors = []proxystate.ServerRoute{
		{Peer: "west", SNI: "server.dc9.peering.wtd", Endpoints: slices.Concat(instanceAt("west.example", catalog.Passing), instanceAt("no host", catalog.Passing))},
		{Peer: "twin", SNI: "server.dc1.peering.td", Endpoints: instanceAt("192.0.2.6", catalog.Passing)},
	}
	requireLines(t, snap,
		"server_names:[api.default.default.west.external.td]...SANITIZE_SET...trusted_ca:{inline_string:west-root\\n}",
		"routes{name:api?consumer=west...key:x-lictor-peer,value:west%DOWNSTREAM_PEER_URI_SAN%},append_action:OVERWRITE_IF_EXISTS_OR_ADD",
		"server_names:[exported~api.default.dc1.internal.td]",
		"server_names:[server.dc1.peering.td],application_protocols:[lictor-peering/1]",
		"cluster{name:server.dc9.peering.wtd,type:STRICT_DNS...west.example", `peering "twin" has the server name`)
	if text := renderSet(t, generateRepeatedly(t, snap)); hasLine(text, "nohost") || hasLine(text, "192.0.2.6") {
		t.Errorf("the gateway has an invalid address, or that of the newer peering:\n%s", text)
	}
}

// No filter chain can match a server name with a "*" inside, so the SNI of any caller could select such a cluster.
func TestExportedTargetWithAsteriskHasNoEndpoints(t *testing.T) {
	snap := exportingGateway(t, `{"Kind":"service-router","Name":"api","Routes":[{"Match":{"HTTP":{"PathPrefix":"/a"}},"Destination":{"Service":"a*b"}}]}`)
	requireLines(t, snap, "endpoints{cluster_name:exported~a*b.default.dc1.internal.td,endpoints:[{}]}", "endpoints{cluster_name:exported~api...192.0.2.1",
		`peers cannot reach service "a*b"`)
}

// Several upstreams can lead to one imported service, for example by DestinationPeer and by a redirect.
func TestImportedClusterIsSharedOnlyIfEqual(t *testing.T) {
	snap := sidecarSnapshot(t, `{"Upstreams":[{"DestinationName":"a","LocalBindPort":1},{"DestinationName":"same","LocalBindPort":2},
		{"DestinationName":"rpc","LocalBindPort":3},{"DestinationName":"local","LocalBindPort":4}]}`,
		`{"Kind":"service-defaults","Name":"rpc","Protocol":"grpc"}`, `{"Kind":"service-defaults","Name":"local","MeshGateway":{"Mode":"local"}}`)
	remote, local := proxystate.EndpointKey{Peer: "west", Service: "api"}, proxystate.EndpointKey{MeshGateways: true}
	snap.Endpoints[remote], snap.Endpoints[local] = instanceAt("192.0.2.7", catalog.Passing), instanceAt("192.0.2.8", catalog.Passing)
	for _, u := range snap.Upstreams {
		for id, target := range u.Chain.Targets {
			target.Service, target.Name, target.Imported = "api", "api.default.west.external.wtd", true
			located := proxystate.Target{Instances: remote, Peer: &proxystate.PeerTarget{TrustedPeer: trustedWest(), PeerMeta: &catalog.PeerMeta{SNI: []string{"sni"}}}}
			if target.MeshGateway.Mode == "local" {
				located.Gateways = local
			}
			u.Targets[id] = located
		}
	}
	requireLines(t, snap, "listener{name:a:...cluster:api.default.west.external.wtd}", "listener{name:same:...cluster:api.default.west.external.wtd}",
		"routes{name:rpc...cluster:api.default.west.external.wtd~api~http2}", "cluster{name:api.default.west.external.wtd~api~http2,...http2_protocol_options",
		"listener{name:local:...cluster:api.default.west.external.wtd~api~local}", "endpoints{cluster_name:api.default.west.external.wtd~api~local,...192.0.2.8")
}

// The sidecar of a former target no longer knows the peer, so it could not close the peer's streams.
func TestPeerChainDrainsWhenItsTargetsChange(t *testing.T) {
	chains := func(entries ...string) []*listenerv3.FilterChain {
		set := generateRepeatedly(t, exportingGateway(t, entries...))
		return slices.DeleteFunc(set.Listeners[0].FilterChains, func(c *listenerv3.FilterChain) bool { return c.TransportSocket == nil })
	}
	router := func(prefix, service string) string {
		return `{"Kind":"service-router","Name":"api","Routes":[{"Match":{"HTTP":{"PathPrefix":"` + prefix + `"}},"Destination":{"Service":"` + service + `"}}]}`
	}
	before := chains(router("/a", "admin"))[0]
	if !proto.Equal(before, chains(router("/b", "admin"))[0]) {
		t.Error("another path drains the chain")
	}
	if proto.Equal(before, chains()[0]) || proto.Equal(before, chains(router("/a", "other"))[0]) {
		t.Error("the chain keeps its streams to admin")
	}
}
