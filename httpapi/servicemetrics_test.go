package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"lictor/httpapi/servicemetrics"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
)

// policyAuthorizer is the authorizer of a token with one policy.
type policyAuthorizer struct{ *acl.PolicySet }

func (policyAuthorizer) Accessor() string { return "accessor" }
func (policyAuthorizer) ID() string       { return "" }

func TestServiceMetrics(t *testing.T) {
	var requests atomic.Int64
	prometheus := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		user, _, _ := r.BasicAuth()
		received := fmt.Sprint(r.FormValue("query"), r.Header, r.Form)
		if user != "lictor" || r.Header.Get("X-Org") != "a" || !strings.HasPrefix(r.URL.Path, "/prefix/api/v1/query") || strings.Contains(received, "caller") {
			t.Errorf("%s: %s", r.URL, received)
		}
		if strings.Contains(received, `"broken"`) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, `{"status": "success", "data": {"result": [
			{"metric": {"term": "upstream connections", "source": "web", "upstream": "db"}, "value": [1, "2"]},
			{"metric": {"term": "upstream connections", "source": "web", "upstream": "db", "consul_upstream_peer": "east"}, "value": [1, "1"]},
			{"metric": {"term": "downstream connections", "source": "edge", "upstream": "web"}, "value": [1, "1"]}]}}`)
	}))
	defer prometheus.Close()
	policies := map[string]string{
		"caller-all":  `service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }`,
		"caller-team": `service "web" { policy = "read" } service "db" { policy = "read" }`,
	}
	metrics, err := telemetry.New(telemetry.Config{})
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	s := New(Config{Metrics: metrics, Log: log, Datacenter: "dc1", Resolve: func(_ context.Context, token string) (acl.Authorizer, error) {
		return policyAuthorizer{acl.NewPolicySet([]acl.PolicySource{{Rules: policies[token]}}, acl.Defaults{})}, nil
	}})
	get := func(token, name string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/v1/internal/ui/service-metrics/"+name+"?query=caller", nil)
		r.Header = http.Header{"X-Consul-Token": {token}, "Cookie": {"caller"}, "X-Org": {"caller"}}
		s.ServeHTTP(w, r)
		return w
	}
	if w := get("caller-all", "web"); w.Code != http.StatusNotFound {
		t.Errorf("without the key: %d %s", w.Code, w.Body)
	}
	s.ServiceMetrics = servicemetrics.New(t.Context(), servicemetrics.Config{
		BaseURL: strings.Replace(prometheus.URL, "//", "//lictor:password@", 1) + "/prefix/", Header: http.Header{"X-Org": {"a"}}, Datacenter: "dc1", Log: log,
	})
	for _, c := range []struct {
		token, name string
		status      int
		edges       string
		filtered    bool
		requests    int64 // so far
	}{
		{"caller-none", "web", 403, "", false, 0},
		{"caller-all", "", 400, "", false, 0},
		{"caller-all", strings.Repeat("x", maxMetricsName+1), 400, "", false, 0},
		{"caller-team", "web", 200, "db@ ", true, 2},
		{"caller-all", "web", 200, "db@ db@east edge@ ", false, 2},
		{"caller-team", "web", 200, "db@ ", true, 2},
		{"caller-none", "web", 403, "", false, 2},
		{"caller-all", "broken", 502, "", false, 3},
	} {
		w := get(c.token, c.name)
		var report servicemetrics.Report
		_ = json.Unmarshal(w.Body.Bytes(), &report) // an error response has no edges
		edges := ""
		for _, e := range append(report.Upstreams, report.Downstreams...) {
			edges += e.Name + "@" + e.Peer + " "
		}
		filtered := w.Header().Get("X-Consul-Results-Filtered-By-ACLs") != ""
		if w.Code != c.status || edges != c.edges || filtered != c.filtered || requests.Load() != c.requests {
			t.Errorf("%+v: status %d, filtered %v, %d requests: %s", c, w.Code, filtered, requests.Load(), w.Body)
		}
	}
}

// remoteACLs is a datacenter in which no token has a policy, or in which ACLs are disabled.
type remoteACLs struct{ enabled bool }

func (d remoteACLs) Call(_ context.Context, _ rpc.Header, _ string, _, reply any) error {
	if !d.enabled {
		return rpc.Errorf("acl_disabled", "ACL support disabled")
	}
	*reply.(**aclstore.Resolution) = &aclstore.Resolution{}
	return nil
}

// A policy can be limited to some datacenters, so local permissions say nothing about another one.
func TestServiceMetricsOfAnotherDatacenter(t *testing.T) {
	prometheus := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if query := r.FormValue("query"); !strings.Contains(query, `"dc2"`) || strings.Contains(query, "dc1") {
			t.Errorf("query: %s", query)
		}
		fmt.Fprint(w, `{"status": "success"}`)
	}))
	defer prometheus.Close()
	metrics, err := telemetry.New(telemetry.Config{})
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	for acls, want := range map[bool]int{false: http.StatusOK, true: http.StatusForbidden} {
		s := New(Config{
			Metrics: metrics, Log: log, Datacenter: "dc1", ACLs: acls, Caller: remoteACLs{acls},
			ServiceMetrics: servicemetrics.New(t.Context(), servicemetrics.Config{BaseURL: prometheus.URL, Datacenter: "dc1", Log: log}),
			Resolve: func(context.Context, string) (acl.Authorizer, error) {
				return policyAuthorizer{acl.NewPolicySet(nil, acl.Defaults{AllowAll: true})}, nil
			},
		})
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/v1/internal/ui/service-metrics/web?dc=dc2", nil))
		if w.Code != want {
			t.Errorf("ACLs %v: %d %s", acls, w.Code, w.Body)
		}
	}
}
