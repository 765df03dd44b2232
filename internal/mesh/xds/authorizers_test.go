package xds

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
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

func TestResolverDoesNotMakeAnUnregisteredAuthorizerCountAsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTestAgent(t)
		a.put(`{"Kind": "service-intentions", "Name": "*", "Sources": [{"Name": "web", "Action": "allow"}]}`)
		a.put(`{"Kind": "service-resolver", "Name": "authz", "ConnectTimeout": "1s"}`)
		a.setSidecar(webSidecar(catalog.Proxy{Mode: "transparent",
			EnvoyExtensions: []catalog.EnvoyExtension{grpcAuthorizer(map[string]any{"Service": map[string]any{"Name": "authz"}})}}))
		authorizer := func() *proxystate.Upstream {
			for _, u := range a.snapshot().Upstreams {
				if u.DestinationName == "authz" {
					return u
				}
			}
			return nil
		}
		if u := authorizer(); u != nil {
			t.Errorf("without an intention that names it, the authorizer is the upstream %+v", u)
		}
		a.put(`{"Kind": "terminating-gateway", "Name": "out", "Services": [{"Name": "authz"}]}`)
		_, err := a.catalog.Register(t.Context(), acl.AllowAll(), &catalog.Register{Node: "n", Address: "192.0.2.1",
			Service: &catalog.Instance{Kind: catalog.TerminatingGateway, ID: "out", Service: "out", Port: 8443}})
		a.check(err)
		synctest.Wait()
		if u := authorizer(); u != nil {
			t.Errorf("behind a terminating gateway, the authorizer is the upstream %+v", u)
		}
		a.put(`{"Kind": "service-intentions", "Name": "authz", "Sources": [{"Name": "web", "Action": "allow"}]}`)
		if u := authorizer(); u == nil || !u.UnregisteredAuthorizer {
			t.Errorf("with that intention, the upstream is %+v", u)
		}
		a.setInstance("authz", "v1", 1)
		if u := authorizer(); u == nil || u.UnregisteredAuthorizer {
			t.Errorf("with an instance, the upstream is %+v", u)
		}
	})
}

func (a *testAgent) authorizeAt(ports ...uint32) {
	var proxy catalog.Proxy
	for _, port := range ports {
		proxy.EnvoyExtensions = append(proxy.EnvoyExtensions, grpcAuthorizer(map[string]any{"URI": fmt.Sprint("127.0.0.1:", port)}))
	}
	a.setSidecar(webSidecar(proxy))
	synctest.Wait()
}

// askedPorts returns the ports of the local authorizers that a chain calls, and 0 for each missing cluster.
func (e *modelEnvoy) askedPorts(c *modelChain) []uint32 {
	ports := make([]uint32, len(c.authorizers))
	for i, name := range c.authorizers {
		if cluster := e.clusters[name]; cluster != nil {
			ports[i] = cluster.LoadAssignment.Endpoints[0].LbEndpoints[0].GetEndpoint().Address.GetSocketAddress().GetPortValue()
		}
	}
	return ports
}

// expectAuthorizersUntilDrained requires that the oldest chain keeps calling the same ports, and that only its successor's clusters stay.
func (e *modelEnvoy) expectAuthorizersUntilDrained(before, after []uint32) {
	e.t.Helper()
	old := e.chains[0]
	e.afterUpdate = func() {
		if got := e.askedPorts(old); slices.Contains(e.openChains(), old) && !slices.Equal(got, before) {
			e.t.Fatalf("open connections ask the ports %v, want %v", got, before)
		}
	}
	e.run(keepAuthorizerFor + time.Minute)
	if got := e.askedPorts(e.active()); !slices.Equal(got, after) {
		e.t.Errorf("new connections ask the ports %v, want %v", got, after)
	}
	for name := range e.clusters {
		if name != "local_app" && !slices.Contains(e.active().authorizers, name) {
			e.t.Errorf("the cluster %s is never removed", name)
		}
	}
}

func TestOpenConnectionsKeepTheirLocalAuthorizers(t *testing.T) {
	for name, c := range map[string]struct{ before, after []uint32 }{
		"added first":  {[]uint32{1}, []uint32{2, 1}},
		"added last":   {[]uint32{1}, []uint32{1, 2}},
		"third":        {[]uint32{1, 2}, []uint32{3, 1, 2}},
		"removed":      {[]uint32{1, 2}, []uint32{2}},
		"reordered":    {[]uint32{1, 2}, []uint32{2, 1}},
		"one replaced": {[]uint32{1, 2}, []uint32{3, 2}},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", restart ", restart), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					a, e := newTestAgent(t), newModelEnvoy(t, 40)
					a.authorizeAt(c.before...)
					e.connect(a.server)
					e.run(time.Minute)
					if a.authorizeAt(c.after...); restart {
						e.stream.cancel()
						a.restart()
						e.connect(a.server)
					}
					e.expectAuthorizersUntilDrained(c.before, c.after)
					if got := e.active().authorizers; len(c.after) == 1 && got[0] != "local_ext_authz" {
						t.Errorf("a single authorizer has the cluster %s", got[0])
					}
				})
			})
		}
	}
}

func TestOpenConnectionsKeepTheNumberedAuthorizersOfRelease090(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, e := newTestAgent(t), newModelEnvoy(t, 40)
		a.authorizeAt(1, 2)
		e.connect(a.server)
		e.run(time.Minute)
		e.stream.cancel()
		old := e.active()
		for i, numbered := range []string{"local_ext_authz", "local_ext_authz~2"} {
			name, cluster := old.authorizers[i], e.clusters[old.authorizers[i]]
			delete(e.clusters, name)
			delete(e.versions[clusterType], name)
			old.authorizers[i], e.clusters[numbered], e.versions[clusterType][numbered] = numbered, cluster, "old"
		}
		old.listener = "old"
		a.restart()
		e.connect(a.server)
		e.expectAuthorizersUntilDrained([]uint32{1, 2}, []uint32{1, 2})
	})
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
