package agent

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"lictor/internal/rpc"
)

func (s *testAgent) mustReload(hcl ...string) {
	s.t.Helper()
	s.configure(hcl...)
	if err := s.Reload(); err != nil {
		s.t.Fatal(err)
	}
}

func TestReloadServicesAndChecks(t *testing.T) {
	noLeaks(t)
	s := start(t, t.TempDir(), `
		services = [{ name = "web", port = 80, check = { id = "c1", ttl = "1h" } }, { name = "old" }]
		check { id = "mem", name = "mem", ttl = "1h" }`)
	s.put("/v1/agent/service/register", `{"Name": "api"}`)
	s.put("/v1/agent/check/pass/c1", "")
	s.mustReload(`services = [{ name = "web", port = 80, check = { id = "c1", ttl = "1h" } }, { name = "new" }] check { id = "cpu", name = "cpu", ttl = "1h" }`)
	got := s.fields(s.get("/v1/agent/services"))
	if len(got) != 3 || got["web"] == nil || got["new"] == nil || got["api"] == nil {
		t.Errorf("the services are %v", got)
	}
	checks := s.fields(s.get("/v1/agent/checks"))
	if len(checks) != 2 || checks["cpu"] == nil || checks["c1"] == nil {
		t.Errorf("the checks are %v", checks)
	}
	if c := checks["c1"].(map[string]any); c["Status"] != "passing" {
		t.Errorf("the status of an unchanged check became %v", c["Status"])
	}
	s.eventually("the catalog is updated", func() bool {
		names := s.get("/v1/catalog/services")
		return strings.Contains(names, `"new"`) && !strings.Contains(names, `"old"`)
	})
}

func TestReloadNodeMeta(t *testing.T) {
	noLeaks(t)
	s := start(t, t.TempDir(), `node_meta { rack = "1" }`)
	s.eventually("the catalog has the meta", func() bool { return strings.Contains(s.get("/v1/catalog/node/n1"), `"rack":"1"`) })
	s.mustReload(`node_meta { row = "2" } locality { region = "r1" zone = "z1" }`)
	s.eventually("the catalog has the new meta and locality", func() bool {
		got := s.get("/v1/catalog/node/n1")
		return strings.Contains(got, `"row":"2"`) && !strings.Contains(got, "rack") && strings.Contains(got, `"Region":"r1"`)
	})
	if got := s.get("/v1/agent/self"); !strings.Contains(got, `"row":"2"`) {
		t.Errorf("/v1/agent/self = %s", got)
	}
}

func TestReloadSettings(t *testing.T) {
	noLeaks(t)
	s := start(t, t.TempDir())
	s.put("/v1/agent/service/register", `{"Name": "web", "Address": "10.0.0.7"}`)
	s.eventually("web is found", func() bool { return len(s.dig("web.service.consul.", dns.TypeA).Answer) == 1 })
	s.mustReload(`
		log_level = "debug"
		dns_config { service_ttl { "*" = "17s" } }
		http_config { block_endpoints = ["/v1/kv/secret"] }
		limits { http_max_conns_per_client = 3 }`)
	if got := s.dig("web.service.consul.", dns.TypeA).Answer[0].Header().Ttl; got != 17 {
		t.Errorf("the TTL is %d", got)
	}
	if status, text := s.call("GET", "/v1/kv/secret", ""); status != http.StatusForbidden {
		t.Errorf("the blocked endpoint returned %d %s", status, text)
	}
	s.eventually("debug is logged", func() bool { s.get("/v1/kv/x"); return strings.Contains(s.log.String(), "[DEBUG]") })
	address := s.HTTPAddrs()[0].String()
	s.eventually("all earlier connections are closed", func() bool {
		return len(s.conns.Counts()) == 0
	})
	for i := range 4 {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if i < 3 {
			continue
		}
		buffer := make([]byte, 1024)
		n, _ := conn.Read(buffer)
		if got := string(buffer[:n]); !strings.HasPrefix(got, "HTTP/1.1 429 ") || !strings.Contains(got, "Retry-After: ") {
			t.Errorf("connection over the limit: got %q", got)
		}
	}
}

func TestReloadWritesConfigurationEntries(t *testing.T) {
	noLeaks(t)
	s := start(t, t.TempDir())
	s.mustReload(`config_entries { bootstrap = [{ kind = "service-defaults" name = "web" protocol = "http" }] }`)
	if got := s.get("/v1/config/service-defaults/web"); !strings.Contains(got, `"http"`) {
		t.Errorf("got %s", got)
	}
}

func TestReloadRPCRate(t *testing.T) {
	noLeaks(t)
	server := start(t, t.TempDir())
	join := fmt.Sprintf("server = false bootstrap = false retry_join = [%q]", server.Cfg.Network.Endpoints.SerfBindLAN.String())
	s := start(t, t.TempDir(), `node_name = "c1"`, join)
	s.eventually("the client agent has a server", func() bool { status, _ := s.call("GET", "/v1/kv/a?keys", ""); return status == http.StatusNotFound })
	s.mustReload(`node_name = "c1"`, join, "limits { rpc_rate = 0 rpc_max_burst = 0 }")
	if status, text := s.call("PUT", "/v1/kv/a", "1"); status == http.StatusOK {
		t.Errorf("an RPC over the rate limit succeeded: %s", text)
	}
	s.mustReload(`node_name = "c1"`, join)
	s.put("/v1/kv/a", "1")
}

func TestReloadRPCConnectionLimit(t *testing.T) {
	s := start(t, t.TempDir())
	admitted := func() bool { // opens a connection and keeps it open
		p := rpc.NewPool(rpc.PoolConfig{Dial: func(ctx context.Context, t rpc.Target) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", t.Address)
		}})
		t.Cleanup(p.Stop)
		return p.Ping(t.Context(), rpc.Target{Address: fmt.Sprint("127.0.0.1:", s.Cfg.Network.Ports.Server)}) == nil
	}
	if !admitted() {
		t.Fatal("the first connection is refused")
	}
	s.mustReload("limits { rpc_max_conns_per_client = 1 }")
	if admitted() {
		t.Error("a second connection was accepted with a limit of 1")
	}
	s.mustReload("limits { rpc_max_conns_per_client = 0 }")
	if !admitted() {
		t.Error("a connection was refused without a limit")
	}
}

func TestReloadGRPCConnectionLimit(t *testing.T) {
	plain, secure := freePort(t), freePort(t)
	ports := fmt.Sprintf("ports { grpc = %d grpc_tls = %d }", plain, secure)
	s := start(t, t.TempDir(), ports)
	dial := func(port int) net.Conn {
		conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	admitted := func() net.Conn { // nil unless the server sends its HTTP/2 settings
		conn := dial(plain)
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			return nil
		}
		_, _ = conn.Write([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00")) // ends the handshake
		return conn
	}
	var last net.Conn
	for i := range 120 { // Consul's default is 100
		if last = admitted(); last == nil {
			t.Fatalf("connection %d is refused without a limit", i+1)
		}
	}
	s.mustReload(ports, "limits { grpc_max_conns_per_client = 120 }")
	_, _ = dial(secure).Read(make([]byte, 1)) // returns when the agent closes it
	s.eventually("the TLS port logs a refusal", func() bool { return strings.Contains(s.log.String(), "reached limits.grpc_max_conns_per_client") })
	if admitted() != nil {
		t.Error("a connection beyond the limit was accepted")
	}
	last.Close()
	s.eventually("a closed connection makes room", func() bool { return admitted() != nil })
	s.mustReload(ports)
	if admitted() == nil {
		t.Error("a connection was refused after the limit was removed")
	}
}

func TestReloadInvalidConfig(t *testing.T) {
	for name, bad := range map[string]string{
		"an unknown key":         `services = [{ name = "new" }] datacentre = "x"`,
		"a syntax error":         `services = [{`,
		"a service without name": `services = [{ name = "new" }, { id = "x" }] log_level = "debug"`,
		"a check without a type": `services = [{ name = "new" }] check { name = "x" } log_level = "debug"`,
		"an unknown log level":   `services = [{ name = "new" }] log_level = "loud"`,
	} {
		t.Run(name, func(t *testing.T) {
			noLeaks(t)
			s := start(t, t.TempDir(), `services = [{ name = "web" }]`)
			s.configure(bad, `node_meta { a = "b" } dns_config { service_ttl { "*" = "9s" } }`)
			if status, text := s.call("PUT", "/v1/agent/reload", ""); status != http.StatusInternalServerError || text == "" {
				t.Errorf("reload returned %d %q", status, text)
			}
			if !strings.Contains(s.log.String(), "failed to reload configuration") {
				t.Error("the failure was not logged")
			}
			if got := s.fields(s.get("/v1/agent/services")); len(got) != 1 || got["web"] == nil {
				t.Errorf("the services are %v", got)
			}
			if got := s.get("/v1/agent/self"); strings.Contains(got, `"a":"b"`) {
				t.Error("the node's meta has changed")
			}
			s.put("/v1/kv/a", "the agent still works")
			s.mustReload(`services = [{ name = "web" }, { name = "new" }]`)
			if got := s.fields(s.get("/v1/agent/services")); len(got) != 2 {
				t.Errorf("services after a valid reload = %v", got)
			}
		})
	}
}

func TestReloadLogsKeysThatNeedRestart(t *testing.T) {
	s := start(t, t.TempDir())
	s.mustReload(`domain = "elsewhere."`)
	if got := s.log.String(); !strings.Contains(got, "key=domain") {
		t.Errorf("the log does not name the key:\n%s", got)
	}
}

func TestReloadReportsKeysThatNeedRestart(t *testing.T) {
	s := start(t, t.TempDir())
	for hcl, want := range map[string]string{`enable_script_checks = true`: "enable_script_checks", `node_meta { a = "b" }`: ""} {
		s.configure(hcl)
		for range 2 {
			got := s.request("PUT", "/v1/agent/reload", "")
			if got.status != http.StatusOK || got.body != "" || got.header.Get("X-Lictor-Restart-Required") != want {
				t.Errorf("%s: %+v, want the keys %q", hcl, got, want)
			}
		}
	}
}

func TestReloadUpdatesAgentSelf(t *testing.T) {
	s := start(t, t.TempDir())
	s.mustReload(`node_meta { a = "b" } domain = "elsewhere."`)
	shown := s.get("/v1/agent/self")
	if !strings.Contains(shown, `"NodeMeta":{"a":"b"}`) {
		t.Error("/v1/agent/self lacks a reloaded setting")
	}
	if strings.Contains(shown, "elsewhere") {
		t.Error("/v1/agent/self shows a setting that needs a restart")
	}
}

func TestReloadProfiles(t *testing.T) {
	s := start(t, t.TempDir())
	for _, c := range []struct {
		settings string
		want     int
	}{{"", http.StatusNotFound}, {"enable_debug = true", http.StatusOK}, {"", http.StatusNotFound}} {
		s.mustReload(c.settings)
		if status, _ := s.call("GET", "/debug/pprof/cmdline", ""); status != c.want {
			t.Errorf("with %q: %d", c.settings, status)
		}
	}
}

func TestReloadAllowWriteHTTPFrom(t *testing.T) {
	s := start(t, t.TempDir())
	s.mustReload(`http_config { allow_write_http_from = ["10.0.0.0/8"] }`)
	if status, text := s.call("PUT", "/v1/kv/a", "1"); status != http.StatusForbidden {
		t.Errorf("write from a disallowed address: %d %s", status, text)
	}
	if strings.Contains(s.log.String(), "requires a restart") {
		t.Error("the log claims that a restart is required")
	}
	s.mustReload()
	s.put("/v1/kv/a", "1")
}
