//go:build e2e && linux

package envoy

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"lictor/httpapi/servicemetrics"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

const applicationDelay = 30 * time.Millisecond

// The queries match what a real Prometheus scrapes from each kind of proxy.
func TestServiceMetrics(t *testing.T) {
	forEach(t, map[string]bool{"envoy": false, "built_in": true}, func(t *testing.T, builtIn bool) {
		m := startMesh(t, options{drain: shortDrain, acls: true})
		scraped := m.startPrometheus(3)
		m.startSidecar(instance{service: "api", port: startStatusApplication(t), config: scraped[0], builtIn: builtIn})
		m.startSidecar(instance{service: "db", config: scraped[1], builtIn: builtIn})
		if !builtIn {
			m.awaitMetrics("db", "the sidecar's TCP check is no traffic", func() {}, func(r servicemetrics.Report) bool {
				return r.Service != nil && r.Service.Connections != nil && *r.Service.Connections == 0
			})
		}
		web := m.startSidecar(instance{service: "web", upstreams: upstreams("api", "db"), config: scraped[2], builtIn: builtIn})
		send := func() { sendMixedTraffic(web) }
		m.awaitMetrics("web", "both upstreams", send, func(r servicemetrics.Report) bool {
			return len(r.Upstreams) == 2 && len(r.Downstreams) == 0 && isHTTPEdge(r.Upstreams[0], "api", "dc1", "") && isTCPEdge(r.Upstreams[1], "db", "dc1", "")
		})
		m.awaitMetrics("api", "requests", send, func(r servicemetrics.Report) bool {
			return r.Service != nil && isMixedHTTP(*r.Service) && len(r.Service.History) > 0 && positive(r.Service.History[len(r.Service.History)-1].Requests) &&
				len(r.Upstreams) == 0 && len(r.Downstreams) == 1 && isHTTPEdge(r.Downstreams[0], "web", "dc1", "")
		})
		m.awaitMetrics("db", "connections", send, func(r servicemetrics.Report) bool {
			return r.Service != nil && positive(r.Service.Connections) && r.Service.Requests == nil &&
				len(r.Downstreams) == 1 && isTCPEdge(r.Downstreams[0], "web", "dc1", "")
		})
		for _, name := range []string{`web",x=~".*`, `"}[2m]) or up or rate(up{a="`, `\`, ".*", "a.i", "wéb\ufffd", "$1%s"} {
			m.awaitMetrics(name, "nothing", func() {}, func(r servicemetrics.Report) bool {
				return r.Service == nil && len(r.Upstreams)+len(r.Downstreams) == 0
			})
		}
	})
}

func TestServiceMetricsOfPeerUpstreams(t *testing.T) {
	t.Parallel()
	east, west := startPeer(t, "east", peerOptions{}), startPeer(t, "west", peerOptions{})
	scraped := west.startPrometheus(1)
	east.accept(west)
	east.startGateway("mesh")
	east.exportToWest()
	east.intend(source("west", "web", "allow"))
	east.startSidecar(instance{service: "api", port: startStatusApplication(t)})
	east.startSidecar(instance{service: "db"})
	web := west.startSidecar(instance{service: "web", upstreams: peerUpstreams("east", "api", "db"), config: scraped[0]})
	west.awaitMetrics("web", "the peer's services", func() { sendMixedTraffic(web) }, func(r servicemetrics.Report) bool {
		return len(r.Upstreams) == 2 && isHTTPEdge(r.Upstreams[0], "api", "", "east") && isTCPEdge(r.Upstreams[1], "db", "", "east")
	})
	west.awaitMetrics("api", "no caller of a local api", func() {}, func(r servicemetrics.Report) bool { return len(r.Downstreams) == 0 })
}

// startPrometheus starts a Prometheus and makes the agent use it. It returns a proxy Config for each sidecar to be scraped.
func (m *mesh) startPrometheus(sidecars int) (configs []object) {
	m.t.Helper()
	var targets []string
	for range sidecars {
		target := testport.Addr(m.t)
		targets, configs = append(targets, target), append(configs, object{"envoy_prometheus_bind_addr": target})
	}
	text, err := json.Marshal(object{"global": object{"scrape_interval": "2s"},
		"scrape_configs": []object{{"job_name": "sidecars", "static_configs": []object{{"targets": targets}}}}})
	must(m.t, err)
	dir, addr := m.t.TempDir(), testport.Addr(m.t)
	must(m.t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), text, 0o600))
	proccluster.StartProcess(m.t, "prometheus", proccluster.Command{Path: "prometheus", Dir: dir, Args: []string{"--web.listen-address=" + addr}})
	m.write("proxy-defaults", "global", object{"Config": object{}}) // restores Envoy's tags
	m.Set(object{"ui_config": object{"service_metrics": true, "metrics_proxy": object{"base_url": "http://" + addr}}})
	must(m.t, m.WriteConfig())
	m.restart(m.Agent)
	eventually(m.t, "Prometheus is ready", func() error { return proccluster.NewAPI("http://"+addr, nil).Call("GET", "/-/ready", nil, nil) })
	return configs
}

// awaitMetrics repeats send until the report of a service is as wanted.
func (m *mesh) awaitMetrics(service, what string, send func(), want func(servicemetrics.Report) bool) {
	m.t.Helper()
	eventually(m.t, "the metrics of "+service+" show "+what, func() error {
		send()
		var text string
		var report servicemetrics.Report
		if err := m.Call("GET", "/v1/internal/ui/service-metrics/"+url.PathEscape(service), nil, &text); err != nil {
			return err
		}
		if err := json.Unmarshal([]byte(text), &report); err != nil || !want(report) {
			return errors.Join(err, errors.New(text))
		}
		m.t.Logf("%s: %s", service, text)
		return nil
	})
}

// startStatusApplication returns the port of a slow application that responds with the status in the path.
func startStatusApplication(t *testing.T) int {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(applicationDelay)
		if status, err := strconv.Atoi(r.URL.Path[1:]); err == nil {
			w.WriteHeader(status)
		}
	}))
	t.Cleanup(s.Close)
	return s.Listener.Addr().(*net.TCPAddr).Port
}

// sendMixedTraffic causes more 4xx than 5xx responses of api, and opens one connection to db. It stops if the mesh is not ready.
func sendMixedTraffic(web *proxy) {
	client := http.Client{Timeout: proccluster.Timeout}
	for _, status := range []int{200, 200, 200, 200, 404, 404, 429, 500} {
		resp, err := client.Get(fmt.Sprintf("http://%s/%d", web.upstreams["api"], status))
		if err != nil {
			return
		}
		resp.Body.Close()
		if resp.StatusCode != status {
			return
		}
	}
	conn, err := web.dial("db")
	if err != nil {
		return
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(proccluster.Timeout))
	io.WriteString(conn, "x")
	conn.Read(make([]byte, 1))
}

func positive(n *float64) bool { return n != nil && *n > 0 }

func isMixedHTTP(t servicemetrics.Traffic) bool {
	return positive(t.ServerErrors) && *t.ClientErrors > *t.ServerErrors && *t.Requests > *t.ClientErrors+*t.ServerErrors && t.Connections == nil &&
		positive(t.LatencyP50) && *t.LatencyP50 > float64(applicationDelay.Milliseconds()/2) && *t.LatencyP99 >= *t.LatencyP50
}

func isHTTPEdge(e servicemetrics.Edge, name, datacenter, peer string) bool {
	return e.Name == name && e.Datacenter == datacenter && e.Peer == peer && isMixedHTTP(e.Traffic)
}

func isTCPEdge(e servicemetrics.Edge, name, datacenter, peer string) bool {
	return e.Name == name && e.Datacenter == datacenter && e.Peer == peer && positive(e.Connections) && e.Requests == nil
}
