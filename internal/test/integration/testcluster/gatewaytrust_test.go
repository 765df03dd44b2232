package testcluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"lictor/internal/wanroute"
)

// A false gateway needs only service:write. This one leads to a server with a valid certificate, but of the wrong datacenter.
func TestFalseGatewayReceivesNoRequests(t *testing.T) {
	federateThroughGateways(t, []int{1, 1}, func(f *gatewayFederation) {
		f.register(1)
		f.register(2)
		f.awaitForwarding("start")
		primary := f.DC(1).Leader()
		primary.expectResponse("PUT /v1/catalog/register", fmt.Sprintf(`{"Node": "false", "Address": %q,
			"Service": {"Kind": "mesh-gateway", "Service": "web", "Port": 8300, "Meta": {"consul-wan-federation": "1"}}}`, primary.Addr), 200, "true")
		f.gateways[0].stop()
		f.DC(1).Sleep(time.Second)
		if r := primary.Request("PUT", "/v1/kv/a?dc=dc2", "2"); r.OK() || primary.remoteValue(1, "a") == "2" {
			f.Errorf("a write through the false gateway returned %d %s", r.Status, r.Body)
		}
		f.DC(1).Eventually("the false gateway fails at the certificate's name", func() bool {
			return slices.ContainsFunc(primary.gatewayStatus().Datacenters[0].Attempts, func(a wanroute.Attempt) bool {
				return a.Address == primary.Addr+":8300" && a.FailedStep == wanroute.StepCertificateName
			})
		})

		f.gateways[0].start()
		f.WaitStable()
		f.awaitForwarding("recovered")
	})
}
