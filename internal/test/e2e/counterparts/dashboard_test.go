//go:build e2e && linux

package counterparts

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
)

const (
	prometheusURL  = "http://127.0.0.1:9090"
	monitoredToken = "7d0c1f3e-9b64-4a57-8f21-3e5a6c8d0b12"
	scrapeToken    = "2f8e4b60-1c7d-4e93-a5b8-9d3c0e7f6a45"
)

// emptyPanels returns the reason for each panel that must have no data in TestDashboards.
func emptyPanels() map[string]string {
	return map[string]string{
		"KV replication lag": "only a datacenter that replicates keys from another reports it",
	}
}

// Prometheus scrapes a server and both kinds of proxy with the shipped configuration, as monitoring.md describes.
func TestDashboards(t *testing.T) {
	if !isolated(t) {
		return
	}
	agent, ca := startMonitoredServer(t)
	startMonitoredMesh(t, agent)
	startPrometheus(t, agent, ca)

	panels := dashboardPanels(t)
	for title := range emptyPanels() {
		if !slices.ContainsFunc(panels, func(p panel) bool { return p.Title == title }) {
			t.Errorf("no dashboard has the panel %q", title)
		}
	}
	proccluster.Eventually(t, "each panel has data, unless it has a reason", proccluster.Every(time.Second, func() error {
		errs := []error{sendMonitoredTraffic(agent)}
		for _, p := range panels {
			for _, target := range p.Targets {
				found, err := hasData(target.Expr)
				switch reason, empty := emptyPanels()[p.Title]; {
				case err != nil:
					return proccluster.Permanent(fmt.Errorf("panel %q: %w", p.Title, err))
				case found && empty:
					return proccluster.Permanent(fmt.Errorf("panel %q has data, although %s", p.Title, reason))
				case !found && !empty:
					errs = append(errs, fmt.Errorf("panel %q has no data for %s", p.Title, target.Expr))
				}
			}
		}
		return errors.Join(errs...)
	}))
}

// startMonitoredServer starts a server with TLS, ACLs, backups and a peer. It returns the certificate of its CA.
func startMonitoredServer(t *testing.T) (agent *proccluster.Agent, ca string) {
	dir := t.TempDir()
	for _, args := range [][]string{{"tls", "ca", "create"}, {"tls", "cert", "create", "-server"}} {
		_, err := proccluster.Command{Path: proccluster.Binary(), Args: args, Dir: dir}.Run()
		proccluster.Must(t, err)
	}
	c := proccluster.New(t, proccluster.Config{Servers: 1, Token: monitoredToken, HCL: fmt.Sprintf(`
		acl { enabled = true default_policy = "deny" tokens { initial_management = %[1]q agent = %[1]q dns = %[1]q } }
		tls { https { ca_file = "%[2]s/consul-agent-ca.pem" cert_file = "%[2]s/dc1-server-consul-0.pem" key_file = "%[2]s/dc1-server-consul-0-key.pem" } }
		connect { enabled = true }
		limits { request_limits { mode = "permissive" write_rate = 1 } }
		snapshot_agent { local_storage { path = %[2]q } snapshot { interval = "10s" } }`, monitoredToken, dir)})
	agent = c.Server(0)
	proccluster.Must(t, agent.ReservePorts("https", "grpc", "grpc_tls"))
	c.Start()

	peer := proccluster.NewDevAgent(t, `datacenter = "dc2"`)
	proccluster.Must(t, peer.ReservePorts("grpc_tls"))
	proccluster.Must(t, peer.StartWithCA())
	var token struct{ PeeringToken string }
	proccluster.Must(t, peer.Call("POST", "/v1/peering/token", `{"PeerName": "west"}`, &token))
	proccluster.Must(t, agent.Call("POST", "/v1/peering/establish", map[string]string{"PeerName": "east", "PeeringToken": token.PeeringToken}, nil))

	text, err := os.ReadFile(filepath.Join(dir, "consul-agent-ca.pem"))
	proccluster.Must(t, err)
	return agent, string(text)
}

// startMonitoredMesh starts "web" with Envoy and "api" with the built-in proxy. Each has the other as its upstream.
func startMonitoredMesh(t *testing.T, agent *proccluster.Agent) {
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status, err := strconv.Atoi(r.URL.Path[1:]); err == nil {
			w.WriteHeader(status)
		}
	}))
	t.Cleanup(app.Close)
	_, appPort, _ := strings.Cut(app.Listener.Addr().String(), ":")
	proccluster.Must(t, agent.Call("PUT", "/v1/config", `{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}`, nil))
	proccluster.Must(t, agent.Call("PUT", "/v1/config", `{"Kind": "service-intentions", "Name": "*", "Sources": [{"Name": "*", "Action": "allow"}]}`, nil))
	for i, names := range [][2]string{{"web", "api"}, {"api", "web"}} {
		proccluster.Must(t, agent.Call("PUT", "/v1/agent/service/register", fmt.Sprintf(`{"Name": %q, "Port": %s, "Connect": {"SidecarService": {
			"Check": {"TTL": "1h", "Status": "passing"}, "Proxy": {"Config": {"envoy_prometheus_bind_addr": "127.0.0.1:%d"},
			"Upstreams": [{"DestinationName": %q, "LocalBindPort": %d}]}}}}`, names[0], appPort, 9102+i, names[1], 9191+i), nil))
	}
	startProgram(t, agent.CLI("connect", "envoy", "-sidecar-for=web", "-grpc-addr="+agent.Addr("grpc")), listening("127.0.0.1:9191"))
	startProgram(t, agent.CLI("connect", "proxy", "-sidecar-for=api"), listening("127.0.0.1:9192"))
}

// startPrometheus changes only the scrape interval of the shipped configuration, and adds a job for the proxies. Prometheus has no update check.
func startPrometheus(t *testing.T, agent *proccluster.Agent, ca string) {
	proccluster.Must(t, agent.Call("PUT", "/v1/acl/policy", map[string]string{"Name": "metrics", "Rules": `agent_prefix "" { policy = "read" }`}, nil))
	proccluster.Must(t, agent.Call("PUT", "/v1/acl/token", `{"SecretID": "`+scrapeToken+`", "Policies": [{"Name": "metrics"}]}`, nil))
	config := strings.Replace(repositoryFile(t, "dist/monitoring/prometheus.yaml"), "scrape_interval: 15s", "scrape_interval: 3s", 1) + `
  - job_name: proxies
    static_configs:
      - targets: ["127.0.0.1:9102"]
      - targets: ["127.0.0.1:9103"]
        labels: {dc: dc1}
`
	dir := saveFiles(t, map[string]string{
		"prometheus.yml":          config,
		"lictor/alerts.yaml":      repositoryFile(t, "dist/monitoring/alerts.yaml"),
		"lictor/ca.pem":           ca,
		"lictor/token":            scrapeToken,
		"lictor/targets-dc1.json": `[{"targets": ["` + agent.Addr("https") + `"], "labels": {"dc": "dc1"}}]`,
	})
	startProgram(t, proccluster.Command{Path: "prometheus-debian", Dir: dir,
		Args: []string{"--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address=127.0.0.1:9090"}},
		func() error { return proccluster.NewAPI(prometheusURL, nil).Call("GET", "/-/ready", nil, nil) })
}

// sendMonitoredTraffic causes one of each event that a panel counts. The writes exceed the rate limit.
func sendMonitoredTraffic(agent *proccluster.Agent) error {
	_, err := dns.Exchange(new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA), agent.Addr("dns"))
	errs := []error{err, agent.Put("a", "value"), agent.Put("b", "value"), agent.Put("c", "value")}
	client := http.Client{Timeout: proccluster.Timeout}
	for _, upstream := range []string{"127.0.0.1:9191", "127.0.0.1:9192"} {
		for _, status := range []string{"404", "500", "200"} { // the success keeps the instance from being ejected
			response, err := client.Get("http://" + upstream + "/" + status)
			if err == nil {
				_, err = io.Copy(io.Discard, response.Body)
				response.Body.Close()
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// A panel is a Grafana panel or row. A whole dashboard has the same fields.
type panel struct {
	Title, Type string
	Targets     []struct{ Expr string }
	Panels      []panel
}

// dashboardPanels returns the panels of all shipped dashboards, without the rows.
func dashboardPanels(t *testing.T) (panels []panel) {
	files, err := filepath.Glob("../../../../dist/monitoring/*.json")
	proccluster.Must(t, err)
	var collect func([]panel)
	collect = func(all []panel) {
		for _, p := range all {
			switch {
			case p.Type == "row":
				collect(p.Panels)
			case len(p.Targets) == 0:
				t.Errorf("panel %q has no query", p.Title)
			default:
				panels = append(panels, p)
			}
		}
	}
	for _, file := range files {
		var dashboard panel
		proccluster.Must(t, json.Unmarshal([]byte(repositoryFile(t, "dist/monitoring/"+filepath.Base(file))), &dashboard))
		collect(dashboard.Panels)
	}
	if len(panels) == 0 {
		t.Fatalf("no panels in %q", files)
	}
	return panels
}

// hasData fills in a query's variables as Grafana does, and reports whether its result has a number.
func hasData(query string) (bool, error) {
	query = strings.NewReplacer("$dc", "dc1", "$instance", ".*", "$__rate_interval", "1m").Replace(query)
	var response struct {
		Data struct{ Result []struct{ Value [2]any } }
	}
	if err := proccluster.NewAPI(prometheusURL, nil).Call("GET", "/api/v1/query?query="+url.QueryEscape(query), nil, &response); err != nil {
		return false, err
	}
	for _, series := range response.Data.Result {
		if series.Value[1] != "NaN" {
			return true, nil
		}
	}
	return false, nil
}
