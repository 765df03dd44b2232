package xds

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"

	"lictor/catalog"
	"lictor/internal/mesh/proxystate"
	"lictor/internal/mesh/xds/resources"
)

// A starting Envoy opens no listener until each cluster has an assignment, or xds_fetch_timeout_ms has passed.
// In a running Envoy, an empty assignment would let a changed route replace a working one before the endpoints are known.
func TestAliasOfUnreachableDatacenterDelaysNoStart(t *testing.T) {
	for name, tc := range map[string]struct {
		registered, shared, resumes, runs, starts bool
	}{
		"new Envoy":                     {starts: true},
		"Envoy has endpoints":           {resumes: true},
		"Envoy runs already":            {runs: true},
		"the alias has an instance":     {registered: true},
		"an upstream needs the cluster": {shared: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newTestAgent(t)
				a.put(`{"Kind":"service-intentions","Name":"alias","Sources":[{"Name":"web","Action":"allow"}]}`)
				a.put(`{"Kind":"service-resolver","Name":"alias","Redirect":{"Service":"api","Datacenter":"dc9"}}`)
				if tc.registered {
					a.setInstance("alias", "v1", 1)
				}
				if tc.shared {
					a.put(`{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Action":"allow"}]}`)
					a.put(`{"Kind":"service-resolver","Name":"db","Redirect":{"Service":"api","Datacenter":"dc9"}}`)
					a.setInstance("db", "v1", 2)
				}
				a.setSidecar(webSidecar(catalog.Proxy{Mode: "transparent"}))
				snap := a.snapshot()
				remote := snap.Upstreams[0].Chain.Targets["api.default.default.dc9"].Name
				c := newConfiguration(a.server, proxystate.Identity{ID: "web-proxy"}, 36, slog.New(slog.DiscardHandler))
				defer c.close()
				clusters := &request{TypeUrl: clusterType}
				if tc.resumes {
					clusters.InitialResourceVersions = map[string]string{remote: "1"}
				}
				a.check(c.receive(clusters))
				if tc.runs {
					earlier := *snap
					earlier.Upstreams = nil
					c.setSnapshot(&earlier)
					c.responses(time.Now())
				}
				c.setSnapshot(snap)
				if c.delta.clusters.desired[remote] == nil {
					t.Fatalf("the cluster %s is missing", remote)
				}
				if got := c.delta.endpoints.desired[remote] != nil; got != tc.starts {
					t.Errorf("the remote cluster has an assignment: %t, want %t", got, tc.starts)
				}
			})
		})
	}
}

// Envoy acknowledges no cluster while one waits for endpoints, so a running proxy would get no further changes of clusters.
func TestAliasOfUnreachableDatacenterHasBoundedFetchTimeout(t *testing.T) {
	const envoyDefault = 15 * time.Second
	for _, tc := range []struct {
		configured time.Duration
		registered bool
		want       time.Duration
	}{
		{configured: 0, want: envoyDefault},
		{configured: time.Hour, want: envoyDefault},
		{configured: time.Second, want: time.Second},
		{configured: 0, registered: true, want: 0},
		{configured: time.Hour, registered: true, want: time.Hour},
	} {
		t.Run(fmt.Sprintf("%v registered=%t", tc.configured, tc.registered), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newTestAgent(t)
				a.put(`{"Kind":"service-intentions","Name":"alias","Sources":[{"Name":"web","Action":"allow"}]}`)
				a.put(`{"Kind":"service-resolver","Name":"alias","Redirect":{"Service":"api","Datacenter":"dc9"}}`)
				if tc.registered {
					a.setInstance("alias", "v1", 1)
				}
				config := map[string]any{"xds_fetch_timeout_ms": tc.configured.Milliseconds()}
				a.setSidecar(webSidecar(catalog.Proxy{Mode: "transparent", Config: config}))
				snap := a.snapshot()
				set, err := new(resources.Proxy).Generate(snap, 36, nil)
				a.check(err)
				remote := snap.Upstreams[0].Chain.Targets["api.default.default.dc9"].Name
				i := slices.IndexFunc(set.Clusters, func(c *clusterv3.Cluster) bool { return c.Name == remote })
				if i < 0 {
					t.Fatalf("the cluster %s is missing", remote)
				}
				got := envoyDefault
				if timeout := set.Clusters[i].EdsClusterConfig.EdsConfig.InitialFetchTimeout; timeout != nil {
					got = timeout.AsDuration()
				}
				if got != tc.want {
					t.Errorf("Envoy waits %v for the remote endpoints, want %v", got, tc.want)
				}
			})
		})
	}
}
