//go:build e2e && linux

package envoy

import (
	"net"
	"testing"
)

func TestPatchesSurviveEndpointChange(t *testing.T) {
	t.Parallel()
	s := startMiddle(t)
	s.extend("api",
		patch("inbound", "listener", "/stat_prefix", "patched_in"),
		patch("outbound", "listener", "/stat_prefix", "patched_out"),
		patch("inbound", "cluster", "/per_connection_buffer_limit_bytes", 40001),
		patch("outbound", "cluster", "/per_connection_buffer_limit_bytes", 40002),
		patch("inbound", "cluster-load-assignment", "/policy/overprovisioning_factor", 151),
		patch("outbound", "cluster-load-assignment", "/policy/overprovisioning_factor", 152),
		patch("outbound", "route", "/max_direct_response_body_size_bytes", 5003))
	check := func(endpoints ...string) {
		s.awaitConfig(s.api, "dynamic_endpoint_configs", append(endpoints, `"overprovisioning_factor":152`)...)
		s.awaitConfig(s.api, "dynamic_active_clusters",
			`"per_connection_buffer_limit_bytes":40001`, `"per_connection_buffer_limit_bytes":40002`, `"overprovisioning_factor":151`)
		s.awaitConfig(s.api, "dynamic_route_configs", `"max_direct_response_body_size_bytes":5003`)
		s.awaitConfig(s.api, "dynamic_listeners", `"stat_prefix":"patched_in"`, `"stat_prefix":"patched_out"`)
		s.awaitClosed("")
	}
	check()
	_, port, err := net.SplitHostPort(s.startSidecar(instance{service: "rpc", id: "rpc2"}).public)
	must(t, err)
	check(`"port_value":` + port)
	awaitDenied(t, s.other, httpRequests())
}

// bootstrapExtensions is extend for extensions that the API refuses. Older data can have them, and so can config_entries.bootstrap.
func (m *mesh) bootstrapExtensions(service string, extensions ...object) {
	m.t.Helper()
	entry := object{"Kind": "service-defaults", "Name": service, "Protocol": services()[service], "EnvoyExtensions": extensions}
	m.server.Set(object{"config_entries": object{"bootstrap": []object{entry}}})
	must(m.t, m.server.WriteConfig())
	must(m.t, m.server.Call("DELETE", "/v1/config/service-defaults/"+service, nil, nil))
	must(m.t, m.server.Call("PUT", "/v1/agent/reload", nil, nil))
}

func TestPatchCannotRemoveMutualTLSOrIntentions(t *testing.T) {
	type removal struct{ direction, resourceType, path string }
	forEach(t, map[string]removal{
		"filter_chains":    {"inbound", "listener", "/filter_chains"},
		"transport_socket": {"outbound", "cluster", "/transport_socket"},
	}, func(t *testing.T, r removal) {
		s, invalid := startMiddle(t), patch(r.direction, r.resourceType, r.path, nil)
		s.bootstrapExtensions("api", invalid, patch(r.direction, "cluster", "/per_connection_buffer_limit_bytes", 40001), lua("inbound", marking("next")))
		s.awaitConfig(s.api, "dynamic_active_clusters", `"per_connection_buffer_limit_bytes":40001`)
		awaitHeaders(t, s.web, "api", marks("next", "next"))
		s.awaitClosed("") // rpc accepts only mutual TLS
		awaitDenied(t, s.other, httpRequests())
		must(t, s.WaitLog(r.path[1:]))
		s.bootstrapExtensions("api", required(invalid))
		s.awaitClosed(r.direction)
		s.extend("api")
		s.awaitClosed("")
	})
}
