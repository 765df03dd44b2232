package xds

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/mesh/proxystate"
)

func (a *testAgent) authorizeWith(service string) {
	a.setSidecar(webSidecar(catalog.Proxy{Upstreams: []catalog.Upstream{{DestinationName: service}},
		EnvoyExtensions: []catalog.EnvoyExtension{grpcAuthorizer(map[string]any{"Service": map[string]any{"Name": service}})}}))
}

func TestOpenConnectionsFollowTheAuthorizersSubset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, e := newTestAgent(t), newModelEnvoy(t, 40)
		expectAfter := func(subset string, port uint32) {
			t.Helper()
			a.put(`{"Kind": "service-resolver", "Name": "authz", "DefaultSubset": "` + subset + `", "Subsets": {"v1": {"Filter": "Service.Meta.version == v1"},
				"v2": {"Filter": "Service.Meta.version == v2"}, "empty": {"Filter": "Service.Meta.version == v3"}}}`)
			e.run(15 * time.Second)
			if got := e.ports[e.chains[0].authorizers[0]]; !slices.Equal(got, []uint32{port}) {
				t.Fatalf("with the subset %s, the first chain asks the ports %v, want %d", subset, got, port)
			}
		}
		a.setInstance("authz", "v1", 1)
		a.setInstance("authz", "v2", 2)
		e.connect(a.server)
		a.put(`{"Kind": "service-resolver", "Name": "authz", "DefaultSubset": "v1", "Subsets": {"v1": {"Filter": "Service.Meta.version == v1"}}}`)
		a.authorizeWith("authz")
		expectAfter("v1", 1)
		expectAfter("v2", 2)
		expectAfter("empty", 1)
		a.setInstance("policy", "v2", 3)
		a.authorizeWith("policy") // another identity
		expectAfter("v2", 1)
	})
}

func TestListedAuthorizerDoesNotCountAsUnregistered(t *testing.T) {
	for name, c := range map[string]struct {
		upstream catalog.Upstream
		isDown   bool
	}{
		"not listed": {catalog.Upstream{DestinationName: "db"}, true},
		"peer":       {catalog.Upstream{DestinationName: "authz", DestinationPeer: "other"}, false},
		"datacenter": {catalog.Upstream{DestinationName: "authz", Datacenter: "dc1"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newTestAgent(t)
				a.put(`{"Kind": "service-intentions", "Name": "authz", "Sources": [{"Name": "web", "Action": "allow"}]}`)
				a.setSidecar(webSidecar(catalog.Proxy{Mode: "transparent", Upstreams: []catalog.Upstream{c.upstream},
					EnvoyExtensions: []catalog.EnvoyExtension{grpcAuthorizer(map[string]any{"Service": map[string]any{"Name": "authz"}})}}))
				upstreams := a.snapshot().Upstreams
				if got := slices.ContainsFunc(upstreams, func(u *proxystate.Upstream) bool { return u.UnregisteredAuthorizer }); got != c.isDown {
					t.Errorf("the authorizer counts as down: %t, want %t", got, c.isDown)
				}
			})
		})
	}
}

func TestKeptAuthorizersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, e := newTestAgent(t), newModelEnvoy(t, 40)
		e.connect(a.server)
		const limit = maxKeptBytes / authorizerOverhead
		for n := range limit + 10 {
			a.authorizeWith(fmt.Sprint("authz-", n))
			e.run(time.Second)
		}
		if previous := e.chains[len(e.chains)-2].authorizers[0]; len(e.clusters) > limit || e.clusters[previous] == nil {
			t.Errorf("the proxy has %d clusters, and %s is %v", len(e.clusters), previous, e.clusters[previous])
		}
	})
}

func TestStoredAuthorizersAreBounded(t *testing.T) {
	var store authorizerStore
	inherit := func(n int) keptAuthorizers {
		return store.inherit(proxyKey{id: strings.Repeat("p", n)}, func(string) bool { return true })
	}
	const count = 40
	for n := range count {
		k := inherit(n)
		k.all = make([]keptAuthorizer, 1)
		k.all[0].Size = 1 << 20
		k.save()
	}
	if store.bytes > maxStoredBytes || len(inherit(0).all) > 0 || len(inherit(count-1).all) == 0 {
		t.Errorf("stored %d bytes in %d records, which are not the latest", store.bytes, len(store.records))
	}
}
