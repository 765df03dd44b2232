package resources

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/proxystate"
)

// The names are literal because sidecars and terminating gateways of different releases must agree on them.
func TestDestinationAddressesHaveDistinctNames(t *testing.T) {
	const first, second, third = "destination.A-b-test.ext", "destination.a-b-test-a7b66282.ext", "destination.1-2-3-4.ext"
	t.Run("sidecar", func(t *testing.T) {
		snap := sidecarSnapshot(t, `{"Mode":"transparent"}`)
		snap.Destinations = []proxystate.Destination{{Name: "ext", Defaults: &configentry.ServiceSettings{
			Destination: &configentry.Destination{Port: 443, Addresses: []string{"A.b.test", "a-b.test", "1.2.3.4"}},
		}}}
		requireLines(t, snap, "cluster{name:"+first+"...sni:"+first, "cluster{name:"+second+"...sni:"+second,
			"server_names:[a.b.test]...cluster:"+first+"...server_names:[a-b.test]...cluster:"+second+"...address_prefix:1.2.3.4...cluster:"+third)
	})
	runGatewayCases(t, catalog.TerminatingGateway, map[string]gatewayCase{"terminating gateway": {
		spec:    `"Services":[{"Name":"ext"}]`,
		entries: []string{`{"Kind":"service-defaults","Name":"ext","Destination":{"Addresses":["A.b.test","a-b.test","1.2.3.4"],"Port":443}}`},
		want: []string{
			"cluster{name:" + first + "...address:A.b.test", "cluster{name:" + second + "...address:a-b.test",
			"server_names:[" + first + "...server_names:[" + second + "...server_names:[" + third,
		},
	}})
}
