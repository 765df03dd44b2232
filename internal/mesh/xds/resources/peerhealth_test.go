package resources

import (
	"slices"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/proxystate"
)

const ejectHalf = "outlier_detection:{interval:2s,base_ejection_time:4s,max_ejection_percent:50,enforcing_consecutive_5xx:0,enforcing_success_rate:0," +
	"split_external_local_origin_errors:true,max_ejection_time:30s}"

func importKey() proxystate.EndpointKey {
	return proxystate.EndpointKey{Peer: "west", Service: "api", Connect: true}
}

func peerGatewaysKey() proxystate.EndpointKey {
	return proxystate.EndpointKey{Peer: "west", MeshGateways: true}
}

// westGateways returns the gateways 192.0.2.7 and 192.0.2.8.
func westGateways(first, second string) []*catalog.Entry {
	entries := slices.Concat(instanceAt("192.0.2.7", first), instanceAt("192.0.2.8", second))
	entries[0].Node.Node, entries[1].Node.Node = "gw1", "gw2"
	return entries
}

// importingSidecar returns a sidecar whose targets named "api" are an HTTP service of the peer west. The local gateway is 192.0.2.9.
func importingSidecar(t *testing.T, proxy string, entries ...string) *proxystate.Snapshot {
	snap := sidecarSnapshot(t, proxy, append([]string{httpDefaults}, entries...)...)
	local := proxystate.EndpointKey{MeshGateways: true}
	snap.Endpoints[local] = instanceAt("192.0.2.9", catalog.Passing)
	snap.Endpoints[importKey()] = westGateways(catalog.Passing, catalog.Passing)
	snap.Endpoints[peerGatewaysKey()] = westGateways(catalog.Passing, catalog.Passing)
	for _, u := range snap.Upstreams {
		for id, target := range u.Chain.Targets {
			if target.Service != "api" {
				continue
			}
			target.Name, target.Imported = "api.default.west.external.wtd", true
			located := proxystate.Target{Instances: importKey(), PeerGateways: peerGatewaysKey(),
				Peer: &proxystate.PeerTarget{TrustedPeer: trustedWest(), PeerMeta: &catalog.PeerMeta{SNI: []string{"sni"}}}}
			if target.MeshGateway.Mode == "local" {
				located.Gateways = local
			}
			u.Targets[id] = located
		}
	}
	return snap
}

// requireEndpoints compares the endpoints of the cluster whose name starts with prefix. A "!" marks an unhealthy one.
func requireEndpoints(t *testing.T, snap *proxystate.Snapshot, prefix, want string) {
	t.Helper()
	for _, assignment := range generateRepeatedly(t, snap).Endpoints {
		if !strings.HasPrefix(assignment.ClusterName, prefix) {
			continue
		}
		var got []string
		for _, e := range assignment.Endpoints[0].LbEndpoints {
			address := socketOf(e).Address
			if !isHealthy(e) {
				address = "!" + address
			}
			got = append(got, address)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("cluster %s has the endpoints %q, want %q", assignment.ClusterName, got, want)
		}
		return
	}
	t.Errorf("no cluster %s has endpoints", prefix)
}

const (
	apiUpstream  = `{"Upstreams":[{"DestinationName":"api"}]}`
	peerThenDB   = `{"Kind":"service-resolver","Name":"api","Failover":{"*":{"Service":"db"}}}`
	dbThenPeer   = `{"Kind":"service-resolver","Name":"db","Failover":{"*":{"Service":"api"}}}`
	apiIsLocal   = `{"Kind":"service-defaults","Name":"api","MeshGateway":{"Mode":"local"}}`
	apiOwnChecks = `{"Upstreams":[{"DestinationName":"api","Config":{"passive_health_check":{"max_failures":7}}}]}`
)

func TestUnreachablePeerGatewayIsEjected(t *testing.T) {
	requireLines(t, importingSidecar(t, apiUpstream), "{name:api.default.west..."+ejectHalf)
	requireLines(t, importingSidecar(t, apiUpstream, apiIsLocal), "{name:api.default.west..."+ejectHalf)
	requireLines(t, importingSidecar(t, dbUpstream, dbThenPeer), "{name:failover-target~0...outlier_detection:{}", "{name:failover-target~1..."+ejectHalf)
	requireLines(t, importingSidecar(t, apiUpstream, peerThenDB), "{name:failover-target~0...max_ejection_percent:100",
		"{name:failover-target~1...outlier_detection:{}")
	requireLines(t, importingSidecar(t, apiOwnChecks), "{name:api.default.west...outlier_detection:{consecutive_5xx:7}")
	requireLines(t, importingGateway(t), "{name:sni,..."+ejectHalf)
}

func importingGateway(t *testing.T) *proxystate.Snapshot {
	snap := importingSidecar(t, `{}`)
	snap.Service.Kind = catalog.MeshGatewayKind
	snap.MeshGateway.Peering.Imports = []proxystate.ImportedService{{Peer: "west", SNI: "sni", Gateways: peerGatewaysKey()}}
	return snap
}

// Envoy's limit of ejections counts unhealthy endpoints too, so a few timeouts would eject the only healthy gateway of two.
func TestLastHealthyPeerGatewayCannotBeEjected(t *testing.T) {
	oneCritical := func(snap *proxystate.Snapshot) *proxystate.Snapshot {
		snap.Endpoints[importKey()] = westGateways(catalog.Critical, catalog.Passing)
		snap.Endpoints[peerGatewaysKey()] = snap.Endpoints[importKey()]
		return snap
	}
	requireEndpoints(t, oneCritical(importingSidecar(t, apiUpstream)), "api", "192.0.2.8")
	requireEndpoints(t, oneCritical(importingGateway(t)), "sni", "192.0.2.8")
	requireEndpoints(t, oneCritical(importingSidecar(t, apiOwnChecks)), "api", "192.0.2.8 !192.0.2.7")
	requireEndpoints(t, oneCritical(importingSidecar(t, apiUpstream, peerThenDB)), "failover-target~0", "192.0.2.8 !192.0.2.7")
}
