//go:build e2e && linux

package envoy

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// Only v2 denies, so the response shows which version decides.
func TestExtAuthzFollowsHeaviestSplit(t *testing.T) {
	t.Parallel()
	m, v1, v2 := startMesh(t, options{}), startAuthorizer(t, "http", testport.Reserve(t)), startAuthorizer(t, "http", testport.Reserve(t))
	v1.allows.Store(true)
	target, ups := m.authorizerTarget(v1, "")
	m.launchSidecar(instance{service: "authz", id: "authz-v2", version: "v2", port: v2.port})
	m.write("service-resolver", "authz", object{"DefaultSubset": "v1", "Subsets": object{
		"v1": object{"Filter": "Service.Meta.version == v1"}, "v2": object{"Filter": "Service.Meta.version == v2"}}})
	m.extend("api", required(extAuthz(v1.config(target), nil)))
	web := m.native("web", map[string]*proxy{"api": m.startSidecar(instance{service: "api", upstreams: ups})})
	to := func(subset string, weight int) object { return object{"ServiceSubset": subset, "Weight": weight} }
	split := func(splits ...object) { m.write("service-splitter", "authz", object{"Splits": splits}) }

	split(to("v1", 0), to("v2", 100))
	awaitReply(t, web, nil, http.StatusForbidden, deniedByAuthorizer)
	split(to("v1", 50), to("v2", 50))
	awaitAllowed(t, web, httpRequests())
	split(to("v1", 40), to("v2", 30), with(to("v2", 30), object{"RequestHeaders": object{"Set": object{"x-canary": "1"}}}))
	awaitReply(t, web, nil, http.StatusForbidden, deniedByAuthorizer)
}

// expectOpenStatus requires a status on open connections, from the time that Envoy has applied a change until it would have removed
// clusters. An older Envoy closes each connection after one request.
func (m *mesh) expectOpenStatus(p *proxy, open []*connection, status int, change func()) {
	m.t.Helper()
	m.awaitIncrease(p.Envoy, change, `^listener_manager\.listener_modified$`)
	for _, c := range open {
		time.Sleep(300 * time.Millisecond)
		if got := c.statusOf(m.t, "/"); got != status {
			m.t.Errorf("an open connection got status %d, want %d", got, status)
		}
	}
}

func TestOpenConnectionsKeepTheirAuthorizer(t *testing.T) {
	t.Parallel()
	m, a := startMesh(t, options{relay: true}), startAuthorizer(t, "http", testport.Reserve(t))
	target, ups := m.authorizerTarget(a, "")
	m.extend("api", extAuthz(a.config(target), nil))
	api := m.startSidecar(instance{service: "api", upstreams: ups})
	web := m.native("web", map[string]*proxy{"api": api})
	awaitReply(t, web, nil, http.StatusForbidden, deniedByAuthorizer)
	a.allows.Store(true)
	open := connectAll(t, web, slices.Repeat([]protocol{httpRequests()}, 6)...)
	a.allows.Store(false)

	m.expectOpenStatus(api, open[:3], http.StatusForbidden, func() {
		m.write("service-resolver", "authz", object{"DefaultSubset": "v1", "Subsets": object{"v1": object{"Filter": "Service.Meta.version == v1"}}})
	})
	t.Log("the authorizer moves while the proxy is disconnected, and then the extension is removed")
	m.xds.cut()
	m.launchSidecar(instance{service: "authz", id: "authz-2", port: startAuthorizer(t, "http", testport.Reserve(t)).port})
	m.put("agent/service/deregister/authz", nil)
	a.stop()
	m.xds.restore()
	awaitReply(t, web, nil, http.StatusForbidden, deniedByAuthorizer)
	m.expectOpenStatus(api, open[3:], http.StatusForbidden, func() { m.extend("api") })
}

func TestOpenConnectionsOutlastRemovedAuthorizer(t *testing.T) {
	t.Parallel()
	m, a := startMesh(t, options{}), startAuthorizer(t, "http", testport.Reserve(t))
	a.allows.Store(true)
	m.extend("api", required(extAuthz(a.config(object{"URI": loopback(a.port)}), nil)))
	api := m.startSidecar(instance{service: "api"})
	open := connectAll(t, m.native("web", map[string]*proxy{"api": api}), httpRequests(), httpRequests(), httpRequests())
	m.expectOpenStatus(api, open, http.StatusOK, func() { m.extend("api") })
}

func TestUnregisteredAuthorizerInTransparentMode(t *testing.T) {
	t.Parallel()
	m, a := startMesh(t, options{acls: true}), startAuthorizer(t, "http", testport.Reserve(t))
	target, _ := m.authorizerTarget(a, "")
	optional := extAuthz(a.config(target), nil)
	defaults := object{"Protocol": "http", "Mode": "transparent", "TransparentProxy": object{"OutboundListenerPort": testport.Reserve(t)}}
	extend := func(x object) {
		m.write("service-defaults", "api", with(defaults, object{"EnvoyExtensions": []object{x}}))
	}
	intend := func(destination string, sources []object) {
		m.write("service-intentions", destination, object{"Sources": sources})
	}
	extend(optional)
	intend("*", allowed("api"))
	api := m.startSidecar(instance{service: "api"})
	web := m.native("web", map[string]*proxy{"api": api})
	awaitClosed := func(cause string) {
		eventually(t, cause+" closes the service", proccluster.True(func() bool { return httpRequests().once(web) != nil }))
	}
	awaitReply(t, web, nil, http.StatusForbidden, deniedByAuthorizer)

	m.awaitHealthy("authz", 1)
	m.put("agent/service/deregister/authz", nil)
	must(t, m.WaitLog("is not registered: inbound traffic is admitted"))
	awaitAllowed(t, web, httpRequests())
	for cause, change := range map[string]func(){
		"a misspelled name": func() { extend(extAuthz(a.config(object{"Service": object{"Name": "autz"}}), nil)) },
		"Required":          func() { extend(required(optional)) },
		"a deny":            func() { intend("authz", allowed()) },
	} {
		change()
		awaitClosed(cause)
		extend(optional)
		intend("authz", allowed("api"))
		awaitAllowed(t, web, httpRequests())
	}
	m.launchSidecar(instance{service: "authz", id: "authz-2", port: a.port})
	awaitReply(t, web, nil, http.StatusForbidden, deniedByAuthorizer)

	m.put("acl/policy", object{"Name": "no-nodes", "Rules": `node_prefix "" { policy = "deny" }`})
	m.put("acl/token/"+api.token.AccessorID, object{"ServiceIdentities": []object{{"ServiceName": "api"}}, "Policies": []object{{"Name": "no-nodes"}}})
	eventually(t, "an authorizer that ACLs hide closes the service", proccluster.True(func() bool {
		_, err := get(web, "api", nil)
		return err != nil
	}))
}
