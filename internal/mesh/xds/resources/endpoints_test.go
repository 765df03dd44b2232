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
