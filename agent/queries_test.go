package agent

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

const managementSecret = "11111111-2222-4333-8444-555555555555"

// mustCallAs sends a request with a token and returns the body. It fails the test on any status but 200.
func (s *testAgent) mustCallAs(token, method, path, body string) string {
	s.t.Helper()
	status, text := s.callAs(token, method, path, body)
	if status != http.StatusOK {
		s.t.Fatalf("%s %s: %d %s", method, path, status, text)
	}
	return text
}

// A prepared query runs with the current permissions of its captured token. Callers cannot see that token.
func TestCapturedToken(t *testing.T) {
	s, err := newTestAgent(t, serverHCL(t, t.TempDir()), `acl { enabled = true default_policy = "deny" tokens { initial_management = "`+managementSecret+`" agent = "`+managementSecret+`" } }`)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop() })
	s.eventually("the leader knows the token", func() bool {
		status, _ := s.callAs(managementSecret, "GET", "/v1/acl/token/self", "")
		return status == http.StatusOK
	})
	for _, node := range []string{"n8", "n9"} {
		s.mustCallAs(managementSecret, "PUT", "/v1/catalog/register", `{"Node": "`+node+`", "Address": "10.0.0.9", "Service": {"Service": "web", "Port": 80}}`)
	}
	s.mustCallAs(managementSecret, "PUT", "/v1/acl/policy", `{"Name": "web", "Rules": "service \"web\" { policy = \"read\" } node \"n9\" { policy = \"read\" }"}`)
	s.mustCallAs(managementSecret, "PUT", "/v1/acl/policy", `{"Name": "queries", "Rules": "query_prefix \"\" { policy = \"read\" }"}`)
	web := s.fields(s.mustCallAs(managementSecret, "PUT", "/v1/acl/token", `{"Policies": [{"Name": "web"}]}`))
	reader := s.fields(s.mustCallAs(managementSecret, "PUT", "/v1/acl/token", `{"Policies": [{"Name": "queries"}]}`))["SecretID"].(string)
	id := s.fields(s.mustCallAs(managementSecret, "POST", "/v1/query", fmt.Sprintf(`{"Name": "own", "Token": %q, "Service": {"Service": "web"}}`, web["SecretID"])))["ID"].(string)
	s.mustCallAs(managementSecret, "POST", "/v1/query", `{"Name": "plain", "Service": {"Service": "web"}}`)

	for _, mode := range []string{"", "?stale", "?consistent", "?cached"} {
		own := s.mustCallAs("", "GET", "/v1/query/own/execute"+mode, "")
		if !strings.Contains(own, `"Node":"n9"`) || strings.Contains(own, `"Node":"n8"`) {
			t.Errorf("%s: query with a token returned %s", mode, own)
		}
		if plain := s.mustCallAs("", "GET", "/v1/query/plain/execute"+mode, ""); !strings.Contains(plain, `"Nodes":[]`) {
			t.Errorf("%s: query without a token returned %s", mode, plain)
		}
		if plain := s.mustCallAs(managementSecret, "GET", "/v1/query/plain/execute"+mode, ""); !strings.Contains(plain, `"n8"`) || !strings.Contains(plain, `"n9"`) {
			t.Errorf("%s: query with the management token returned %s", mode, plain)
		}
	}
	secret := web["SecretID"].(string)
	for _, path := range []string{"/v1/query", "/v1/query/" + id, "/v1/query/own/explain", "/v1/query/own/execute"} {
		if text := s.mustCallAs(reader, "GET", path, ""); strings.Contains(text, secret) {
			t.Errorf("%s shows the token: %s", path, text)
		}
	}
	if text := s.mustCallAs(managementSecret, "GET", "/v1/query/"+id, ""); !strings.Contains(text, secret) {
		t.Errorf("the management token cannot see the captured token: %s", text)
	}

	policy := s.fields(s.mustCallAs(managementSecret, "GET", "/v1/acl/policy/name/web", ""))["ID"].(string)
	s.mustCallAs(managementSecret, "PUT", "/v1/acl/policy/"+policy, `{"Name": "web", "Rules": "service \"web\" { policy = \"read\" } node \"n8\" { policy = \"read\" }"}`)
	if own := s.mustCallAs("", "GET", "/v1/query/own/execute", ""); !strings.Contains(own, `"Node":"n8"`) || strings.Contains(own, `"Node":"n9"`) {
		t.Errorf("after a change of the policy: %s", own)
	}
	s.mustCallAs(managementSecret, "DELETE", "/v1/acl/token/"+web["AccessorID"].(string), "")
	if status, text := s.callAs("", "GET", "/v1/query/own/execute", ""); status != http.StatusForbidden || !strings.Contains(text, "ACL not found") {
		t.Errorf("after the token was deleted: %d %s", status, text)
	}
}

// Prepared query results are shared between callers and recomputed as soon as a check changes.
func TestPreparedQueryTracksChecks(t *testing.T) {
	s := start(t, t.TempDir())
	register := func(node, status string) {
		t.Helper()
		s.put("/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "Address": "10.0.0.1", "Service": {"Service": "web", "Port": 80},
			"Check": {"CheckID": "c", "Name": "c", "ServiceID": "web", "Status": %q}}`, node, status))
	}
	s.call("POST", "/v1/query", `{"Name": "web", "Service": {"Service": "web"}}`)
	register("a", "passing")
	for i := range 20 {
		status := []string{"passing", "critical"}[i%2]
		register("b", status)
		for range 3 {
			if got, want := strings.Count(s.get("/v1/query/web/execute"), `"Service":{`), 2-i%2; got != want {
				t.Fatalf("check is %s: got %d instances, want %d", status, got, want)
			}
		}
	}
	s.get("/v1/query/web/explain")
	metrics := s.get("/v1/agent/metrics?format=prometheus")
	for _, name := range []string{"apply", "execute", "explain", "execute_remote"} {
		if !strings.Contains(metrics, "consul_prepared_query_"+name+"_count") {
			t.Errorf("no metric for %s", name)
		}
	}
	if got := strings.Count(s.get("/v1/query/web/execute?limit=1"), `"Service":{`); got != 1 {
		t.Errorf("%d instances with limit=1", got)
	}
}

// Blocking queries on the list of prepared queries, or on one of them, return after a relevant change.
func TestPreparedQueryBlockingReads(t *testing.T) {
	s := start(t, t.TempDir())
	create := func(name string) string {
		t.Helper()
		_, text := s.call("POST", "/v1/query", `{"Name": "`+name+`", "Service": {"Service": "web"}}`)
		return s.fields(text)["ID"].(string)
	}
	index := func(path string) string {
		t.Helper()
		resp, err := s.http.Get(s.url(path))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp.Header.Get("X-Consul-Index")
	}
	first, second := create("first"), create("second")
	for path, act := range map[string]func(){
		"/v1/query":          func() { create("third") },
		"/v1/query/" + first: func() { s.put("/v1/query/"+first, `{"Name": "renamed", "Service": {"Service": "web"}}`) },
	} {
		indexes := make(chan string, 1)
		url := s.url(path + "?wait=20s&index=" + index(path))
		go func() {
			resp, err := s.http.Get(url)
			if err != nil {
				indexes <- err.Error()
				return
			}
			defer resp.Body.Close()
			indexes <- resp.Header.Get("X-Consul-Index")
		}()
		before := index(path)
		s.eventually("the query is blocking", func() bool {
			return strings.Contains(s.get("/v1/agent/metrics?format=prometheus"), "consul_rpc_queries_blocking 1")
		})
		act()
		select {
		case at := <-indexes:
			if at == before || at != index(path) {
				t.Errorf("%s: returned index %s; the index was %s and is now %s", path, at, before, index(path))
			}
		case <-time.After(waitTimeout):
			t.Errorf("%s: the blocking query did not return", path)
		}
	}
	if status, text := s.call("GET", "/v1/query/"+second+"?wait=1ms&index="+index("/v1/query/"+second), ""); status != http.StatusOK || !strings.Contains(text, "second") {
		t.Errorf("%d %s", status, text)
	}
}
