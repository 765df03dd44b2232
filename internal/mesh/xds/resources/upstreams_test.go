package resources

import (
	"fmt"
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/proxystate"
)

func requireLines(t *testing.T, snap *proxystate.Snapshot, patterns ...string) {
	t.Helper()
	text := renderSet(t, generateRepeatedly(t, snap))
	for _, pattern := range patterns {
		if !hasLine(text, pattern) {
			t.Errorf("no match for %s in:\n%s", pattern, text)
		}
	}
}

// During a root rotation, peers present certificates of the old and of the new root.
func TestAllCARootsAreTrusted(t *testing.T) {
	snap := sidecarSnapshot(t, dbUpstream)
	snap.Roots.Roots = []*ca.Root{{RootCert: "old"}, {RootCert: "new\n", Active: true}, {RootCert: "older"}}
	const trusted = `trusted_ca:{inline_string:old\nnew\nolder\n}`
	requireLines(t, snap, "cluster{name:db..."+trusted, "listener{name:public_listener..."+trusted)
}

// Envoy drains a changed listener, and its open connections keep an inline route to the removed cluster.
func TestResolverLeavesUpstreamListenerUnchanged(t *testing.T) {
	const upstream = `{"Upstreams":[{"DestinationName":"db","LocalBindPort":9191}]}`
	before := generateRepeatedly(t, sidecarSnapshot(t, upstream, httpDefaults))
	after := generateRepeatedly(t, sidecarSnapshot(t, upstream, httpDefaults,
		`{"Kind":"service-resolver","Name":"db","DefaultSubset":"v1","Subsets":{"v1":{}}}`))
	if a, b := renderLines(t, "", before.Listeners), renderLines(t, "", after.Listeners); a != b {
		t.Errorf("the listeners changed from\n%s\nto\n%s", a, b)
	}
	if !hasLine(renderSet(t, before), "routes{name:db,...cluster:db.") || !hasLine(renderSet(t, after), "routes{name:db,...cluster:v1.db.") {
		t.Errorf("the routes changed from\n%s\nto\n%s", renderSet(t, before), renderSet(t, after))
	}
}

func TestOnlyPassingExcludesWarningInstances(t *testing.T) {
	for _, c := range []struct {
		onlyPassing  bool
		status, want string
	}{
		{false, catalog.Passing, "HEALTHY"}, {false, catalog.Warning, "HEALTHY"}, {false, catalog.Critical, "UNHEALTHY"},
		{true, catalog.Passing, "HEALTHY"}, {true, catalog.Warning, "UNHEALTHY"}, {true, catalog.Critical, "UNHEALTHY"},
	} {
		t.Run(fmt.Sprintf("OnlyPassing=%t,%s", c.onlyPassing, c.status), func(t *testing.T) {
			snap := sidecarSnapshot(t, dbUpstream,
				fmt.Sprintf(`{"Kind":"service-resolver","Name":"db","DefaultSubset":"v1","Subsets":{"v1":{"OnlyPassing":%t}}}`, c.onlyPassing))
			snap.Endpoints[proxystate.EndpointKey{Service: "db"}] = instanceAt("192.0.2.1", c.status)
			requireLines(t, snap, "endpoints{cluster_name:v1.db...health_status:"+c.want)
		})
	}
}

func TestPassiveHealthCheckBecomesOutlierDetection(t *testing.T) {
	const want = "cluster{name:db...outlier_detection:{consecutive_5xx:7,interval:22s,base_ejection_time:44s,max_ejection_percent:30,enforcing_consecutive_5xx:80}"
	requireLines(t, sidecarSnapshot(t, `{"Upstreams":[{"DestinationName":"db","Config":{"passive_health_check":
		{"interval":"22s","max_failures":7,"enforcing_consecutive_5xx":80,"max_ejection_percent":30,"base_ejection_time":"44s"}}}]}`), want)
	requireLines(t, sidecarSnapshot(t, dbUpstream, `{"Kind":"service-defaults","Name":"web","UpstreamConfig":{"Defaults":{"PassiveHealthCheck":
		{"Interval":"22s","MaxFailures":7,"EnforcingConsecutive5xx":80,"MaxEjectionPercent":30,"BaseEjectionTime":"44s"}}}}`), want)
}

func TestUpstreamIdleTimeout(t *testing.T) {
	const tcpProxy = "listener{name:db...cluster:db.default.dc1.internal.td"
	for config, want := range map[string]string{
		`{}`:                        tcpProxy + "}",
		`{"idle_timeout_ms":0}`:     tcpProxy + ",idle_timeout:0s}",
		`{"idle_timeout_ms":90000}`: tcpProxy + ",idle_timeout:90s}",
		`{"idle_timeout_ms":"90s"}`: `ignoring a key of the Config of upstream "db"...idle_timeout_ms`,
	} {
		requireLines(t, sidecarSnapshot(t, `{"Upstreams":[{"DestinationName":"db","LocalBindPort":9191,"Config":`+config+`}]}`), want)
	}
}
