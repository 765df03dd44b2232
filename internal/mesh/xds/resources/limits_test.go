package resources

import (
	"fmt"
	"testing"

	"lictor/catalog"
)

const raisedThresholds = "thresholds:[{max_connections:5000,max_pending_requests:5000,max_requests:5000}]"

func TestInboundLimitRaisesRequestLimits(t *testing.T) {
	const proxy = `{"Config":{"max_inbound_connections":%d},"Expose":{"Paths":[{"ListenerPort":21500,"LocalPathPort":81}]}}`
	for limit, want := range map[int]string{1024: "thresholds:[{max_connections:1024}]", 5000: raisedThresholds} {
		requireLines(t, sidecarSnapshot(t, fmt.Sprintf(proxy, limit)), "cluster{name:local_app..."+want, "cluster{name:exposed_cluster_81..."+want)
	}
}

func TestInboundLimitRaisesLimitsOfTerminatingGateway(t *testing.T) {
	runGatewayCases(t, catalog.TerminatingGateway, map[string]gatewayCase{"only above the default": {
		spec: `"Services":[{"Name":"legacy"},{"Name":"small"}]`,
		entries: []string{
			`{"Kind":"service-defaults","Name":"legacy","MaxInboundConnections":5000}`, `{"Kind":"service-defaults","Name":"small","MaxInboundConnections":10}`,
		},
		want: []string{"cluster{name:legacy..." + raisedThresholds, "cluster{name:small"}, absent: []string{"cluster{name:small...circuit_breakers"},
	}})
}

func TestUpstreamLimitRaisesLimitsOfDirectConnections(t *testing.T) {
	for limit, raised := range map[int]bool{10: false, 5000: true} {
		snap := sidecarSnapshot(t, fmt.Sprintf(`{"Mode":"transparent","Upstreams":[{"DestinationName":"db","Config":{"limits":{"max_connections":%d}}}]}`, limit))
		for id, target := range snap.Upstreams[0].Targets {
			target.Passthrough = []string{"192.0.2.1"}
			snap.Upstreams[0].Targets[id] = target
		}
		requireLines(t, snap, "cluster{name:passthrough~db")
		text := renderSet(t, generateRepeatedly(t, snap))
		if hasLine(text, "{name:passthrough~db...circuit_breakers") != raised || hasLine(text, "{name:passthrough~db..."+raisedThresholds) != raised {
			t.Errorf("with a limit of %d, got:\n%s", limit, text)
		}
	}
}
