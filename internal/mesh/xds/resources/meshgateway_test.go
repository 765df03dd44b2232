package resources

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/proxystate"
)

func TestMeshGatewayClustersMatchLowerCaseSNI(t *testing.T) {
	snap := sidecarSnapshot(t, `{}`)
	snap.Service.Kind = catalog.MeshGatewayKind
	for name, address := range map[string]string{"Api": "192.0.2.1", "DB": "192.0.2.2", "db": "192.0.2.3", "Ärger": "192.0.2.4"} {
		snap.Endpoints[proxystate.EndpointKey{Service: name}] = instanceAt(address, catalog.Passing)
	}
	for _, name := range []string{"Api", "DB", "db", "Ärger"} {
		key := proxystate.EndpointKey{Service: name}
		snap.MeshGateway.Services = append(snap.MeshGateway.Services,
			proxystate.GatewayService{Name: name, Subsets: []proxystate.Subset{{Instances: key}, {Name: "v1", Instances: key}}})
	}
	requireLines(t, snap,
		"cluster{name:api.default.dc1.internal.td,alt_stat_name:Api.default.dc1.internal.td,", "endpoints{cluster_name:api...192.0.2.1",
		"cluster{name:v1.api.default.dc1.internal.td,alt_stat_name:v1.Api.",
		"cluster{name:db.default.dc1.internal.td,type:", "endpoints{cluster_name:db...192.0.2.3",
		"cluster{name:Ärger.default.dc1.internal.td,type:")
}
