package resources

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/proxystate"
)

func TestExposedPathsOnOnePortKeepTheirProtocols(t *testing.T) {
	snap := sidecarSnapshot(t, `{"Expose":{"Paths":[
		{"Path":"/a","ListenerPort":1,"LocalPathPort":81},{"Path":"/b","ListenerPort":2,"LocalPathPort":81,"Protocol":"http2"},
		{"Path":"/c","ListenerPort":3,"LocalPathPort":81,"Protocol":"http"},{"Path":"/d","ListenerPort":4,"LocalPathPort":82,"Protocol":"http2"}]}}`)
	snap.ExposedChecks = []catalog.ExposePath{{Path: "/e", ListenerPort: 5, LocalPathPort: 82, Protocol: "http"}}
	requireLines(t, snap,
		"path:/a...cluster:exposed_cluster_81}", "path:/b...cluster:exposed_cluster_81~http2}", "path:/c...cluster:exposed_cluster_81}",
		"path:/d...cluster:exposed_cluster_82}", "path:/e...cluster:exposed_cluster_82~http}",
		"cluster{name:exposed_cluster_81~http2,...http2_protocol_options", "cluster{name:exposed_cluster_82,...http2_protocol_options")
	text := renderSet(t, generateRepeatedly(t, snap))
	for _, name := range []string{"exposed_cluster_81", "exposed_cluster_82~http"} {
		if hasLine(text, "cluster{name:"+name+",...http2_protocol_options") {
			t.Errorf("%s speaks HTTP/2:\n%s", name, text)
		}
	}
}

// The service "v1.db" and the subset "v1" of "db" have the same SNI.
func TestSubsetAndDottedServiceHaveDistinctClusters(t *testing.T) {
	const resolver = `{"Kind":"service-resolver","Name":"db","DefaultSubset":"v1","Subsets":{"v1":{}}}`
	const name = "v1.db.default.dc1.internal.td"
	clusters := []string{"cluster{name:" + name + ",.../svc/db}...sni:" + name + "}", "cluster{name:" + name + "~v1.db,.../svc/v1.db}...sni:" + name + "}"}
	t.Run("two upstreams", func(t *testing.T) {
		snap := sidecarSnapshot(t, `{"Upstreams":[{"DestinationName":"db","LocalBindPort":1},{"DestinationName":"v1.db","LocalBindPort":2}]}`, resolver)
		requireLines(t, snap, append(clusters, "listener{name:db:...cluster:"+name+"}", "listener{name:v1.db:...cluster:"+name+"~v1.db}")...)
	})
	t.Run("one chain", func(t *testing.T) {
		snap := sidecarSnapshot(t, dbUpstream, httpDefaults, resolver,
			`{"Kind":"service-splitter","Name":"db","Splits":[{"Weight":10},{"Weight":90,"Service":"v1.db"}]}`)
		requireLines(t, snap, append(clusters, "routes{...name:"+name+",weight:1000...name:"+name+"~v1.db,weight:9000")...)
	})
	t.Run("dialed directly", func(t *testing.T) {
		snap := sidecarSnapshot(t, `{"Mode":"transparent","Upstreams":[{"DestinationName":"db"},{"DestinationName":"v1.db"}]}`, resolver)
		for i, address := range []string{"192.0.2.7", "192.0.2.8"} {
			snap.Upstreams[i].Targets["v1.db.default.default.dc1"] = proxystate.Target{Passthrough: []string{address}}
		}
		requireLines(t, snap, "192.0.2.7...cluster:passthrough~"+name+"}...192.0.2.8...cluster:passthrough~"+name+"~v1.db}")
	})
	t.Run("failover", func(t *testing.T) {
		snap := sidecarSnapshot(t, dbUpstream,
			`{"Kind":"service-resolver","Name":"db","DefaultSubset":"v1","Subsets":{"v1":{}},"Failover":{"*":{"Service":"v1.db"}}}`)
		requireLines(t, snap, "cluster{name:failover-target~0~.../svc/db}", "cluster{name:failover-target~1~.../svc/v1.db}")
	})
}

func TestRepeatedUpstreamKeepsItsOwnRoutes(t *testing.T) {
	snap := sidecarSnapshot(t, `{"Upstreams":[{"DestinationName":"db","LocalBindPort":1},{"DestinationName":"db","LocalBindPort":2}]}`,
		httpDefaults, `{"Kind":"service-router","Name":"db"}`)
	snap.Upstreams[1].Chain.CustomizationHash = "abcd" // as with its own protocol, mesh gateway mode or connect timeout
	requireLines(t, snap, "listener{name:db:127.0.0.1:1...route_config_name:db}", "routes{name:db,...cluster:db.default",
		"listener{name:db:127.0.0.1:2...route_config_name:db~abcd}", "routes{name:db~abcd,...cluster:abcd~db.default")
}

func TestConflictingDefinitionsAreReported(t *testing.T) {
	const redirect = `{"Kind":"service-resolver","Name":"alias","Redirect":{"Service":"db"}}`
	requireLines(t, sidecarSnapshot(t, `{"Upstreams":[{"DestinationName":"db","Config":{"limits":{"max_connections":5}}},{"DestinationName":"alias"}]}`, redirect),
		"cluster{name:db...max_connections:5", `cluster "db.default.dc1.internal.td" has conflicting definitions`)
	set := generateRepeatedly(t, sidecarSnapshot(t, `{"Upstreams":[{"DestinationName":"db"},{"DestinationName":"alias"}]}`, redirect))
	if len(set.Warnings) > 0 {
		t.Errorf("upstreams that share a cluster and its settings: %q", set.Warnings)
	}
}
