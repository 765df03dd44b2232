//go:build e2e && linux

package envoy

import (
	"net/http"
	"testing"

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
