package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"lictor/catalog"
	"lictor/catalog/preparedquery"
	"lictor/httpapi"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
)

// denyAll is an authorizer that denies everything and counts its checks.
type denyAll struct {
	id     string
	checks atomic.Int64
}

func (s *denyAll) Allow(acl.Resource, string, acl.Access) bool { s.checks.Add(1); return false }
func (s *denyAll) ID() string                                  { return s.id }
func (s *denyAll) Accessor() string                            { return s.id }

// fakeResolver allows everything for the empty token and the management token, and resolves any other to its own denyAll.
// The agent also calls it after a response, to report a hidden read.
type fakeResolver struct {
	mu          sync.Mutex
	authorizers map[string]*denyAll
}

func (p *fakeResolver) resolve(_ context.Context, token string) (acl.Authorizer, error) {
	if token == "" || token == management {
		return acl.AllowAll(), nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.authorizers[token], nil
}

func (p *fakeResolver) next() *denyAll {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &denyAll{id: fmt.Sprintf("denied-%d", len(p.authorizers))}
	p.authorizers[s.id] = s
	return s
}

// startWithFakeResolver starts the agent "secret-node", which resolves tokens with the returned resolver.
func startWithFakeResolver(t *testing.T) (*testAgent, *fakeResolver) {
	t.Helper()
	prometheus := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(prometheus.Close)
	p := &fakeResolver{authorizers: map[string]*denyAll{}}
	s, err := newTestAgent(t, serverHCL(t, t.TempDir()), `acl { enabled = true default_policy = "deny" tokens { initial_management = "00000000-aaaa-4aaa-8aaa-000000000001" } }
		enable_debug = true node_name = "secret-node" node_meta { m = "secret" }
		consul { coordinate { update_period = "10ms" } }`,
		`ui_config { service_metrics = true metrics_proxy { base_url = "`+prometheus.URL+`" } }`)
	if err != nil {
		t.Fatal(err)
	}
	s.fakeResolve = p.resolve
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop() })
	s.eventually("the node is registered", func() bool { return strings.Contains(s.get("/v1/catalog/nodes"), "secret-node") })
	return s, p
}

// startWithSecrets starts an agent whose data all contains "secret". It also returns the token resolver and a session ID.
func startWithSecrets(t *testing.T) (*testAgent, *fakeResolver, string) {
	t.Helper()
	s, p := startWithFakeResolver(t)
	s.put("/v1/kv/secret/key", "secret value")
	s.put("/v1/agent/service/register", `{"ID": "secret-id", "Name": "secret-service", "Address": "10.6.6.6", "Port": 1, "Connect": {"Native": true}, "Check": {"CheckID": "secret-check", "TTL": "1h", "Status": "passing"}}`)
	s.eventually("the service is registered", func() bool {
		return strings.Contains(s.get("/v1/health/service/secret-service"), "secret-check")
	})
	s.put("/v1/config", `{"Kind": "service-defaults", "Name": "secret-service"}`)
	s.put("/v1/connect/intentions/exact?source=secret-caller&destination=secret-service", `{"Action": "allow"}`)
	s.put("/v1/coordinate/update", `{"Node": "secret-node", "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": 1.5, "Height": 0.1, "Adjustment": 0}}`)
	s.eventually("the coordinate is stored", func() bool { return strings.Contains(s.get("/v1/coordinate/nodes"), "secret-node") })
	s.put("/v1/event/fire/secret-event", "")
	s.eventually("the event is listed", func() bool { return strings.Contains(s.get("/v1/event/list"), "secret-event") })
	s.call("POST", "/v1/query", `{"Name": "secret-query", "Service": {"Service": "secret-service"}}`)
	status, text := s.call("PUT", "/v1/session/create", `{"Name": "secret-session"}`)
	if status != http.StatusOK {
		t.Fatalf("%d %s", status, text)
	}
	return s, p, s.fields(text)["ID"].(string)
}

// unknownID is a valid UUID that identifies nothing.
const unknownID = "12345678-0000-4000-8000-000000000000"

// secretQuery returns the ID of the prepared query.
func (s *testAgent) secretQuery() string {
	id, _, _ := strings.Cut(strings.TrimPrefix(s.get("/v1/query"), `[{"ID":"`), `"`)
	return id
}

// validRequests returns requests that are valid apart from the token, by method and path. Other endpoints are requested without a
// body, with "secret" appended if the path ends in a slash.
func validRequests(session, query string) map[string]struct{ path, body string } {
	return map[string]struct{ path, body string }{
		"POST /v1/discovery-chain/":                   {"secret-service", `{}`},
		"PUT /v1/internal/service-virtual-ip":         {"", `{"Service": "secret-service", "ManualVIPs": ["10.6.6.7"]}`},
		"GET /v1/internal/ui/node/":                   {"secret-node", ""},
		"GET /v1/internal/ui/service/":                {"secret-service?list=instances", ""},
		"GET /v1/internal/ui/service-topology/":       {"secret-service?kind=", ""},
		"POST /v1/query":                              {"", `{"Name": "secret-query", "Service": {"Service": "secret-service"}}`},
		"GET /v1/query/":                              {query, ""},
		"PUT /v1/query/":                              {query, `{"Name": "secret-query", "Service": {"Service": "secret-service"}}`},
		"DELETE /v1/query/":                           {query, ""},
		"PUT /v1/acl/policy":                          {"", `{"Name": "mine"}`},
		"PUT /v1/acl/policy/":                         {unknownID, `{"Name": "mine"}`},
		"GET /v1/acl/policy/":                         {unknownID, ""},
		"DELETE /v1/acl/policy/":                      {unknownID, ""},
		"PUT /v1/acl/role":                            {"", `{"Name": "mine"}`},
		"PUT /v1/acl/role/":                           {unknownID, `{"Name": "mine"}`},
		"GET /v1/acl/role/":                           {unknownID, ""},
		"DELETE /v1/acl/role/":                        {unknownID, ""},
		"PUT /v1/acl/token":                           {"", `{}`},
		"PUT /v1/acl/token/":                          {unknownID, `{}`},
		"GET /v1/acl/token/":                          {unknownID, ""},
		"DELETE /v1/acl/token/":                       {unknownID, ""},
		"POST /v1/acl/templated-policy/preview/":      {"builtin/service", `{"Name": "secret"}`},
		"PUT /v1/acl/auth-method":                     {"", `{"Name": "mine", "Type": "jwt"}`},
		"PUT /v1/acl/auth-method/":                    {"mine", `{"Type": "jwt"}`},
		"PUT /v1/acl/binding-rule":                    {"", `{"AuthMethod": "mine"}`},
		"PUT /v1/acl/binding-rule/":                   {unknownID, `{"AuthMethod": "mine"}`},
		"GET /v1/acl/binding-rule/":                   {unknownID, ""},
		"DELETE /v1/acl/binding-rule/":                {unknownID, ""},
		"POST /v1/acl/explain":                        {"", `{"Resource": "key", "Access": "read"}`},
		"POST /v1/acl/login":                          {"", `{"AuthMethod": "none"}`},
		"POST /v1/acl/oidc/auth-url":                  {"", `{"AuthMethod": "none"}`},
		"POST /v1/acl/oidc/callback":                  {"", `{"AuthMethod": "none"}`},
		"PUT /v1/agent/token/":                        {"default", `{"Token": "mine"}`},
		"POST /v1/internal/acl/authorize":             {"", `[{"Resource": "key", "Segment": "mine", "Access": "read"}]`},
		"PUT /v1/catalog/register":                    {"", `{"Node": "secret-node", "Address": "10.0.0.1"}`},
		"GET /v1/kv-search/":                          {"?q=secret", ""},
		"PUT /v1/catalog/maintenance/":                {"secret-node?service=secret-id&enable=true", ""},
		"PUT /v1/catalog/deregister":                  {"", `{"Node": "secret-node"}`},
		"PUT /v1/config":                              {"", `{"Kind": "service-defaults", "Name": "secret-service", "Protocol": "http"}`},
		"GET /v1/config/":                             {"service-defaults/secret-service", ""},
		"DELETE /v1/config/":                          {"service-defaults/secret-service", ""},
		"POST /v1/connect/intentions":                 {"", `{"SourceName": "x", "DestinationName": "secret-service", "Action": "allow"}`},
		"GET /v1/connect/intentions/":                 {unknownID, ""},
		"PUT /v1/connect/intentions/":                 {unknownID, `{"SourceName": "x", "DestinationName": "secret-service", "Action": "allow"}`},
		"DELETE /v1/connect/intentions/":              {unknownID, ""},
		"GET /v1/connect/intentions/check":            {"?source=x&destination=secret-service", ""},
		"GET /v1/connect/intentions/exact":            {"?source=secret-caller&destination=secret-service", ""},
		"PUT /v1/connect/intentions/exact":            {"?source=x&destination=secret-service", `{"Action": "deny"}`},
		"DELETE /v1/connect/intentions/exact":         {"?source=secret-caller&destination=secret-service", ""},
		"GET /v1/connect/intentions/match":            {"?by=destination&name=secret-service", ""},
		"PUT /v1/connect/ca/configuration":            {"", `{"Provider": "consul"}`},
		"POST /v1/operator/ca/trial":                  {"", `{}`},
		"POST /v1/agent/connect/authorize":            {"", `{"Target": "secret-service", "ClientCertURI": "spiffe://x.consul/ns/default/dc/dc1/svc/x"}`},
		"GET /v1/agent/connect/ca/leaf/":              {"secret-service", ""},
		"PUT /v1/coordinate/update":                   {"", `{"Node": "secret-node", "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": 1.5}}`},
		"GET /v1/health/state/":                       {"any", ""},
		"GET /v1/catalog/node/":                       {"secret-node", ""},
		"GET /v1/catalog/node-services/":              {"secret-node", ""},
		"GET /v1/health/node/":                        {"secret-node", ""},
		"GET /v1/coordinate/node/":                    {"secret-node", ""},
		"GET /v1/session/node/":                       {"secret-node", ""},
		"GET /v1/catalog/service/":                    {"secret-service", ""},
		"GET /v1/catalog/connect/":                    {"secret-service", ""},
		"GET /v1/health/checks/":                      {"secret-service", ""},
		"GET /v1/health/connect/":                     {"secret-service", ""},
		"GET /v1/health/ingress/":                     {"secret-service", ""},
		"GET /v1/health/service/":                     {"secret-service", ""},
		"GET /v1/kv/":                                 {"secret/key", ""},
		"POST /v1/peering/token":                      {"", `{"PeerName": "far"}`},
		"POST /v1/peering/establish":                  {"", `{"PeerName": "far", "PeeringToken": "e30="}`},
		"GET /v1/internal/ui/exported-services":       {"?peer=far", ""},
		"GET /v1/watch":                               {"?key=secret/key&nodes", ""},
		"GET /v1/kv-history/plan/":                    {"secret/?to=1", ""},
		"PUT /v1/kv-history/apply":                    {"", `{"Changes": [{"Key": "secret/key", "Action": "delete"}]}`},
		"PUT /v1/kv-history/rollback/":                {"secret/key?revision=1&cas=0", ""},
		"PUT /v1/kv/":                                 {"secret/key", "changed"},
		"DELETE /v1/kv/":                              {"secret/key", ""},
		"PUT /v1/session/create":                      {"", `{"Name": "mine"}`},
		"PUT /v1/session/destroy/":                    {session, ""},
		"PUT /v1/session/renew/":                      {session, ""},
		"GET /v1/session/info/":                       {session, ""},
		"PUT /v1/txn":                                 {"", `[{"KV": {"Verb": "set", "Key": "secret/key", "Value": ""}}]`},
		"PUT /v1/agent/join/":                         {"127.0.0.1", ""},
		"PUT /v1/agent/force-leave/":                  {"secret-node", ""},
		"GET /v1/agent/service/":                      {"secret-id", ""},
		"PUT /v1/agent/service/register":              {"", `{"Name": "secret-service"}`},
		"PUT /v1/agent/service/deregister/":           {"secret-id", ""},
		"PUT /v1/agent/service/maintenance/":          {"secret-id?enable=true", ""},
		"PUT /v1/agent/maintenance":                   {"?enable=true", ""},
		"PUT /v1/agent/check/register":                {"", `{"Name": "mine", "TTL": "1h"}`},
		"PUT /v1/agent/check/deregister/":             {"secret-check", ""},
		"PUT /v1/agent/check/pass/":                   {"secret-check", ""},
		"PUT /v1/agent/check/warn/":                   {"secret-check", ""},
		"PUT /v1/agent/check/fail/":                   {"secret-check", ""},
		"PUT /v1/agent/check/update/":                 {"secret-check", `{"Status": "critical"}`},
		"GET /v1/agent/health/service/id/":            {"secret-id", ""},
		"GET /v1/agent/health/service/name/":          {"secret-service", ""},
		"GET /v1/catalog/gateway-services/":           {"secret-service", ""},
		"GET /v1/operator/autopilot/health":           {"", ""},
		"GET /v1/operator/upgrade":                    {"", ""},
		"POST /v1/operator/upgrade/finalize":          {"", ""},
		"POST /v1/operator/gateway-federation/enable": {"", ""},
		"GET /v1/operator/autopilot/state":            {"", ""},
		"DELETE /v1/operator/raft/peer":               {"?id=x", ""},
		"POST /v1/operator/accept-source":             {"?source=dc2", ""},
		"POST /v1/operator/keyring":                   {"", `{"Key": "MDEyMzQ1Njc4OWFiY2RlZg=="}`},
		"PUT /v1/operator/quota/":                     {"q", `{"MaxKeys": 1000000}`},
		"DELETE /v1/operator/quota/":                  {"q", ""},
		"PUT /v1/operator/cluster/token":              {"", "{}"},
		"PUT /v1/operator/cluster/rotate-ca":          {"", "{}"},
		"PUT /v1/operator/cluster/datacenter/retire":  {"", "{}"},
		"PUT /v1/operator/cluster/datacenter/promote": {"", "{}"},
		"PUT /v1/operator/cluster/datacenter/join":    {"", "{}"},
		"PUT /v1/operator/cluster/adopt":              {"", "{}"},
		"PUT /v1/operator/keyring":                    {"", `{"Key": "MDEyMzQ1Njc4OWFiY2RlZg=="}`},
		"DELETE /v1/operator/keyring":                 {"", `{"Key": "MDEyMzQ1Njc4OWFiY2RlZg=="}`},
		"GET /v1/agent/metrics/stream":                {"", ""},
		"PUT /v1/operator/autopilot/configuration":    {"", "{}"},
	}
}

// publicPaths lists the endpoints that need no permission, with the reason.
var publicPaths = map[string]string{
	"GET /v1/internal/ui/oidc-auth-methods": "the login form needs the names",

	"GET /v1/status/leader":           "the leader is public, as in Consul",
	"GET /v1/agent/ready":             "readiness probes have no token",
	"GET /v1/status/peers":            "the peer list is public, as in Consul",
	"GET /v1/catalog/datacenters":     "datacenter names are public",
	"GET /v1/coordinate/datacenters":  "datacenter names are public",
	"GET /v1/acl/replication":         "replication status is public",
	"POST /v1/internal/acl/authorize": "concerns only the caller's token",
	"POST /v1/acl/login":              "the login credential authorizes it",
	"POST /v1/acl/oidc/auth-url":      "starts a login",
	"POST /v1/acl/oidc/callback":      "the login credential authorizes it",
	"POST /v1/acl/logout":             "concerns only the caller's token",
	"PUT /v1/acl/bootstrap":           "succeeds only once",
	"GET /v1/acl/token/self":          "concerns only the caller's token",
	"GET /v1/connect/ca/roots":        "root certificates are public",
	"GET /v1/operator/cluster/ca":     "root certificates are public",
	"GET /v1/agent/connect/ca/roots":  "root certificates are public",
	"GET /v1/agent/version":           "the version is public, as Consul documents",

	"GET /v1/internal/ui/metrics-proxy/": "it only returns an error",
}

var secrets = regexp.MustCompile(`secret|10\.6\.6\.6`)

// Every endpoint checks the token's permissions, and denies the request or filters the response. New endpoints are included
// automatically: one that fails either has no ACL check or needs a row in validRequests.
func TestEveryPathChecksACLs(t *testing.T) {
	s, p, session := startWithSecrets(t)
	good := validRequests(session, s.secretQuery())
	before := s.server.Raft.Stats()["last_log_index"]
	for _, e := range httpapi.Endpoints() {
		for _, method := range e.Methods {
			name := method + " " + e.Path
			request := good[name]
			if _, known := good[name]; !known && strings.HasSuffix(e.Path, "/") {
				request.path = "secret"
			}
			for _, param := range []string{"", "recurse", "keys", "raw", "history", "revision=1", "stale", "cached", `filter=Node=="secret-node"`} {
				if param != "" && (method != "GET" || param != "stale" && param != "cached" && param[0] != 'f' && e.Path != "/v1/kv/") {
					continue
				}
				path := e.Path + request.path
				switch {
				case param != "" && strings.Contains(path, "?"):
					path += "&" + param
				case param != "":
					path += "?" + param
				}
				az := p.next()
				status, text := s.callAs(az.id, method, path, request.body)
				checkPathResult(t, name, pathResult{path: path, status: status, text: text, checked: az.checks.Load() > 0})
			}
		}
	}
	for _, path := range []string{"/debug/pprof/", "/debug/pprof/heap", "/debug/pprof/cmdline", "/debug/pprof/symbol", "/debug/pprof/profile", "/debug/pprof/trace"} {
		if status, text := s.callAs(p.next().id, "GET", path, ""); status != http.StatusForbidden {
			t.Errorf("GET %s without permission: %d %s", path, status, text)
		}
	}
	if after := s.server.Raft.Stats()["last_log_index"]; before != after {
		t.Errorf("requests without permission caused writes: last log index went from %s to %s", before, after)
	}
}

// pathResult is an endpoint's response to a token without permissions.
type pathResult struct {
	path    string
	status  int
	text    string
	checked bool
}

func checkPathResult(t *testing.T, name string, v pathResult) {
	t.Helper()
	switch {
	case publicPaths[name] != "" && strings.Contains(v.text, "lacks permission"):
		t.Errorf("%s is public, but returned %s", name, v.text)
	case publicPaths[name] != "", v.status == http.StatusNotImplemented, v.status == http.StatusUnauthorized && v.text == "ACL support disabled":
		return
	case strings.HasPrefix(v.text, "Failed to create boolean expression evaluator"): // no data has been read yet
	case !v.checked:
		t.Errorf("%s: no ACL check; response is %d %.200s", name, v.status, v.text)
	case v.status == http.StatusForbidden:
		if !strings.Contains(v.text, "Permission denied") {
			t.Errorf("%s: %s", name, v.text)
		}
	case name == "PUT /v1/txn":
		if v.status != http.StatusConflict || !strings.Contains(v.text, "Permission denied") {
			t.Errorf("%s without permission: %d %s", name, v.status, v.text)
		}
	case !strings.HasPrefix(name, "GET "):
		t.Errorf("%s without permission: %d %.200s", name, v.status, v.text)
	case secrets.MatchString(v.text):
		t.Errorf("%s (%s) leaks %.300s", name, v.path, v.text)
	case v.status != http.StatusOK && v.status != http.StatusNotFound:
		t.Errorf("%s (%s) without permission: %d %.200s; its row in validRequests may be missing", name, v.path, v.status, v.text)
	}
}

// callAs is like call but sends a token.
func (s *testAgent) callAs(token, method, path, body string) (int, string) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(timeoutCtx(s.t), method, s.url(path), strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("X-Consul-Token", token)
	return s.do(request)
}

// foreignServiceCSR returns a well-formed request for secret-service in another trust domain.
func foreignServiceCSR() ca.CSRRequest {
	csr, _, err := ca.NewLeafRequest(ca.ServiceID("other.consul", "dc1", "secret-service").String())
	if err != nil {
		panic(err)
	}
	return ca.CSRRequest{CSR: csr}
}

// addMaintenanceRequest stores a request that no agent adopts.
func addMaintenanceRequest(t *testing.T, s *testAgent) *catalog.MaintenanceRequest {
	t.Helper()
	if _, err := s.server.Raft.Apply(t.Context(), &catalog.SetMaintenance{Node: "secret-left", AgentID: unknownID, Enable: true}); err != nil {
		t.Fatal(err)
	}
	return catalog.MaintenanceRequestsOf(s.server.Raft.DB().Read().Unwatched(), "secret-left")[0]
}

// Every RPC method and query has a row in requirements, and checks permissions in its service, not only in the HTTP API.
// The prefix of the name makes `make test` run this.
func TestSmokeEveryMethodChecksACLs(t *testing.T) {
	s, p := startWithFakeResolver(t)
	all := (&aclAgent{testAgent: s}).requirements(t)
	_, queries := protocol()
	before := s.server.Raft.Stats()["last_log_index"]
	for _, name := range slices.Concat(s.server.Registry.Names(), slices.Collect(maps.Keys(queries))) {
		w, ok := all[name]
		if !ok {
			t.Errorf("%s has no permission test: add a row to requirements in rpcacl_test.go", name)
			continue
		}
		if w.open != "" && !w.checked {
			continue
		}
		az := p.next()
		reply, err := w.direct(s, az)
		text, _ := json.Marshal(filteredPart(reply))
		switch {
		case az.checks.Load() == 0:
			t.Errorf("%s has no ACL check and returned %s, %v", name, text, err)
		case err != nil && rpc.CodeOf(err) != rpc.PermissionDenied:
			t.Errorf("%s: unexpected error %v", name, err)
		case err == nil && secrets.Match(text) && !strings.Contains(string(text), "Permission denied"):
			t.Errorf("%s leaks %s", name, text)
		}
	}
	if after := s.server.Raft.Stats()["last_log_index"]; before != after {
		t.Errorf("requests without permission caused writes: last log index went from %s to %s", before, after)
	}
}

// filteredPart returns a reply without the service name of a prepared query, which is not filtered, as in Consul.
func filteredPart(reply any) any {
	switch r := reply.(type) {
	case *preparedquery.Response:
		return r.Nodes
	case catalog.Listing[*preparedquery.Row]:
		return r.Rows[1:] // the header has the service name
	}
	return reply
}
