package xds

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"lictor/catalog"
	"lictor/internal/mesh/xds/resources"
)

// A starting Envoy opens no listener until each cluster has an assignment, or xds_fetch_timeout_ms has passed.
func TestAliasOfUnreachableDatacenterDelaysNoStart(t *testing.T) {
	for name, tc := range map[string]struct {
		registered, shared, resumes, starts bool
	}{
		"new Envoy":                     {starts: true},
		"Envoy has endpoints":           {resumes: true},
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
				proxy := resources.Proxy{HasCluster: func(string) bool { return tc.resumes }}
				set, err := proxy.Generate(snap, 36, nil)
				a.check(err)
				isRemote := func(e *endpointv3.ClusterLoadAssignment) bool { return strings.Contains(e.ClusterName, ".dc9.") }
				if got := slices.ContainsFunc(set.Endpoints, isRemote); got != tc.starts {
					t.Errorf("the remote cluster has an assignment: %t, want %t", got, tc.starts)
				}
			})
		})
	}
}
