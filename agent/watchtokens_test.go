package agent

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/rpc"
)

// A watch uses its own token, or else the default token. Remote exec uses the agent token.
func TestTokensOfWatchesAndJobs(t *testing.T) {
	const own, defaultToken, agentToken = "00000000-aaaa-4aaa-8aaa-00000000000b", "00000000-aaaa-4aaa-8aaa-00000000000c", "00000000-aaaa-4aaa-8aaa-00000000000d"
	aclHCL := fmt.Sprintf(`acl { enabled = true default_policy = "deny" tokens { initial_management = %q default = %q agent = %q } }`, management, defaultToken, agentToken)
	dir := t.TempDir()
	s, err := newTestAgent(t, serverHCL(t, t.TempDir()), aclHCL)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop() })
	must := func(path, body string) {
		t.Helper()
		if status, text := s.callAs(management, "PUT", path, body); status != 200 {
			t.Fatalf("PUT %s: %d %s", path, status, text)
		}
	}
	s.eventually("ACLs are initialized", func() bool {
		status, _ := s.callAs(management, "PUT", "/v1/kv/own", "mine")
		return status == 200
	})
	must("/v1/kv/default", "common")
	must("/v1/kv/job", "work")
	for secret, key := range map[string]string{own: "own", defaultToken: "default", agentToken: "job"} {
		must("/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": %q}`, key, fmt.Sprintf(`key %q { policy = "read" }`, key)))
		must("/v1/acl/token", fmt.Sprintf(`{"SecretID": %q, "Policies": [{"Name": %q}]}`, secret, key))
	}

	var watches []string
	for _, key := range []string{"own", "default"} {
		for name, token := range map[string]string{"own": `token = "` + own + `"`, "default": ""} {
			watches = append(watches, fmt.Sprintf(`{ type = "key" key = %q %s %s }`, key, token, appendHandler(filepath.Join(dir, key+"-by-"+name))))
		}
	}
	s.mustReload(aclHCL, `watches = [`+strings.Join(watches, ", ")+`]`)
	for _, name := range []string{"own", "default"} {
		s.eventually("the watch of "+name+" has run", func() bool {
			lines := s.lines(filepath.Join(dir, name+"-by-"+name))
			return len(lines) == 1 && strings.Contains(lines[0], `"Value"`)
		})
	}
	s.eventually("the other two watches are denied", func() bool {
		return strings.Count(s.log.String(), "a watch cannot run its query") >= 2
	})
	for _, name := range []string{"own-by-default", "default-by-own"} {
		if lines := s.lines(filepath.Join(dir, name)); len(lines) > 0 {
			t.Errorf("%s received %q", name, lines)
		}
	}

	store := &execStore{s.Agent}
	if value, err := store.Get(timeoutCtx(t), "job"); err != nil || string(value) != "work" {
		t.Errorf("job with the agent token: %q, %v", value, err)
	}
	must("/v1/agent/token/agent", `{"Token": "`+own+`"}`)
	if _, err := store.Get(timeoutCtx(t), "job"); rpc.CodeOf(err) != rpc.PermissionDenied {
		t.Errorf("job with an insufficient token: %v", err)
	}
}
