package xds

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/mesh/proxystate"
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
