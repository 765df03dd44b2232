package agent

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"lictor/internal/test/kit/adsclient"
)

func TestMistypedProxyConfigIsAccepted(t *testing.T) {
	s := start(t, t.TempDir(), "")
	const proxy = `{"DestinationServiceName": "web", "Config": {"local_idle_timeout_ms": "30s", "bind_port": 99999}}`
	const instance = `{"Kind": "connect-proxy", "Service": "p", "Port": 1, "Proxy": ` + proxy + `}`
	upstream := func(fields string) string {
		return sidecarJSON("web", `, "Upstreams": [{"DestinationName": "db", `+fields+`}]`)
	}
	for _, c := range []struct{ path, body string }{
		{"/v1/config", `{"Kind": "proxy-defaults", "Name": "global", "Config": {"local_idle_timeout_ms": "30s"}}`},
		{"/v1/config", `{"Kind": "proxy-defaults", "Name": "global", "Config": {"local_idle_timeout_ms": "30s"}}`}, // throttled
		{"/v1/config", `{"Kind": "proxy-defaults", "Name": "global", "Config": {"envoy_tracing_json": {"http": {}}}}`},
		{"/v1/config", `{"Kind": "proxy-defaults", "Name": "global", "Config": {"local_idle_timeout_ms": "30000", "own": {"a": [1]}}}`},
		{"/v1/agent/service/register", `{"Name": "web", "Port": 1, "Connect": {"SidecarService": {"Proxy": ` + proxy + `}}}`},
		{"/v1/agent/service/register", upstream(`"LocalBindPort": 1, "Config": {"connect_timeout_ms": "2s"}`)},
		{"/v1/agent/service/register", upstream(`"LocalBindSocketPath": "/db", "LocalBindSocketMode": "0o660"`)},
		{"/v1/catalog/register", `{"Node": "n", "Address": "192.0.2.1", "Service": ` + instance + `}`},
		{"/v1/catalog/register", `{"Node": "n", "Address": "192.0.2.1", "Service": ` + instance + `}`}, // throttled
		{"/v1/txn", `[{"Service": {"Verb": "set", "Node": "n", "Service": ` + strings.Replace(instance, `"p"`, `"q"`, 1) + `}}]`},
	} {
		if status, body := s.call("PUT", c.path, c.body); status != http.StatusOK {
			t.Errorf("%s %s: got %v %s, want 200", c.path, c.body, status, body)
		}
	}
	log := s.log.String()
	if strings.Count(log, "config entry has suspicious settings") != 2 || strings.Count(log, "invalid proxy setting") != 5 {
		t.Error("want a warning for each of the two entries and five registrations that have a mistake")
	}
}

func TestProxyDefaultsThatCloseEveryListenerAreRefused(t *testing.T) {
	s := start(t, t.TempDir(), "")
	for _, c := range []struct{ key, value string }{
		{"bind_address", `"0.0.0.0."`},
		{"bind_address", `7`},
		{"bind_address", `["127.0.0.1"]`},
		{"bind_port", `99999`},
		{"envoy_public_listener_json", `"{x"`},
		{"envoy_public_listener_json", `{}`},
		{"envoy_local_cluster_json", `"{x"`},
	} {
		entry := fmt.Sprintf(`{"Kind": "proxy-defaults", "Name": "global", "Config": {%q: %s}}`, c.key, c.value)
		if status, body := s.call("PUT", "/v1/config", entry); status != http.StatusBadRequest || !strings.Contains(body, c.key) {
			t.Errorf("%s: got %v %s, want 400 that names the key", entry, status, body)
		}
	}
}

// Configuration files take the same path as data of earlier releases: it loads, syncs to the catalog and is served.
func TestStoredMistypedProxyConfigIsServed(t *testing.T) {
	s := start(t, t.TempDir(), fmt.Sprintf(`ports { grpc = %d }
		config_entries { bootstrap = [{ kind = "proxy-defaults" name = "global" config { protocol = "http" local_idle_timeout_ms = "30s" } }] }
		service { kind = "connect-proxy" name = "web-proxy" port = 21000 proxy {
			destination_service_name = "web" local_service_port = 80
			upstreams = [{ destination_name = "db" local_bind_port = 9191 config { connect_timeout_ms = "2s" } },
				{ destination_name = "cache" local_bind_socket_path = "/cache" local_bind_socket_mode = "0o660" }]
		} }`, freePort(t)))
	c := s.dialXDS("")
	s.awaitXDS(c, adsclient.Listeners, "http_connection_manager", true)
	if held := c.Held[adsclient.Listeners]; len(held) != 2 || held["public_listener:0.0.0.0:21000"] == "" || held["db:127.0.0.1:9191"] == "" {
		t.Errorf("got %d listeners, want the public one and that of db", len(held))
	}
	s.put("/v1/agent/service/register", sidecarJSON("db", ""))
	s.awaitXDS(c, adsclient.Endpoints, "192.0.2.7", true)
}

func TestEnvoy131IsServedWithAWarning(t *testing.T) {
	s := start(t, t.TempDir(), fmt.Sprintf("ports { grpc = %d }", freePort(t)))
	s.put("/v1/agent/service/register", sidecarJSON("web", ""))
	for _, minor := range []uint32{32, 31} {
		options := adsclient.Options{Target: s.grpc.plain.listeners[0].Addr().String(), ID: "web-proxy", EnvoyMinor: minor}
		s.awaitXDS(adsclient.Dial(timeoutCtx(t), t, options), adsclient.Listeners, "public_listener", true)
		if warned := strings.Contains(s.log.String(), "recommended=1.32"); warned != (minor == 31) {
			t.Errorf("Envoy 1.%d: warned = %t", minor, warned)
		}
	}
}
