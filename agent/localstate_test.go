package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestConfigFileTokenRotation(t *testing.T) {
	const (
		accessor = "22222222-aaaa-4bbb-8ccc-000000000001"
		old      = "11111111-aaaa-4bbb-8ccc-000000000001"
		rotated  = "11111111-aaaa-4bbb-8ccc-000000000002"
		shop     = `service { name = "shop" check { id = "shop-ttl" ttl = "1h" } }`
	)
	acls := func(token string) string {
		return fmt.Sprintf(`acl { enabled = true default_policy = "deny"
			tokens { initial_management = %q default = %[1]q config_file_service_registration = %q } }`, management, token)
	}
	for name, rotate := range map[string]func(*testAgent){
		"reload": func(s *testAgent) { s.mustReload(acls(rotated), shop) },
		"API": func(s *testAgent) {
			s.put("/v1/agent/token/config_file_service_registration", `{"Token": "`+rotated+`"}`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, t.TempDir(), acls(old))
			s.put("/v1/acl/token", fmt.Sprintf(`{"AccessorID": %q, "SecretID": %q, "ServiceIdentities": [{"ServiceName": "shop"}]}`, accessor, old))
			s.put("/v1/acl/token", fmt.Sprintf(`{"SecretID": %q, "ServiceIdentities": [{"ServiceName": "shop"}]}`, rotated))
			has := func(path, text string) {
				t.Helper()
				s.eventually(path+" has "+text, func() bool { return strings.Contains(s.get(path), text) })
			}
			s.mustReload(acls(old), strings.Replace(shop, "check", "port = 80 check", 1))
			s.put("/v1/agent/check/pass/shop-ttl", "")
			has("/v1/health/checks/shop", `"Status":"passing"`)

			s.call("DELETE", "/v1/acl/token/"+accessor, "")
			s.put("/v1/agent/check/fail/shop-ttl", "")
			has("/v1/health/checks/shop", `"Status":"critical"`)
			s.put("/v1/agent/check/pass/shop-ttl", "")
			has("/v1/health/checks/shop", `"Status":"passing"`)
			s.mustReload(acls(old), shop) // no other token syncs the service
			s.put("/v1/agent/check/pass/shop-ttl", "")
			has("/v1/agent/metrics?format=prometheus", "\nconsul_agent_sync_failures 1\n")
			has("/v1/agent/self", `"sync_error":"service \"shop\": ACL not found`)

			rotate(s)
			has("/v1/catalog/service/shop", `"ServicePort":0`)
			has("/v1/agent/metrics?format=prometheus", "\nconsul_agent_sync_failures 0\n")
		})
	}
}

func TestFailedReloadKeepsServicesAndTokens(t *testing.T) {
	const queue = `check { name = "queue" service_id = "shop" ttl = "1m" }`
	s := start(t, t.TempDir(), `service { name = "shop" }`, queue)
	s.configure(`service { name = "store" } acl { tokens { agent = "new" } }`, queue)
	if err := s.Reload(); err == nil {
		t.Error("a check without its service was accepted")
	}
	if got := s.fields(s.get("/v1/agent/services")); len(got) != 1 || got["shop"] == nil || s.Tokens.Agent() != "" {
		t.Errorf("services %v, agent token %q", got, s.Tokens.Agent())
	}
}

func TestCheckStatistics(t *testing.T) {
	s := start(t, t.TempDir(), `enable_local_script_checks = true
		checks = [{ name = "a", args = ["true"], interval = "1h" }, { name = "b", args = ["true"], interval = "1h" }, { name = "c", ttl = "1h" }]`)
	if got := (process{s.Agent}).stats()["agent"]; got["check_monitors"] != "2" || got["check_ttls"] != "1" || got["checks"] != "3" {
		t.Errorf("statistics: %v", got)
	}
}

func TestEmptyNodeIDFile(t *testing.T) {
	for _, content := range []string{"", "\n", strings.Repeat("\x00", 36)} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "node-id"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		s := start(t, dir)
		if got := read(t, dir, "node-id"); len(got) != 36 || got != s.NodeID || !strings.Contains(s.log.String(), "node ID file is empty") {
			t.Errorf("%q: the file holds %q, and the agent has the ID %q", content, got, s.NodeID)
		}
	}
}

func TestSessionCheck(t *testing.T) {
	const check = `{"Node": "n2", "CheckID": "alive", "Name": "Alive", "Type": "session", "Definition": {"SessionName": "monitor"}}`
	for path, body := range map[string]string{
		"/v1/catalog/register": `{"Node": "n2", "Address": "127.0.0.40", "Check": ` + check + `}`,
		"/v1/txn":              `[{"Node": {"Verb": "set", "Node": {"Node": "n2", "Address": "127.0.0.40"}}}, {"Check": {"Verb": "set", "Check": ` + check + `}}]`,
	} {
		s := start(t, t.TempDir())
		s.put(path, body)
		want := func(status string) {
			t.Helper()
			if got := s.get("/v1/health/node/n2"); !strings.Contains(got, `"Status":"`+status) || !strings.Contains(got, `"SessionName":"monitor"`) {
				t.Fatalf("%s: want %s, got %s", path, status, got)
			}
		}
		_, created := s.call("PUT", "/v1/session/create", `{"Name": "monitor", "Node": "n2", "NodeChecks": ["alive"]}`)
		want("passing")
		s.put("/v1/session/destroy/"+s.fields(created)["ID"].(string), "")
		want("critical")
	}
}
