package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/test/kit/testport"
)

// awaitMetrics waits until the proxy's metrics have all the given lines, without their prefix.
func (m *testMesh) awaitMetrics(addr string, lines ...string) {
	m.t.Helper()
	for _, line := range lines {
		eventually(m.t, "the metrics have "+line, func() bool {
			res, err := http.Get("http://" + addr + "/metrics")
			if err != nil {
				return false
			}
			defer res.Body.Close()
			text, _ := io.ReadAll(res.Body)
			return strings.Contains(string(text), "\nconsul_mesh_proxy_"+line+"\n")
		})
	}
}

func TestProxyReportsRequests(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, "")
	inboundMetrics, outboundMetrics := testport.Addr(t), testport.Addr(t)
	m.entry("proxy-defaults", "global", fmt.Sprintf(`"Config":{"protocol":"http","envoy_prometheus_bind_addr":%q},
		"AccessLogs":{"Enabled":true,"TextFormat":"central %%REQ(:PATH)%% %%RESPONSE_CODE%%"}`, inboundMetrics))
	m.entry("service-resolver", "api", `"DefaultSubset":"canary","Subsets":{"canary":{"Filter":"a in Service.Tags"}}`)
	m.entry("service-intentions", "api", `"Sources":[{"Name":"web","Permissions":[{"Action":"deny","HTTP":{"PathPrefix":"/admin"}}]}]`)
	api, _ := m.httpInstance("api", "a")
	web, addr := m.registeredUpstream("api", "", "-metrics-addr", outboundMetrics, "-access-log=-")
	c := m.keepAlive(net.Dial("tcp", addr))
	c.awaitStatus(200, "/orders?token=secret")
	c.expectStatus(403, "/admin")

	const inbound = `target_datacenter="",target_service="",target_subset="",upstream="api"} 1`
	const canary = `target_datacenter="dc1",target_service="api",target_subset="canary",upstream="api"} 1`
	m.awaitMetrics(outboundMetrics, `requests{direction="outbound",source="web",status="200",`+canary)
	m.awaitMetrics(outboundMetrics, `requests{direction="outbound",source="web",status="403",`+canary)
	m.awaitMetrics(inboundMetrics, `requests{direction="inbound",source="web",status="200",`+inbound)
	m.awaitMetrics(inboundMetrics, `failures{direction="inbound",reason="denied",source="web",`+inbound)
	api.logs("central /admin 403\n")
	web.logs(`"source":"web","upstream":"api","method":"GET","authority":"api","path":"/orders","protocol":"HTTP/1.1","response_code":200,`)
	if web.logged("secret") || web.logged("central") {
		t.Error("the flag's access log has a query string, or the format of proxy-defaults")
	}

	// A registration overrides proxy-defaults, also while the proxy runs.
	var sidecar map[string]any
	m.must(m.api.Get(t.Context(), "/v1/agent/service/a-sidecar-proxy", nil, &sidecar))
	path := filepath.Join(t.TempDir(), "access.log")
	m.put("agent/service/register", `{"Kind":"connect-proxy","ID":"a-sidecar-proxy","Name":"api-sidecar-proxy","Tags":["a"],"Address":"127.0.0.1","Port":%v,
		"Proxy":{"DestinationServiceName":"api","DestinationServiceID":"a","LocalServicePort":%v,
		"AccessLogs":{"Enabled":true,"Type":"file","Path":%q,"TextFormat":"own %%RESPONSE_CODE%%"}}}`,
		sidecar["Port"], sidecar["Proxy"].(map[string]any)["LocalServicePort"], path)
	eventually(t, "the registration's access log has a line", func() bool {
		c.get("/")
		text, _ := os.ReadFile(path)
		return strings.Contains(string(text), "own 200\n")
	})
	api.stop()
	<-api.done // before its file is removed
}

func TestProxyReportsConnections(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, "")
	inboundMetrics, outboundMetrics := testport.Addr(t), testport.Addr(t)
	m.sidecar("db", "db1", "-metrics-addr", inboundMetrics)
	_, addr := m.upstream("db", "-metrics-addr", outboundMetrics)
	const inbound, outbound = `{direction="inbound",source="web",upstream="db"} `, `{direction="outbound",source="web",upstream="db"} `

	conn := m.connect(addr, "db1")
	m.awaitMetrics(inboundMetrics, "tcp_relayed"+inbound+"1", "tcp_open"+inbound+"1", "tcp_denied"+inbound+"0")
	m.awaitMetrics(outboundMetrics, "tcp_relayed"+outbound+"1", "tcp_open"+outbound+"1")

	m.entry("service-intentions", "db", `"Sources":[{"Name":"web","Action":"deny"}]`)
	m.expectClosed(conn)
	conn.Close()
	if banner := meshBanner(addr); banner != "" {
		t.Errorf("a denied connection reached %s", banner)
	}
	m.awaitMetrics(inboundMetrics, "tcp_relayed"+inbound+"1", "tcp_open"+inbound+"0", "tcp_denied"+inbound+"2")
	m.awaitMetrics(outboundMetrics, "tcp_open"+outbound+"0")
}

func TestDrainingProxyFreesItsMetricsPort(t *testing.T) {
	t.Parallel()
	m := newTestMesh(t, "")
	m.sidecar("db", "db1")
	metrics := "-metrics-addr=" + testport.Addr(t)
	old, addr := m.upstream("db", metrics, "-drain-timeout=1m")
	conn := m.connect(addr, "db1")
	old.stop()
	old.logs("draining connections")
	m.upstream("db", metrics)
	m.expectOpen(conn)
}
