package resources

import (
	"fmt"
	"slices"
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/proxystate"
)

const (
	bothHealthy   = "192.0.2.7 192.0.2.8"
	bothUnhealthy = "!192.0.2.7 !192.0.2.8"
)

// withoutDefaultRoute is importingSidecar while the default route of the peer's service has no healthy instance.
func withoutDefaultRoute(t *testing.T, proxy string, entries ...string) *proxystate.Snapshot {
	snap := importingSidecar(t, proxy, entries...)
	snap.Endpoints[importKey()] = westGateways(catalog.Critical, catalog.Critical)
	return snap
}

func TestPeerRouterIsCalledWithoutItsDefaultRoute(t *testing.T) {
	requireEndpoints(t, withoutDefaultRoute(t, apiUpstream), "api", bothHealthy)
	requireEndpoints(t, withoutDefaultRoute(t, apiOwnChecks), "api", bothHealthy)
	requireEndpoints(t, withoutDefaultRoute(t, apiUpstream, apiIsLocal), "api", "192.0.2.9")

	local := withoutDefaultRoute(t, apiUpstream, apiIsLocal)
	local.Endpoints[peerGatewaysKey()] = westGateways(catalog.Critical, catalog.Critical)
	requireEndpoints(t, local, "api", "!192.0.2.9")

	for name, c := range map[string]struct {
		key     proxystate.EndpointKey
		entries []*catalog.Entry
		want    string
	}{
		"a gateway is critical":        {peerGatewaysKey(), westGateways(catalog.Passing, catalog.Critical), "192.0.2.7"},
		"the gateways are not known":   {peerGatewaysKey(), nil, bothUnhealthy},
		"the export has ended":         {importKey(), nil, ""},
		"the token cannot read a node": {importKey(), westGateways(catalog.Critical, catalog.Critical)[1:], "192.0.2.8"},
	} {
		t.Run(name, func(t *testing.T) {
			snap := withoutDefaultRoute(t, apiUpstream)
			snap.Endpoints[c.key] = c.entries
			requireEndpoints(t, snap, "api", c.want)
		})
	}
}

// A gateway that is ejected for the 503s of a service that is down stays ejected after the service has recovered.
func TestServiceThatIsDownCannotEjectAllPeerGateways(t *testing.T) {
	passive := func(fields string) string {
		return `{"Upstreams":[{"DestinationName":"api","Config":{"passive_health_check":{` + fields + `}}}]}`
	}
	all, half := passive(`"max_ejection_percent":100`), passive(`"max_ejection_percent":50`)
	requireEndpoints(t, withoutDefaultRoute(t, all), "api", bothUnhealthy)
	requireEndpoints(t, withoutDefaultRoute(t, all, apiIsLocal), "api", "!192.0.2.9")
	requireEndpoints(t, importingSidecar(t, all), "api", bothHealthy)
	requireEndpoints(t, withoutDefaultRoute(t, half), "api", bothHealthy)
	requireEndpoints(t, withoutDefaultRoute(t, passive(`"max_ejection_percent":100,"enforcing_consecutive_5xx":0`)), "api", bothHealthy)

	oneCritical := withoutDefaultRoute(t, half)
	oneCritical.Endpoints[peerGatewaysKey()] = westGateways(catalog.Passing, catalog.Critical)
	requireEndpoints(t, oneCritical, "api", bothUnhealthy)

	for detection, want := range map[string]string{
		`{}`:                             "192.0.2.7",
		`{"max_ejection_percent":100}`:   "!192.0.2.7",
		`{"always_eject_one_host":true}`: "!192.0.2.7",
		`{"max_ejection_percent":100,"enforcing_consecutive_5xx":0,"enforcing_consecutive_gateway_failure":100}`: "!192.0.2.7",
	} {
		cluster := `{"@type":"type.googleapis.com/envoy.config.cluster.v3.Cluster","name":"custom","type":"EDS",` +
			`"eds_cluster_config":{"eds_config":{"ads":{}}},"outlier_detection":` + detection + `}`
		snap := withoutDefaultRoute(t, fmt.Sprintf(`{"Upstreams":[{"DestinationName":"api","Config":{"envoy_cluster_json":%q}}]}`, cluster))
		snap.Endpoints[importKey()] = snap.Endpoints[importKey()][:1]
		requireEndpoints(t, snap, "custom", want)
	}
}

func TestFailoverSkipsPeerWithoutItsDefaultRoute(t *testing.T) {
	requireEndpoints(t, withoutDefaultRoute(t, apiUpstream, peerThenDB), "failover-target~0", bothUnhealthy)

	// Envoy passes a share of the calls on to the next healthy target as soon as a third of the instances are not.
	snap := withoutDefaultRoute(t, dbUpstream, dbThenPeer)
	db := snap.Upstreams[0].Targets["db.default.default.dc1"].Instances
	snap.Endpoints[db] = slices.Concat(instanceAt("192.0.2.1", catalog.Passing), instanceAt("192.0.2.2", catalog.Critical))
	requireEndpoints(t, snap, "failover-target~1", bothUnhealthy)

	snap.Endpoints[db] = instanceAt("192.0.2.2", catalog.Critical)
	requireEndpoints(t, snap, "failover-target~1", bothHealthy)
}

func TestReplacedAuthorizerFollowsPeerGateways(t *testing.T) {
	set := generateRepeatedly(t, withoutDefaultRoute(t, apiUpstream))
	a, _ := set.Authorizer("api.default.west.external.wtd")
	if keys := a.EndpointKeys(); !slices.Equal(keys, []proxystate.EndpointKey{importKey(), peerGatewaysKey()}) {
		t.Errorf("the authorizer needs %v", keys)
	}
}
