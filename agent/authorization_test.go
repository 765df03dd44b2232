package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lictor/agent/server"
	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/catalog/coordinate"
	"lictor/catalog/preparedquery"
	"lictor/catalog/summary"
	"lictor/catalog/timeline"
	"lictor/gossip"
	"lictor/gossip/userevent"
	"lictor/health/external"
	"lictor/httpapi"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/enrollment"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/mesh/serviceconfig"
	"lictor/internal/mesh/topology"
	"lictor/internal/peering"
	"lictor/internal/peering/peermesh"
	"lictor/internal/quota"
	"lictor/internal/quota/manager"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/top"
	"lictor/internal/txn"
	"lictor/internal/view"
	"lictor/kv"
	"lictor/kv/history"
	"lictor/kv/replication"
	"lictor/kv/revision"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
	"lictor/raftstore/verify"
)

// denyAll is an authorizer that denies everything and counts its checks.
type denyAll struct {
	id     string
	checks atomic.Int64
}

func (s *denyAll) Allow(acl.Resource, string, acl.Access) bool { s.checks.Add(1); return false }
func (s *denyAll) ID() string                                  { return s.id }
func (s *denyAll) Accessor() string                            { return s.id }

// fakeResolver allows everything for the empty token and resolves any other to its own denyAll.
type fakeResolver struct{ authorizers map[string]*denyAll }

func (p *fakeResolver) resolve(_ context.Context, token string) (acl.Authorizer, error) {
	if token == "" {
		return acl.AllowAll(), nil
	}
	return p.authorizers[token], nil
}

func (p *fakeResolver) next() *denyAll {
	s := &denyAll{id: fmt.Sprintf("denied-%d", len(p.authorizers))}
	p.authorizers[s.id] = s
	return s
}

// startWithSecrets starts an agent whose data all contains "secret". It also returns the token resolver and a session ID.
func startWithSecrets(t *testing.T) (*testAgent, *fakeResolver, string) {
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
	s.acls.resolve = p.resolve
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop() })
	s.eventually("the node is registered", func() bool { return strings.Contains(s.get("/v1/catalog/nodes"), "secret-node") })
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

// An rpcCase runs one RPC method or query with the given authorizer.
type rpcCase func(t *testing.T, s *testAgent, az *denyAll) (reply any, err error)

func method[A, R any](m rpc.Method[A, R], args A) (string, rpcCase) {
	return m.Name, func(t *testing.T, s *testAgent, az *denyAll) (any, error) {
		var reply R
		err := s.server.Registry.Dispatch(timeoutCtx(t), az, m.Name, &args, &reply)
		return reply, err
	}
}

func query[A comparable, R any](q rpc.Query[A, R], args A) (string, rpcCase) {
	return q.Name, func(t *testing.T, s *testAgent, az *denyAll) (any, error) {
		resp, err := view.Read(timeoutCtx(t), s.views, q, &view.Options{Header: rpc.Header{Token: az.id}}, args)
		if err != nil {
			return nil, err
		}
		return resp.Value(), nil
	}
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

// publicMethods need no permission.
var publicMethods = []string{"Topology.PeeredServices", "Status.Leader", "Status.Peers", "Coordinate.Datacenters", "Catalog.Datacenters", "ConnectCA.Roots", "Servers.Invite", "Operator.LogStats", "Raft.Probe", "Raft.ReadIndex",
	"Status.Origin",
	"FederationState.Push",                               // a signature authorizes it
	"FederationState.Gateways", "FederationState.Routes", // they filter rows, and have none without gateway federation
	"Quota.Local", "ClusterRegistration.Report", "Operator.ServerSettings",
	"Enrollment.Enroll", "Enrollment.Sync", "Enrollment.Roots",
	"Raft.Digest", "Raft.PublishVerifyReport", "ServerChecks.Renew", "ServerChecks.Report", // only servers can call them
	"Gossip.PingServers",                                       // only servers can call it
	"AutoConfig.InitialConfiguration", "AutoConfig.AgentToken", // the intro token authorizes them
	"ACL.Bootstrap", "ACL.Login", "ACL.OIDCMethodList", "ACL.OIDCAuthURL", "ACL.OIDCCallback", "ACL.Logout", "ACL.TokenSelf", "ACL.TokenLinks", "ACL.Resolve", "ACL.ResolveGlobal", "ACL.ReplicationStatus"} // bootstrap, login, or only the caller's own token

// Every RPC method and query checks permissions in its service, not only in the HTTP API. A new one that fails either has no ACL
// check or needs a row below.
func TestEveryMethodChecksACLs(t *testing.T) {
	s, p, id := startWithSecrets(t)
	cases := map[string]rpcCase{}
	add := func(name string, do rpcCase) { cases[name] = do }
	add(method(aclstore.BootstrapMethod, aclstore.Bootstrap{}))
	add(method(aclstore.SetPolicyMethod, aclstore.PolicyChange{Policy: aclstore.Policy{Name: "mine"}}))
	add(method(aclstore.DeletePolicyMethod, aclstore.ByID{ID: unknownID}))
	add(method(aclstore.SetRoleMethod, aclstore.RoleChange{Role: aclstore.Role{Name: "mine"}}))
	add(method(aclstore.DeleteRoleMethod, aclstore.ByID{ID: unknownID}))
	add(method(aclstore.SetTokenMethod, aclstore.TokenChange{Create: true}))
	add(method(aclstore.CloneTokenMethod, aclstore.Clone{AccessorID: aclstore.AnonymousID}))
	add(method(aclstore.DeleteTokenMethod, aclstore.ByID{ID: unknownID}))
	add(method(aclstore.SetAuthMethodMethod, aclstore.AuthMethodChange{Method: aclstore.AuthMethod{Name: "mine"}}))
	add(method(aclstore.DeleteAuthMethodMethod, aclstore.ByName{Name: "mine"}))
	add(method(aclstore.SetBindingRuleMethod, aclstore.BindingRuleChange{}))
	add(method(aclstore.DeleteBindingRuleMethod, aclstore.ByID{ID: unknownID}))
	add(method(aclstore.LoginMethod, aclstore.Login{}))
	add(method(aclstore.StartOIDCMethod, aclstore.OIDCStart{}))
	add(method(aclstore.ListOIDCMethod, struct{}{}))
	add(method(aclstore.FinishOIDCMethod, aclstore.OIDCCallback{}))
	add(method(aclstore.LogoutMethod, struct{}{}))
	add(method(aclstore.ExplainMethod, aclstore.ExplainRequest{Resource: "key", Access: "read"}))
	add(query(aclstore.SelfQuery, aclstore.Self{}))
	add(method(aclstore.ResolveMethod, struct{}{}))
	add(method(aclstore.ResolveGlobalMethod, aclstore.ResolveGlobalRequest{Datacenter: "dc2"}))
	add(method(aclstore.ReplicationMethod, struct{}{}))
	add(method(replicator.ListMethod, replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: "acl-tokens"}, {Kind: "config-entries"}}}))
	add(method(replicator.FetchMethod, replicator.FetchRequest{Kind: "acl-tokens", Keys: []string{aclstore.AnonymousID}}))
	add(query(aclstore.TokenQuery, aclstore.OneToken{AccessorID: aclstore.AnonymousID}))
	add(query(aclstore.TokensQuery, aclstore.ListTokens{}))
	add(query(aclstore.PolicyQuery, aclstore.Named{ID: unknownID}))
	add(query(aclstore.PoliciesQuery, aclstore.ListPolicies{}))
	add(query(aclstore.RoleQuery, aclstore.Named{ID: unknownID}))
	add(query(aclstore.RolesQuery, aclstore.ListRoles{}))
	add(query(aclstore.AuthMethodQuery, aclstore.Named{Name: "x"}))
	add(query(aclstore.AuthMethodsQuery, aclstore.ListAuthMethods{}))
	add(query(aclstore.BindingRuleQuery, aclstore.Named{ID: unknownID}))
	add(query(aclstore.BindingRulesQuery, aclstore.ListBindingRules{}))
	add(method(ca.SettingsMethod, struct{}{}))
	add(method(ca.RootStatusMethod, struct{}{}))
	add(method(ca.RemoveRootMethod, ca.RemoveRootRequest{ID: "none"}))
	add(method(ca.SetSettingsMethod, ca.Change{Provider: "consul"}))
	add(method(ca.SignIntermediateMethod, ca.CSRRequest{}))
	add(method(ca.SignMethod, ca.SignRequest{Node: "secret-node"}))
	add(method(ca.SignLeafMethod, ca.LeafRequest{Service: "secret-service"}))
	add(query(ca.TermsQuery, ca.ForService{Service: "secret-service"}))
	add(method(catalog.RegisterMethod, catalog.Register{Node: "secret-node", Address: "10.0.0.1"}))
	pending := addMaintenanceRequest(t, s)
	add(method(catalog.SetMaintenanceMethod, catalog.SetMaintenance{Node: "secret-node", Enable: true}))
	add(method(catalog.SetCheckStatusMethod, catalog.SetCheckStatus{Node: "secret-node", Status: catalog.Passing}))
	add(method(catalog.AckMaintenanceMethod, catalog.AckMaintenance{Node: pending.Node, Indexes: []uint64{pending.Index}}))
	add(query(catalog.PendingMaintenanceQuery, pending.Node))
	add(method(catalog.DeregisterMethod, catalog.Deregister{Node: "secret-node"}))
	clustered := &catalog.ServiceDefinition{Name: "secret-clustered", Address: "10.6.6.8", Check: &catalog.CheckDefinition{TTL: catalog.Duration(time.Hour)}}
	if _, err := s.server.Raft.Apply(timeoutCtx(t), clusterreg.NewRegister(clustered, false)); err != nil {
		t.Fatal(err)
	}
	add(method(clusterreg.RegisterMethod, *clusterreg.NewRegister(clustered, false)))
	add(method(clusterreg.DeregisterMethod, clusterreg.Deregister{ServiceID: "secret-clustered"}))
	add(method(clusterreg.HeartbeatMethod, clusterreg.Heartbeat{CheckID: "service:secret-clustered", Status: catalog.Passing}))
	add(method(clusterreg.ReportMethod, clusterreg.Report{}))
	add(method(clusterreg.ListMethod, clusterreg.Selection{}))
	add(query(clusterreg.InstanceQuery, clusterreg.ByID{ServiceID: "secret-clustered"}))
	add(method(external.RenewMethod, external.Lease{}))
	add(method(external.ReportMethod, external.Report{}))
	add(method(external.StatusMethod, struct{}{}))
	add(method(configentry.PutMethod, configentry.Put{Entry: configentry.Entry{Kind: configentry.ServiceDefaults, Name: "secret-service", Text: "{}"}}))
	add(method(configentry.DeleteMethod, configentry.Delete{Kind: configentry.ServiceDefaults, Name: "secret-service"}))
	add(query(configentry.GetQuery, configentry.Get{Kind: configentry.ServiceDefaults, Name: "secret-service"}))
	add(query(configentry.ListQuery, configentry.List{}))
	add(query(configentry.ExportedQuery, configentry.Exported{}))
	importSecretService(t, s.server.Raft)
	add(query(peering.ListQuery, struct{}{}))
	add(query(peering.ExportedQuery, "far"))
	add(method(peering.TokenMethod, peering.Request{PeerName: "far"}))
	add(method(peering.EstablishMethod, peering.Request{PeerName: "far"}))
	add(method(peering.DeleteMethod, "far"))
	add(method(peering.MeshTokenMethod, peering.Request{PeerName: "far", Mesh: new(true)}))
	add(method(peering.MeshEstablishMethod, peering.Request{PeerName: "far", Mesh: new(true)}))
	add(method(federationstate.ReportMethod, federationstate.Report{}))
	add(method(federationstate.DeleteMethod, "dc2"))
	add(method(federationstate.PushMethod, federationstate.Push{}))
	add(query(federationstate.ListQuery, struct{}{}))
	add(query(federationstate.GatewaysQuery, struct{}{}))
	add(query(federationstate.RoutesQuery, struct{}{}))
	add(query(peermesh.PeersQuery, struct{}{}))
	add(query(peermesh.ImportsQuery, struct{}{}))
	add(query(peermesh.ImportQuery, peermesh.Name{Peer: "far", Service: "secret-far"}))
	add(query(peermesh.GatewaysQuery, "far"))
	add(query(peermesh.ExportsQuery, struct{}{}))
	add(query(peermesh.CallersQuery, "secret-service"))
	add(query(peermesh.RoutesQuery, struct{}{}))
	add(query(catalog.PeerQuery(catalog.VirtualAddressQuery), catalog.VirtualAddress{Service: "secret-far", Peer: "far"}))
	add(query(catalog.PeerQuery(catalog.NodesQuery), catalog.Nodes{Peer: "far"}))
	add(query(catalog.PeerQuery(catalog.NodeQuery), catalog.OnNode{Node: "secret-far", Peer: "far"}))
	add(query(catalog.PeerQuery(catalog.NodeServicesQuery), catalog.OnNode{Node: "secret-far", Peer: "far"}))
	add(query(catalog.PeerQuery(catalog.ServicesQuery), catalog.Services{Peer: "far"}))
	add(query(catalog.PeerQuery(catalog.NodeChecksQuery), catalog.NodeChecks{Node: "secret-far", Peer: "far"}))
	add(query(catalog.PeerQuery(catalog.ServiceChecksQuery), catalog.ServiceChecks{Service: "secret-far", Peer: "far"}))
	add(query(catalog.PeerQuery(catalog.ChecksInStateQuery), catalog.ChecksInState{State: "any", Peer: "far"}))
	add(query(catalog.PeerQuery(summary.NodesQuery), summary.NodesRequest{Peer: "far"}))
	add(method(configentry.ChangeIntentionMethod, configentry.ChangeIntention{Verb: configentry.UpsertIntention, Destination: "secret-service", Source: `{"Name": "x", "Action": "allow"}`}))
	add(method(configentry.CreateIntentionMethod, configentry.ChangeIntention{Verb: configentry.UpsertIntention, Destination: "secret-service", Source: `{"Name": "x", "Action": "allow"}`}))
	add(query(configentry.ListIntentionsQuery, configentry.ListIntentions{}))
	add(query(configentry.OneIntentionQuery, configentry.OneIntention{Source: "secret-caller", Destination: "secret-service"}))
	add(query(configentry.MatchQuery, configentry.Match{Names: catalog.ListOf("secret-service")}))
	add(query(discoverychain.Query, discoverychain.Request{Service: "secret-service"}))
	add(query(serviceconfig.Query, serviceconfig.Request{Service: "secret-service"}))
	add(query(configentry.CheckQuery, configentry.CheckCall{Source: "x", Destination: "secret-service"}))
	add(query(configentry.RulesQuery, configentry.RulesFor{Destination: "secret-service"}))
	add(method(coordinate.UpdateMethod, coordinate.Update{Node: "secret-node"}))
	add(method(coordinate.NamesMethod, struct{}{}))
	add(method(coordinate.DatacentersMethod, struct{}{}))
	add(method(userevent.FireMethod, userevent.Event{Name: "secret-event"}))
	add(method(replicator.AcceptMethod, replicator.AcceptRequest{Source: "dc2"}))
	add(method(replication.StatusMethod, struct{}{}))
	add(method(kv.PutMethod, kv.Put{Key: "secret/key"}))
	add(method(kv.DeleteMethod, kv.Delete{Key: "secret/key"}))
	add(method(raftstore.LeaderMethod, struct{}{}))
	add(method(autopilot.SettingsMethod, struct{}{}))
	add(method(raftstore.LogStatsMethod, struct{}{}))
	add(method(raftstore.ProbeMethod, raftstore.ProbeRequest{}))
	add(method(raftstore.ReadIndexMethod, raftstore.ReadIndex{}))
	add(method(server.InviteMethod, nil))
	add(method(gossip.PingServersMethod, ""))
	add(method(ca.AutoConfigMethod, ca.AutoConfigRequest{}))
	add(method(ca.AgentTokenMethod, ca.AutoConfigRequest{}))
	add(method(ca.SignCSRMethod, foreignServiceCSR()))
	add(query(aclstore.LinksQuery, aclstore.Self{}))
	add(method(raftstore.OriginMethod, struct{}{}))
	add(method(raftstore.PeersMethod, struct{}{}))
	add(method(raftstore.ConfigurationMethod, struct{}{}))
	add(method(raftstore.RemovePeerMethod, raftstore.Peer{ID: "x"}))
	add(method(raftstore.TransferLeaderMethod, raftstore.Peer{}))
	add(method(autopilot.GetConfigMethod, state.ReadOptions{}))
	add(method(autopilot.SetConfigMethod, autopilot.SetConfig{Config: autopilot.DefaultConfig()}))
	add(method(autopilot.StateMethod, struct{}{}))
	add(method(raftstore.UpgradeStatusMethod, struct{}{}))
	add(method(raftstore.FinalizeUpgradeMethod, struct{}{}))
	add(method(federationstate.EnableMethod, struct{}{}))
	add(method(gossip.KeyringMethod, gossip.KeyringRequest{Operation: gossip.ListKeys}))
	add(method(top.Method, top.Query{}))
	add(method(manager.SetMethod, manager.Set{Quota: quota.Quota{Name: "q", MaxKeys: 1 << 20}}))
	add(method(manager.DeleteMethod, manager.Delete{Name: "q"}))
	add(method(manager.ListMethod, struct{}{}))
	add(method(manager.LocalMethod, struct{}{}))
	add(method(verify.RunMethod, struct{}{}))
	add(method(verify.LastMethod, struct{}{}))
	add(method(verify.DigestMethod, verify.DigestRequest{}))
	add(method(verify.PublishMethod, verify.Report{}))
	add(method(session.CreateMethod, session.Create{Session: session.Session{Node: "secret-node"}}))
	add(method(session.DestroyMethod, session.Destroy{IDs: []string{id}}))
	add(method(session.RenewMethod, session.Renew{ID: id}))
	add(method(session.LockMethod, session.Lock{Key: "secret/key", Session: id}))
	add(method(txn.WriteMethod, txn.Ops{{KV: &txn.KVOp{Verb: "set", Key: "secret/key"}}}))
	add(method(txn.ReadMethod, txn.Read{Ops: txn.Ops{{KV: &txn.KVOp{Verb: "get", Key: "secret/key"}}}}))
	add(method(preparedquery.CreateMethod, preparedquery.Set{Query: preparedquery.Query{Name: "secret-query", Service: preparedquery.Service{Service: "x"}}}))
	add(method(preparedquery.UpdateMethod, preparedquery.Set{Query: preparedquery.Query{ID: s.secretQuery(), Name: "mine", Service: preparedquery.Service{Service: "x"}}}))
	add(method(preparedquery.DeleteMethod, preparedquery.Delete{ID: s.secretQuery()}))
	add(query(preparedquery.ListQuery, preparedquery.List{}))
	add(query(preparedquery.GetQuery, preparedquery.Get{ID: s.secretQuery()}))
	add(query(preparedquery.ExplainQuery, preparedquery.Explain{Name: "secret-query"}))
	addNodesOnly := func(name string, run rpcCase) { // the service name is not filtered, as in Consul
		add(name, func(t *testing.T, s *testAgent, az *denyAll) (any, error) {
			r, err := run(t, s, az)
			return r.(*preparedquery.Response).Nodes, err
		})
	}
	addNodesOnly(query(preparedquery.ExecuteQuery, preparedquery.Execute{Name: "secret-query"}))
	name, listInstances := query(preparedquery.InstancesQuery, preparedquery.Instances{Name: "secret-query", Near: true})
	add(name, func(t *testing.T, s *testAgent, az *denyAll) (any, error) {
		r, err := listInstances(t, s, az)
		return r.(catalog.Listing[*preparedquery.Row]).Rows[1:], err // the header has the service name
	})
	add(query(preparedquery.OriginQuery, preparedquery.Execute{Name: "secret-query", Near: preparedquery.NearAgent, Agent: "secret-node"}))
	addNodesOnly(method(preparedquery.FailoverMethod, preparedquery.FailoverRequest{Execute: preparedquery.Execute{Name: "secret-query"}}))
	addNodesOnly(method(preparedquery.SearchMethod, preparedquery.Search{Service: preparedquery.Service{Service: "secret-service"}}))
	add(query(ca.RootsQuery, struct{}{}))
	add(query(enrollment.RootsQuery, struct{}{}))
	add(method(enrollment.EnrollMethod, enrollment.Request{}))
	add(method(enrollment.StatusMethod, struct{}{}))
	add(method(enrollment.TargetsMethod, struct{}{}))
	add(method(enrollment.ListTokensMethod, struct{}{}))
	add(method(enrollment.CreateTokenMethod, enrollment.TokenRequest{}))
	add(method(enrollment.RevokeTokenMethod, "none"))
	add(method(enrollment.RemoveMethod, enrollment.RemoveRequest{}))
	add(method(enrollment.RotateCAMethod, enrollment.RotateRequest{}))
	add(method(enrollment.RotateGossipMethod, struct{}{}))
	add(method(enrollment.SyncMethod, enrollment.SyncRequest{}))
	add(method(enrollment.RetireMethod, enrollment.RetireRequest{}))
	add(method(enrollment.PromoteMethod, enrollment.PromoteRequest{}))
	add(method(enrollment.RejoinMethod, enrollment.RejoinRequest{}))
	add(method(enrollment.RotateWANMethod, false))
	add(method(enrollment.AdoptMethod, enrollment.AdoptRequest{}))
	add(query(catalog.NodesQuery, catalog.Nodes{}))
	add(query(catalog.NodeQuery, catalog.OnNode{Node: "secret-node"}))
	add(query(catalog.NodeServicesQuery, catalog.OnNode{Node: "secret-node"}))
	add(query(catalog.ProxyQuery, catalog.ProxyOnNode{Node: "secret-node", ID: "secret-id"}))
	add(query(catalog.ServicesQuery, catalog.Services{}))
	add(query(catalog.ServiceNodesQuery, catalog.ServiceNodes{Service: "secret-service"}))
	add(query(catalog.GatewayQuery, catalog.GatewayServices{Gateway: "secret-service"}))
	add(query(catalog.ServiceHealthQuery, catalog.ServiceHealth{Service: "secret-service"}))
	add(query(catalog.NodeChecksQuery, catalog.NodeChecks{Node: "secret-node"}))
	add(query(catalog.ServiceChecksQuery, catalog.ServiceChecks{Service: "secret-service"}))
	add(query(catalog.ChecksInStateQuery, catalog.ChecksInState{State: catalog.AnyState}))
	add(query(catalog.AddressQuery, catalog.AtAddress{Address: "10.6.6.6"}))
	add(method(catalog.SetManualMethod, catalog.SetManual{Service: "secret-service", Addresses: []string{"10.6.6.7"}}))
	add(query(catalog.VirtualAddressQuery, catalog.VirtualAddress{Service: "secret-service"}))
	add(query(catalog.UsageQuery, catalog.Count{}))
	add(query(coordinate.NodesQuery, coordinate.Nodes{}))
	add(query(coordinate.NodeQuery, coordinate.OneNode{Node: "secret-node"}))
	add(method(history.EnableMethod, revision.Setting{Prefix: "secret/"}))
	add(method(history.DisableMethod, history.Disable{Prefix: "secret/"}))
	add(method(history.PurgeMethod, history.Purge{Key: "secret/key"}))
	add(method(history.RollbackMethod, history.Rollback{Key: "secret/key", Revision: 1}))
	add(query(timeline.ListQuery, timeline.Request{}))
	add(method(history.PlanMethod, history.PlanRequest{Prefix: "secret/", Index: 1, Limit: 9}))
	add(method(history.RestoreMethod, history.Restore{Changes: []history.Change{{Key: "secret/key", Action: history.ActionDelete}}}))
	add(query(history.GetQuery, history.Get{Key: "secret/key"}))
	add(query(history.DeletedQuery, kv.List{}))
	add(query(history.SettingsQuery, struct{}{}))
	add(query(kv.GetQuery, kv.Get{Key: "secret/key"}))
	add(query(kv.ListQuery, kv.List{Prefix: ""}))
	add(method(kv.SearchMethod, kv.Search{Text: "secret", Limit: 1}))
	add(query(kv.DetailsQuery, kv.Keys{}))
	add(query(kv.KeysQuery, kv.Keys{Prefix: ""}))
	add(query(session.InfoQuery, session.Info{ID: id}))
	add(query(session.ListQuery, session.List{}))
	add(query(session.NodeQuery, session.OnNode{Node: "secret-node"}))
	add(query(summary.NodesQuery, summary.NodesRequest{}))
	add(query(summary.NodePageQuery, summary.PageRequest{}))
	add(query(summary.DetailsQuery, summary.DetailsRequest{Service: "secret-service", List: "instances"}))
	add(query(summary.ServicesQuery, summary.ServicesRequest{}))
	add(query(summary.ServiceDumpQuery, summary.DumpRequest{}))
	add(query(summary.GatewayServicesQuery, summary.GatewayRequest{Gateway: "secret-service"}))
	add(query(summary.GatewayDumpQuery, summary.GatewayRequest{Gateway: "secret-service"}))
	add(query(summary.OverviewQuery, summary.OverviewRequest{}))
	add(query(summary.MeshGatewaysQuery, struct{}{}))
	add(query(topology.DumpQuery, topology.Request{Service: "secret-service"}))
	add(query(topology.SummaryQuery, topology.Request{Service: "secret-service"}))
	add(query(topology.UpstreamsQuery, topology.UpstreamsRequest{Service: "secret-service"}))
	add(query(topology.GatewayIntentionsQuery, summary.GatewayRequest{Gateway: "secret-service"}))
	add(query(topology.MeshServicesQuery, struct{}{}))
	add(query(topology.PeeredServicesQuery, struct{}{}))

	names := s.server.Registry.Names()
	for _, q := range reflect.ValueOf(s.views).Elem().FieldByName("queries").MapKeys() {
		names = append(names, q.String())
	}
	before := s.server.Raft.Stats()["last_log_index"]
	for _, name := range names {
		do := cases[name]
		if do == nil {
			t.Errorf("%s has no row in this test", name)
			continue
		}
		if slices.Contains(publicMethods, name) {
			continue
		}
		az := p.next()
		reply, err := do(t, s, az)
		text, _ := json.Marshal(reply)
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
