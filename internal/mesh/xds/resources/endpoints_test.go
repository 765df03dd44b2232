package resources

import (
	"slices"
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/proxystate"
)

func TestFailedNodeDoesNotHideInstanceAtItsAddress(t *testing.T) {
	for failed, healthy := range map[string]string{"192.0.2.1": "192.0.2.1", "2001:DB8::1": "2001:db8::1"} {
		snap := sidecarSnapshot(t, dbUpstream)
		snap.Endpoints[proxystate.EndpointKey{Service: "db"}] = slices.Concat(instanceAt(failed, catalog.Critical), instanceAt(healthy, catalog.Passing))
		requireLines(t, snap, "endpoints{cluster_name:db...health_status:HEALTHY...health_status:UNHEALTHY")
	}
}

func TestGatewaysAvoidCriticalInstances(t *testing.T) {
	const threshold = "default...healthy_panic_threshold:{value:1}"
	runGatewayCases(t, catalog.TerminatingGateway, map[string]gatewayCase{"terminating": {
		spec: `"Services":[{"Name":"legacy"}]`, entries: []string{`{"Kind":"service-resolver","Name":"legacy","Subsets":{"v1":{}}}`},
		want: []string{"cluster{name:legacy." + threshold, "cluster{name:v1.legacy." + threshold},
	}})
	runGatewayCases(t, catalog.MeshGatewayKind, map[string]gatewayCase{"mesh": {
		want: []string{"cluster{name:web." + threshold, "cluster{name:dc2...healthy_panic_threshold:{value:1}"},
	}})
}

func TestCustomClusterAvoidsCriticalInstances(t *testing.T) {
	const eds = `"type":"EDS","eds_cluster_config":{"eds_config":{"ads":{}}}`
	for settings, want := range map[string]string{
		eds: "healthy_panic_threshold:{value:1}",
		eds + `,"common_lb_config":{"healthy_panic_threshold":{"value":30}}`: "healthy_panic_threshold:{value:30}",
		`"type":"STATIC"`: "type:STATIC,transport_socket",
	} {
		requireLines(t, sidecarSnapshot(t, withUpstreamConfig("envoy_cluster_json", `{"name":"mine",`+settings+`}`)), "cluster{name:mine..."+want)
	}
}
