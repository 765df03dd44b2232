package agent

import (
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"lictor/internal/foundation/telemetry"
)

// Every metric in testdata/metrics.tsv appears with its type after a small workload. Dashboards depend on them.
// Every metric that appears is declared.
func TestMetricNames(t *testing.T) {
	server := start(t, t.TempDir())
	runWorkload(server)
	server.checkMetrics("all", "server", "wal")
	bolt := start(t, t.TempDir(), `raft_logstore { backend = "boltdb" }`)
	runWorkload(bolt)
	bolt.checkMetrics("all", "server", "boltdb")
	client := startClient(t, bolt)
	runWorkload(client)
	client.get("/v1/catalog/services?cached")
	client.checkMetrics("all", "client")
}

// startClient runs a client agent in a server's cluster until the test ends.
func startClient(t *testing.T, server *testAgent) *testAgent {
	t.Helper()
	c, err := newTestAgent(t, ports(t)+fmt.Sprintf(`node_name = "c1" server = false bind_addr = "127.0.0.1" data_dir = %q
		retry_join = ["127.0.0.1:%d"]`, t.TempDir(), server.Cfg.Network.Ports.SerfLAN))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Stop(); err != nil {
			t.Errorf("stop: %v", err)
		}
	})
	c.eventually("the client is in the catalog", func() bool { return strings.Contains(c.get("/v1/catalog/nodes"), `"Node":"c1"`) })
	return c
}

// runWorkload sends a few requests of each kind.
func runWorkload(s *testAgent) {
	s.t.Helper()
	s.put("/v1/kv/a", "x")
	s.get("/v1/kv/a?consistent")
	s.get("/v1/kv/a?index=1&wait=1ms")
	s.call("DELETE", "/v1/kv/a", "")
	s.put("/v1/catalog/register", `{"Node": "ext", "Address": "192.0.2.1", "Service": {"Service": "web", "Tags": ["t"]}}`)
	s.put("/v1/catalog/register", `{"Node": "more", "Address": "192.0.2.2"}`)
	s.put("/v1/catalog/deregister", `{"Node": "more"}`)
	for _, path := range []string{"datacenters", "nodes", "services", "node/ext", "node-services/ext", "gateway-services/none"} {
		s.get("/v1/catalog/" + path)
	}
	for _, kind := range []string{"service", "connect"} {
		for _, target := range []string{"web", "web?tag=t", "web?tag=t&tag=u", "none", "%ff?tag=%fe"} {
			s.get("/v1/catalog/" + kind + "/" + target)
		}
	}
	_, body := s.call("PUT", "/v1/session/create", `{"TTL": "10s"}`)
	id, _ := s.fields(body)["ID"].(string)
	s.put("/v1/session/renew/"+id, "")
	s.put("/v1/session/destroy/"+id, "")
	s.put("/v1/txn", `[{"KV": {"Verb": "set", "Key": "b", "Value": "eA=="}}]`)
	s.put("/v1/txn", `[{"KV": {"Verb": "get", "Key": "b"}}]`)
	s.put("/v1/event/fire/deploy", "x")
	s.dig("web.service.consul.", dns.TypeA)
	s.dig("1.2.0.192.in-addr.arpa.", dns.TypePTR)
	if status, _ := s.call("GET", "/v1/snapshot", ""); status != http.StatusOK {
		s.t.Fatalf("no snapshot: %d", status)
	}
}

var invalidMetricChars = regexp.MustCompile(`[^a-zA-Z0-9_:]`)

// checkMetrics checks that the agent reports the metrics listed for the given kinds of agent, with the listed types.
func (s *testAgent) checkMetrics(kinds ...string) {
	s.t.Helper()
	wanted := map[string]string{}
	for line := range strings.Lines(read(s.t, "testdata", "metrics.tsv")) {
		f := strings.Split(strings.TrimSpace(line), "\t")
		if len(f) == 3 && strings.Contains(" "+strings.Join(kinds, " ")+" ", " "+f[0]+" ") {
			wanted["consul_"+invalidMetricChars.ReplaceAllString(f[1], "_")] = f[2]
		}
	}
	if len(wanted) < 10 {
		s.t.Fatalf("the table has only %d names of %v", len(wanted), kinds)
	}
	for end := time.Now().Add(waitTimeout); ; time.Sleep(50 * time.Millisecond) {
		missing := s.missing(wanted)
		if missing == "" {
			s.checkDeclared()
			return
		}
		if time.Now().After(end) {
			s.t.Fatalf("agent of kinds %v does not report: %s", kinds, missing)
		}
	}
}

func (s *testAgent) missing(wanted map[string]string) string {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(s.get("/v1/agent/metrics?format=prometheus")))
	if err != nil {
		s.t.Fatal(err)
	}
	var missing []string
	for name, kind := range wanted {
		if f := families[name]; f == nil || strings.ToLower(f.GetType().String()) != kind {
			missing = append(missing, name)
		}
	}
	return strings.Join(missing, " ")
}

// checkDeclared checks that each metric that the agent reports is declared with its type and labels. It finds the declaration by
// the HELP text, which is unique.
func (s *testAgent) checkDeclared() {
	s.t.Helper()
	groups, err := telemetry.Declarations()
	if err != nil {
		s.t.Fatal(err)
	}
	byHelp := map[string]telemetry.Declaration{}
	for _, g := range groups {
		for _, d := range g.Metrics {
			byHelp[d.Help()] = d
		}
	}
	prometheusTypes := map[string]string{"counter": "COUNTER", "gauge": "GAUGE", "sample": "SUMMARY", "timer": "SUMMARY"}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(s.get("/v1/agent/metrics?format=prometheus")))
	if err != nil {
		s.t.Fatal(err)
	}
	for name, family := range families {
		if !strings.HasPrefix(name, "consul_") {
			continue
		}
		d, ok := byHelp[family.GetHelp()]
		if !ok {
			s.t.Errorf("%s is not declared in internal/foundation/telemetry/metrics.tsv", name)
			continue
		}
		if kind := family.GetType().String(); kind != prometheusTypes[d.Type] {
			s.t.Errorf("%s is a %s, but is declared as a %s", name, kind, d.Type)
		}
		for _, series := range family.GetMetric() {
			var labels []string
			for _, l := range series.GetLabel() {
				labels = append(labels, l.GetName())
			}
			if !slices.Equal(slices.Sorted(slices.Values(labels)), slices.Sorted(slices.Values(d.Labels))) {
				s.t.Errorf("%s has the labels %v, but is declared with %v", name, labels, d.Labels)
			}
		}
	}
}

// An RPC counts as failed even if no server was known.
func TestFailedCallsAreCounted(t *testing.T) {
	s, err := newTestAgent(t, ports(t)+fmt.Sprintf(`node_name = "c1" server = false bind_addr = "127.0.0.1" data_dir = %q performance { rpc_hold_timeout = "10ms" }`, t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop() })
	if status, text := s.call("GET", "/v1/catalog/nodes", ""); status != http.StatusInternalServerError {
		t.Fatal(status, text)
	}
	s.call("GET", "/v1/catalog/datacenters", "")
	for _, name := range []string{"consul_client_api_catalog_datacenters", "consul_client_rpc_error_catalog_datacenters"} {
		if n := s.metric(name + `{node="c1"}`); n != 1 {
			t.Errorf("%s is %v after one failed request", name, n)
		}
	}
	failed, made := s.metric("consul_client_rpc_failed"), s.metric("consul_client_rpc")
	if failed == 0 || failed > made {
		t.Errorf("%v of %v RPCs failed", failed, made)
	}
}

// metric returns the value of a counter or gauge.
func (s *testAgent) metric(name string) float64 {
	s.t.Helper()
	for line := range strings.Lines(s.get("/v1/agent/metrics?format=prometheus")) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if err != nil {
				s.t.Fatal(err)
			}
			return n
		}
	}
	s.t.Fatalf("metric %s not found", name)
	return 0
}

func TestMetricsHaveConsulLabels(t *testing.T) {
	s := start(t, t.TempDir(), `telemetry { prometheus_retention_time = "1m" disable_hostname = true }`)
	before := s.metric("consul_client_rpc")
	for range 10 {
		s.put("/v1/kv/b", "x")
		s.get("/v1/kv/b")
	}
	if n := s.metric("consul_client_rpc") - before; n < 20 {
		t.Errorf("the leader counts %v of 20 RPCs", n)
	}
	runWorkload(s)
	s.get("/v1/health/service/web")
	conn, err := net.Dial("udp", fmt.Sprint("127.0.0.1:", s.Cfg.Network.Ports.SerfLAN))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "packet")
	node := fmt.Sprintf("{node=%q}", s.Cfg.Node.Name)
	for _, name := range []string{
		`api_http_count{method="PUT",path="v1_kv_"}`, `fsm_kvs_count{op="set"}`, `fsm_kvs_count{op="delete"}`, `fsm_session_count{op="destroy"}`,
		`serf_member_join{network="lan"}`, `memberlist_udp_received{network="lan"}`, "dns_domain_query_count" + node, "dns_query_count" + node,
		`health_service_query{service="web"}`, "raft_verify_leader", `state_billable_service_instances{datacenter="dc1"}`,
		"mesh_active_root_ca_expiry", "mesh_active_signing_ca_expiry", fmt.Sprintf(`version{pre_release="",version=%q}`, s.Build.Version),
	} {
		s.eventually(name+" has a value", func() bool { return s.metric("consul_"+name) > 0 })
	}
}

func TestPreparedQueryWriteIsTimedOnce(t *testing.T) {
	s := start(t, t.TempDir())
	if status, text := s.call("POST", "/v1/query", `{"Name": "q", "Service": {"Service": "web"}}`); status != http.StatusOK {
		t.Fatal(status, text)
	}
	if n := s.metric("consul_prepared_query_apply_count"); n != 1 {
		t.Errorf("one write was timed %v times", n)
	}
}
