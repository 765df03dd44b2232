package resources

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/proxystate"
)

func TestUnreachableGatewaysStartFailover(t *testing.T) {
	const (
		resolver = `{"Kind":"service-resolver","Name":"db","Failover":{"*":{"Datacenters":["dc2","dc3"]}}}`
		ejectAll = "outlier_detection:{interval:2s,base_ejection_time:4s,max_ejection_percent:100,enforcing_consecutive_5xx:0,enforcing_success_rate:0," +
			"split_external_local_origin_errors:true,max_ejection_time:30s}"
		unchanged = "outlier_detection:{}"
	)
	behindGateways := func(proxy string) *proxystate.Snapshot {
		snap := sidecarSnapshot(t, proxy, resolver)
		for _, id := range []string{"db.default.default.dc2", "db.default.default.dc3"} {
			target := snap.Upstreams[0].Targets[id]
			target.Gateways = proxystate.EndpointKey{Datacenter: "dc1", MeshGateways: true}
			snap.Upstreams[0].Targets[id] = target
		}
		return snap
	}
	snap := behindGateways(dbUpstream)
	requireLines(t, snap, "{name:failover-target~0..."+unchanged, "{name:failover-target~1..."+ejectAll, "{name:failover-target~2..."+unchanged)

	snap.Service.Kind = catalog.IngressGateway
	snap.Ingress.Listeners = []proxystate.IngressListener{{Services: []proxystate.IngressService{
		{IngressService: configentry.IngressService{Name: "db"}, Upstream: snap.Upstreams[0]},
	}}}
	requireLines(t, snap, "{name:failover-target~1..."+ejectAll)

	requireLines(t, behindGateways(`{"Upstreams":[{"DestinationName":"db","Config":{"passive_health_check":{"max_failures":7}}}]}`),
		"{name:failover-target~1...outlier_detection:{consecutive_5xx:7}")
}
