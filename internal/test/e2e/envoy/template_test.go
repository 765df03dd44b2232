//go:build e2e && linux

package envoy

import (
	"net/http"
	"testing"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// minimalBootstrap has no layered_runtime, so Envoy keeps its default limit on the size of regular expressions.
const minimalBootstrap = `{
	"admin": {"address": {"socket_address": {"address": "{{.AdminBindAddress}}", "port_value": {{.AdminBindPort}}}}},
	"node": {"cluster": "{{.ProxyCluster}}", "id": "{{.ProxyID}}"},
	"static_resources": {"clusters": [{
		"name": "{{.LocalAgentClusterName}}",
		"typed_extension_protocol_options": {"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": {
			"@type": "type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions",
			"explicit_http_config": {"http2_protocol_options": {}}}},
		"load_assignment": {"cluster_name": "{{.LocalAgentClusterName}}", "endpoints": [{"lb_endpoints": [
			{"endpoint": {"address": {"socket_address": {"address": "{{.AgentAddress}}", "port_value": {{.AgentPort}}}}}}]}]}}]},
	"dynamic_resources": {
		"cds_config": {"ads": {}}, "lds_config": {"ads": {}},
		"ads_config": {"api_type": "DELTA_GRPC", "grpc_services": [{"envoy_grpc": {"cluster_name": "{{.LocalAgentClusterName}}"}}]}}
}`

func (m *mesh) useMinimalBootstrap() {
	m.t.Helper()
	m.proxyDefaults(object{"Config": object{"envoy_bootstrap_json_tpl": minimalBootstrap}})
}

// Both criteria become expressions above Envoy's default limit.
func TestBootstrapTemplateEnforcesLargeRules(t *testing.T) {
	const (
		tenantID = "0b9f6c1e-58a4-4d3b-9a57-6f1f0e2c7d44"
		tenant   = "x-tenant: " + tenantID
	)
	type setup struct {
		start  destination
		inline bool
	}
	forEach(t, map[string]setup{
		"sidecar":             {(*mesh).startServices, false},
		"inline":              {(*mesh).startServices, true},
		"terminating_gateway": {(*mesh).startExternalServices, false},
	}, func(t *testing.T, s setup) {
		m := startMesh(t, options{configure: func(_, client *proccluster.Agent) {
			client.Set(object{"connect": object{"enabled": true, "envoy_inline_intentions": s.inline}})
		}})
		m.useMinimalBootstrap()
		m.write("service-intentions", "api", object{"Sources": []object{{"Name": "web", "Permissions": []object{
			{"Action": "deny", "HTTP": object{"PathPrefix": "/api/v1/internal/admin"}},
			{"Action": "allow", "HTTP": object{"Header": []object{{"Name": "x-tenant", "Exact": tenantID}}}}}}}})
		web := m.native("web", s.start(m))
		awaitStatus(t, web, http.StatusOK, "GET /", tenant)
		awaitStatus(t, web, http.StatusForbidden, "GET /api/v1//internal/admin", tenant)
		awaitStatus(t, web, http.StatusForbidden, "GET /", tenant, "x-tenant: other")
	})
}

func TestBootstrapTemplateServesLargeRoutes(t *testing.T) {
	t.Parallel()
	m, port := startMesh(t, options{}), testport.Reserve(t)
	m.useMinimalBootstrap()
	m.write("service-defaults", "shop", object{"Protocol": "http"})
	m.write("service-intentions", "shop", object{"Sources": allowed("api")})
	m.write("api-gateway", "api", object{"Listeners": []object{{"Name": "http", "Port": port, "Protocol": "http"}}})
	m.write("http-route", "shop", object{"Parents": []object{{"Kind": "api-gateway", "Name": "api"}}, "Rules": []object{{
		"Matches": []object{{"Path": object{"Match": "regex", "Value": "/public/[a-z]{0,200}"}}}, "Services": []object{{"Name": "shop"}}}}})
	m.startSidecar(instance{service: "shop", port: startPathEcho(t)})
	m.startGateway("api")
	awaitStatus(t, plaintext(loopback(port)), http.StatusOK, "GET /public/")
	awaitStatus(t, plaintext(loopback(port)), http.StatusBadRequest, "GET /public/..%2Fadmin")
}

// awaitStatus repeats sendRaw until the response has a status.
func awaitStatus(t *testing.T, dial caller, want int, request string, headers ...string) {
	t.Helper()
	eventually(t, request+" gets "+http.StatusText(want), proccluster.True(func() bool {
		got, _, _ := sendRaw(dial, request, headers...)
		return got == want
	}))
}
