package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"lictor/internal/test/kit/fakevault"
	"lictor/internal/test/kit/tier"
)

// readDist decodes a file in dist.
func readDist(t *testing.T, name string, unmarshal func([]byte, any) error, into any) {
	t.Helper()
	data, err := os.ReadFile("../../dist/" + name)
	if err == nil {
		err = unmarshal(data, into)
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

// monitoredMetrics returns the metrics that the alert rules and the dashboard query.
func monitoredMetrics(t *testing.T) map[string]bool {
	type query struct{ Expr string }
	var files struct {
		Groups []struct{ Rules []query }
		Panels []struct{ Targets []query }
	}
	readDist(t, "monitoring/alerts.yaml", yaml.Unmarshal, &files)
	readDist(t, "monitoring/dashboard.json", json.Unmarshal, &files)
	if len(files.Groups) == 0 || len(files.Panels) == 0 {
		t.Fatal("found no rules or no panels")
	}
	var queries []query
	for _, g := range files.Groups {
		queries = append(queries, g.Rules...)
	}
	for _, p := range files.Panels {
		queries = append(queries, p.Targets...)
	}
	// Every word that is not a label, string, range, function or operator is a metric.
	syntax := regexp.MustCompile(`\{.*?\}|".*?"|\[.*?\]|\b(\w+ by|\w+ without|on) \(.*?\)|\w+\(|\b(and|or|unless|offset \w+)\b`)
	word := regexp.MustCompile(`[a-zA-Z_]\w*`)
	names := map[string]bool{}
	for _, q := range queries {
		found := word.FindAllString(syntax.ReplaceAllString(q.Expr, " "), -1)
		if len(found) == 0 {
			t.Fatalf("no metric in %q", q.Expr)
		}
		for _, name := range found {
			names[name] = true
		}
	}
	delete(names, "up")                                  // Prometheus generates it.
	delete(names, "ALERTS")                              // The same.
	delete(names, "consul_xds_server_proxyDisconnected") // It needs an Envoy that has gone away; the tests of package xds cover it.
	delete(names, "consul_peering_healthy")              // It needs an established peering.
	delete(names, "consul_agent_problems")               // It needs a persistent problem; the tests of package agent cover it.
	otherPrograms := regexp.MustCompile(`^(consul_mesh_proxy|envoy|lictor_k8s_sync)_`)
	maps.DeleteFunc(names, func(name string, _ bool) bool { return otherPrograms.MatchString(name) })
	return names
}

// startMonitoredCluster runs the compose file's servers, with backups, and a secondary datacenter that uses Vault and whose backups fail.
func startMonitoredCluster(t *testing.T) []*testImage {
	var compose struct {
		Services map[string]struct{ Environment map[string]string }
	}
	readDist(t, "compose.yaml", yaml.Unmarshal, &compose)
	var agents []*testImage
	for name, service := range compose.Services {
		local := os.Expand(service.Environment["CONSUL_LOCAL_CONFIG"], func(string) string { return strings.Repeat("A", 43) + "=" })
		im := newTestImage(t, "CONSUL_BIND_INTERFACE=lo", "CONSUL_LOCAL_CONFIG="+local)
		agents = append(agents, im)
		im.write("consul/config/test.hcl", `primary_datacenter = "dc1" acl { tokens { initial_management = "secret" agent = "secret" } }
			snapshot_agent { local_storage { path = "`+im.path("data")+`" } }`)
		im.start(entrypointName, "agent", "-node="+name, fmt.Sprintf("-retry-join=127.0.0.1:%d", agents[0].lan))
	}
	agents[0].await("PUT", "/v1/kv/app/a?token=secret", "1", "200 true")
	agents[0].await("PUT", "/v1/kv/app/a", "2", "403 ")
	agents[0].await("PUT", "/v1/operator/quota/app?token=secret", `{"KeyPrefix": "app/", "MaxKeys": 10}`, "200 true")

	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	t.Cleanup(s3.Close)
	vault := httptest.NewServer(fakevault.New(t))
	t.Cleanup(vault.Close)
	im := newTestImage(t, agents[0].env...)
	im.expect(0, "", "lictor", "tls", "ca", "create")
	im.expect(0, "", "lictor", "tls", "cert", "create", "-server", "-dc=dc2")
	im.write("consul/config/test.hcl", `datacenter = "dc2" primary_datacenter = "dc1" bootstrap_expect = 1
		acl { enable_token_replication = true tokens { replication = "secret" agent = "secret" } }
		tls { defaults { cert_file = "dc2-server-consul-0.pem" key_file = "dc2-server-consul-0-key.pem" } }
		kv_replication { datacenter = "dc1" token = "secret" write_token = "secret" prefix { source = "app/" } }
		connect { ca_provider = "vault" ca_config { address = "`+vault.URL+`" intermediate_pki_path = "dc2"
			auth_method { type = "approle" params { role_id = "`+fakevault.RoleID+`" secret_id = "`+fakevault.SecretID+`" } } } }
		watches = [{ type = "key" key = "app/a" args = ["true"] singleton = true }]
		snapshot_agent { aws_storage { access_key_id = "id" secret_access_key = "key" s3_region = "test" s3_bucket = "test"
			s3_force_path_style = true s3_endpoint = "`+s3.URL+`" } }`)
	im.start(entrypointName, "agent", "-node=secondary", fmt.Sprintf("-retry-join-wan=127.0.0.1:%d", agents[0].wan))
	return append(agents, im)
}

func TestMonitoredMetricsExist(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	missing := monitoredMetrics(t)
	agents := startMonitoredCluster(t)
	host := newEnrolledHost(t, "server")
	enrolled := host.create("").Handler()
	name := regexp.MustCompile(`(?m)^\w+`)
	for deadline := time.Now().Add(time.Minute); len(missing) > 0; time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("no agent reports %v", slices.Sorted(maps.Keys(missing)))
		}
		const path = "/v1/agent/metrics?format=prometheus&token="
		w := httptest.NewRecorder()
		enrolled.ServeHTTP(w, httptest.NewRequest("GET", path+host.token, nil))
		for _, im := range agents {
			w.Body.WriteString(im.request("GET", path+"secret", ""))
		}
		for _, metric := range name.FindAllString(w.Body.String(), -1) {
			delete(missing, metric)
		}
	}
}
