package agent

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
)

const management = "00000000-aaaa-4aaa-8aaa-000000000001"

// A permissionCase describes the permissions that an HTTP request needs.
type permissionCase struct {
	request, body string
	rules         string // exactly sufficient rules
	insufficient  string // slightly insufficient rules
	shows         string // text that only an authorized response contains; "" if the request is denied as a whole
}

// permissionCases covers each family of endpoints.
func permissionCases(session string) []permissionCase {
	node := func(level string) string { return fmt.Sprintf(`node "secret-node" { policy = %q } `, level) }
	service := func(level string) string { return fmt.Sprintf(`service "secret-service" { policy = %q } `, level) }
	const (
		other     = `service "other" { policy = "write" } `
		otherCase = `service "Secret-Service" { policy = "write" } `
		proxy     = `, "Kind": "connect-proxy", "Proxy": {"DestinationServiceName": "secret-service"}`
		readProxy = `service "secret-proxy" { policy = "read" } `
	)
	return []permissionCase{
		{"GET /v1/kv/secret/key", "", `key "secret/key" { policy = "read" }`, `key_prefix "secret/k" { policy = "read" } key "secret/key" { policy = "deny" }`, ""},
		{"PUT /v1/kv/secret/key", "x", `key "secret/key" { policy = "write" }`, `key "secret/key" { policy = "read" }`, ""},
		{"DELETE /v1/kv/secret/?recurse", "", `key_prefix "secret/" { policy = "write" }`, `key_prefix "secret/" { policy = "write" } key "secret/other" { policy = "read" }`, ""},
		{"GET /v1/kv/?keys", "", `key_prefix "secret/" { policy = "read" }`, `key "secret" { policy = "write" }`, "secret/key"},
		{"GET /v1/catalog/nodes", "", node("read"), service("write"), "secret-node"},
		{"GET /v1/catalog/services", "", node("read") + service("read"), service("write"), "secret-service"},
		{"GET /v1/health/service/secret-service", "", service("read") + node("read"), service("write"), "secret-service"},
		{"GET /v1/catalog/connect/secret-service", "", readProxy + service("read") + node("read"), readProxy + node("read"), "secret-proxy"},
		{"GET /v1/health/connect/secret-service", "", service("read"), other + node("write"), ""},
		{"GET /v1/health/ingress/secret-service", "", service("read"), other + node("write"), ""},
		{"PUT /v1/catalog/register", `{"Node": "secret-node", "Address": "10.0.0.9", "SkipNodeUpdate": true, "Service": {"Service": "secret-service", "ID": "x"}}`, service("write"), service("read") + node("write"), ""},
		{"PUT /v1/catalog/deregister", `{"Node": "secret-node", "ServiceID": "x"}`, service("write"), service("read"), ""},
		{"PUT /v1/session/create", `{"Node": "secret-node", "NodeChecks": []}`, `session "secret-node" { policy = "write" }`, `session_prefix "" { policy = "read" }`, ""},
		{"GET /v1/session/info/" + session, "", `session "secret-node" { policy = "read" }`, node("write"), session},
		{"PUT /v1/session/renew/" + session, "", `session "secret-node" { policy = "write" }`, `session "secret-node" { policy = "read" }`, ""},
		{"PUT /v1/txn", `[{"KV": {"Verb": "set", "Key": "secret/t", "Value": ""}}]`, `key "secret/t" { policy = "write" }`, `key "secret/t" { policy = "read" }`, ""},
		{"GET /v1/agent/self", "", `agent "secret-node" { policy = "read" }`, `operator = "write"`, ""},
		{"GET /v1/agent/services", "", service("read"), `agent_prefix "" { policy = "write" }`, "secret-service"},
		{"PUT /v1/agent/service/register", `{"Name": "secret-service", "ID": "y", "Check": {"TTL": "1h"}}`, service("write"), service("read"), ""},
		{"PUT /v1/agent/service/register", `{"Name": "other", "Check": {"CheckID": "service:y", "TTL": "1h"}}`, service("write") + other, service("read") + other, ""},
		{"PUT /v1/agent/service/register", `{"Name": "other", "Connect": {"SidecarService": {"Name": "secret-service"}}}`, service("write") + other, service("read") + other, ""},
		{"PUT /v1/agent/service/register", `{"Name": "other", "Port": 1` + proxy + `}`, service("write") + other, service("read") + other, ""},
		{"PUT /v1/catalog/register", `{"Node": "secret-node", "SkipNodeUpdate": true, "Service": {"Service": "other", "Port": 1` + proxy + `}}`, service("write") + other, service("read") + other, ""},
		{"PUT /v1/agent/service/deregister/y", "", service("write"), service("read"), ""},
		{"PUT /v1/agent/reload", "", `agent "secret-node" { policy = "write" }`, `agent "secret-node" { policy = "read" }`, ""},
		{"PUT /v1/agent/token/dns", `{"Token": "x"}`, `agent "secret-node" { policy = "write" }`, `agent "secret-node" { policy = "read" } acl = "write"`, ""},
		{"GET /v1/agent/members", "", node("read"), `agent_prefix "" { policy = "write" }`, "secret-node"},
		{"GET /v1/coordinate/nodes", "", node("read"), service("read"), "secret-node"},
		{"PUT /v1/event/fire/secret-event", "", `event "secret-event" { policy = "write" }`, `event "secret-event" { policy = "read" }`, ""},
		{"GET /v1/event/list", "", `event "secret-event" { policy = "read" }`, `event "other" { policy = "write" }`, "secret-event"},
		{"GET /v1/operator/raft/configuration", "", `operator = "read"`, `acl = "write"`, ""},
		{"PUT /v1/operator/autopilot/configuration", `{}`, `operator = "write"`, `operator = "read"`, ""},
		{"GET /v1/acl/tokens", "", `acl = "read"`, `operator = "write"`, ""},
		{"PUT /v1/acl/policy", `{"Name": "more"}`, `acl = "write"`, `acl = "read"`, ""},
		{"POST /v1/operator/ca/trial", "{}", `acl = "write"`, `acl = "read" operator = "write"`, ""},
		{"GET /v1/snapshot", "", `acl = "write"`, `acl = "read" operator = "write"`, ""},
		{"PUT /v1/config", `{"Kind": "service-defaults", "Name": "secret-service", "Protocol": "http"}`, service("write"), service("read"), ""},
		// Permission on a name in another letter case grants nothing.
		{"PUT /v1/config", `{"Kind": "service-defaults", "Name": "Secret-Service", "Protocol": "http"}`, service("write") + otherCase, otherCase, ""},
		{"PUT /v1/session/create", `{"Node": "Secret-Node", "NodeChecks": []}`, `session "secret-node" { policy = "write" }`, `session "Secret-Node" { policy = "write" }`, ""},
		{"PUT /v1/catalog/deregister", `{"Node": "Secret-Node", "CheckID": "none"}`, node("write"), `node "Secret-Node" { policy = "write" }`, ""},
		{"GET /v1/exported-services", "", `mesh = "read"`, service("write"), ""},
		{"POST /v1/query", `{"Name": "secret-query", "Service": {"Service": "secret-service"}}`, `query "secret-query" { policy = "write" }`, `query "secret-query" { policy = "read" }`, ""},
		{"GET /v1/operator/kv-replication", "", `operator = "read"`, `key_prefix "" { policy = "write" } keyring = "write"`, ""},
		{"GET /debug/pprof/cmdline", "", `operator = "read"`, `agent "secret-node" { policy = "write" }`, ""},
	}
}

// aclAgent is a test agent with a default policy of deny.
type aclAgent struct {
	*testAgent
	policies int // number of policies created
}

func newACLAgent(t *testing.T) *aclAgent {
	t.Helper()
	s, err := newTestAgent(t, serverHCL(t, t.TempDir()), `acl { enabled = true default_policy = "deny" tokens { initial_management = "`+management+`" agent = "`+management+`" } }
		node_name = "secret-node" consul { coordinate { update_period = "10ms" } }`)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop() })
	r := &aclAgent{testAgent: s}
	s.eventually("the node is registered", func() bool {
		_, text := s.callAs(management, "GET", "/v1/catalog/nodes", "")
		return strings.Contains(text, "secret-node")
	})
	return r
}

// must sends a request with the management token. It fails the test on any status but 200.
func (r *aclAgent) must(method, path, body string) string {
	r.t.Helper()
	status, text := r.callAs(management, method, path, body)
	if status != http.StatusOK {
		r.t.Fatalf("%s %s: %d %s", method, path, status, text)
	}
	return text
}

// token creates a token with the given rules. A nonzero ttl, which may be negative, sets its expiration.
func (r *aclAgent) token(rules string, ttl time.Duration) (secret, accessor string) {
	r.t.Helper()
	r.policies++
	r.must("PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name": "p%d", "Rules": %q}`, r.policies, rules))
	f := r.fields(r.must("PUT", "/v1/acl/token", fmt.Sprintf(`{"Policies": [{"Name": "p%d"}]}`, r.policies)))
	secret, accessor = f["SecretID"].(string), f["AccessorID"].(string)
	if ttl != 0 { // the API rejects such a short expiration
		row := *aclstore.Tokens.Get(r.server.Raft.DB().Read(), accessor)
		row.ExpirationTime = acl.TimestampOf(time.Now().Add(ttl))
		if _, err := r.server.Raft.Apply(context.Background(), &aclstore.SetToken{Token: row}); err != nil {
			r.t.Fatal(err)
		}
	}
	return secret, accessor
}

// invalidTokens returns an unknown token, and an expired and a revoked one with the given rules. The revoked token is used first,
// so that it is cached.
func (r *aclAgent) invalidTokens(rules string) map[string]string {
	r.t.Helper()
	expired, _ := r.token(rules, -time.Second)
	revoked, accessor := r.token(rules, 0)
	r.callAs(revoked, "GET", "/v1/kv/none", "")
	r.must("DELETE", "/v1/acl/token/"+accessor, "")
	return map[string]string{"a wrong token": unknownID, "an expired token": expired, "a revoked token": revoked}
}

// Under default deny, each family of endpoints accepts a token with exactly the required permissions, and none that is missing,
// unknown, insufficient, expired or revoked.
func TestHTTPPermissions(t *testing.T) {
	s := newACLAgent(t)
	s.must("PUT", "/v1/agent/service/register", `{"Name": "secret-service"}`)
	s.must("PUT", "/v1/agent/service/register", `{"Name": "secret-proxy", "Kind": "connect-proxy", "Port": 1, "Proxy": {"DestinationServiceName": "secret-service"}}`)
	s.must("PUT", "/v1/coordinate/update", `{"Node": "secret-node", "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": 1.5}}`)
	s.must("PUT", "/v1/event/fire/secret-event", "")
	if text := s.must("GET", "/v1/agent/self", ""); !strings.Contains(text, `"acl":"enabled"`) {
		t.Errorf("/v1/agent/self does not report ACLs as enabled: %s", text)
	}
	session := s.fields(s.must("PUT", "/v1/session/create", `{"TTL": "1h"}`))["ID"].(string)
	for path, word := range map[string]string{"/v1/coordinate/nodes": "secret-node", "/v1/event/list": "secret-event", "/v1/health/service/secret-service": "secret-service",
		"/v1/catalog/connect/secret-service": "secret-proxy"} {
		s.eventually(path, func() bool { return strings.Contains(s.must("GET", path, ""), word) })
	}
	for _, r := range permissionCases(session) {
		method, path, _ := strings.Cut(r.request, " ")
		s.must("PUT", "/v1/kv/secret/key", "x")
		s.must("PUT", "/v1/kv/secret/other", "x")
		insufficient, _ := s.token(r.insufficient, 0)
		exact, accessor := s.token(r.rules, 0)
		others := s.invalidTokens(r.rules)
		others["no token"], others["an insufficient token"] = "", insufficient
		for caller, secret := range others {
			status, text := s.callAs(secret, method, path, r.body)
			valid := secret == "" || secret == insufficient
			switch {
			case !valid && (status != http.StatusForbidden || !strings.Contains(text, "ACL not found")):
				t.Errorf("%s: %s gets %d %.150s", r.request, caller, status, text)
			case valid && r.shows == "" && status != http.StatusForbidden && !(path == "/v1/txn" && status == http.StatusConflict):
				t.Errorf("%s: %s gets %d %.150s", r.request, caller, status, text)
			case valid && r.shows != "" && strings.Contains(text, r.shows) && !strings.Contains(text, "Permission denied"):
				t.Errorf("%s: %s sees %.150s", r.request, caller, text)
			}
		}
		if status, text := s.callAs(exact, method, path, r.body); status != http.StatusOK || !strings.Contains(text, r.shows) {
			t.Errorf("%s with the required permissions (%s): %d %.150s", r.request, accessor, status, text)
		}
	}
}

// Only requests with a token learn that ACLs filtered their results.
func TestResultsFilteredByACLsHeader(t *testing.T) {
	s := newACLAgent(t)
	s.must("PUT", "/v1/agent/service/register", `{"Name": "secret-service"}`)
	s.must("PUT", "/v1/kv/secret/key", "x")
	s.must("PUT", "/v1/session/create", `{"TTL": "1h"}`)
	s.must("PUT", "/v1/coordinate/update", `{"Node": "secret-node", "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": 1.5}}`)
	s.must("PUT", "/v1/event/fire/secret-event", "")
	s.must("PUT", "/v1/connect/intentions/exact?source=a&destination=b", `{"Action": "allow"}`)
	s.must("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "secret-service"}`)
	s.must("POST", "/v1/query", `{"Name": "secret-query", "Service": {"Service": "secret-service"}}`)
	for path, word := range map[string]string{"/v1/coordinate/nodes": "secret-node", "/v1/event/list": "secret-event", "/v1/health/service/secret-service": "secret-service"} {
		s.eventually(path, func() bool { return strings.Contains(s.must("GET", path, ""), word) })
	}
	unprivileged, _ := s.token("", 0)
	for _, path := range []string{"/v1/kv/?keys", "/v1/kv/?recurse", "/v1/session/list", "/v1/session/node/secret-node", "/v1/event/list", "/v1/query",
		"/v1/query/secret-query/execute", "/v1/connect/intentions", "/v1/config/service-defaults", "/v1/coordinate/nodes", "/v1/catalog/nodes",
		"/v1/catalog/services", "/v1/health/service/secret-service", "/v1/agent/services", "/v1/agent/members"} {
		for token, want := range map[string]string{unprivileged: "true", "": ""} {
			request, err := http.NewRequestWithContext(timeoutCtx(t), "GET", s.url(path), nil)
			if err != nil {
				t.Fatal(err)
			}
			request.Header.Set("X-Consul-Token", token)
			resp, err := s.http.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			text, err := io.ReadAll(resp.Body)
			resp.Body.Close()
			if err != nil {
				t.Fatal(err)
			}
			if got := resp.Header.Get("X-Consul-Results-Filtered-By-ACLs"); got != want || want == "" && strings.Contains(string(text), `"ResultsFilteredByACLs":true`) {
				t.Errorf("%s with token %q: header %q, want %q: %.300s", path, token, got, want, text)
			}
		}
	}
	if _, text := s.callAs("", "PUT", "/v1/txn", `[{"KV": {"Verb": "get-tree", "Key": "secret/"}}]`); !strings.Contains(text, `"ResultsFilteredByACLs":false`) {
		t.Errorf("anonymous transaction: %s", text)
	}
}
