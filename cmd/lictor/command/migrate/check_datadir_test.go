package migrate

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"lictor/agent/datadir"
	"lictor/gossip"
)

func TestCheckDataDir(t *testing.T) {
	const (
		secondary   = `primary_datacenter = "dc0" `
		unpersisted = `acl { enable_token_persistence = false } `
		unsaved     = `, "ACLTokens": {"EnablePersistence": false}`
	)
	empty := fmt.Sprintf("data_dir = %q encrypt = %q ", t.TempDir(), textKey('b'))
	copied := t.TempDir()
	writeFile(t, filepath.Join(copied, "acl-tokens.json"), `{"default": "s3cret"}`)
	for name, tc := range map[string]struct{ config, debugConfig, file, removed, blocker, warning string }{
		"ready, with an outdated encrypt": {},
		"unchanged":                       {config: "await_restore = false", warning: "needs await_restore"},
		"earlier cutover":                 {file: "lictor/adopted.json", blocker: "earlier cutover"},
		"other data":                      {file: "lictor/node-id", warning: "already holds data"},
		"no bootstrap":                    {config: "bootstrap = false"},
		"secondary":                       {config: secondary, warning: "retry_join_wan"},
		"secondary that joins":            {config: secondary + `retry_join_wan = ["127.0.0.1"]`},
		"secondary with all tokens":       {config: secondary + `acl { enable_token_replication = true }`},
		"secondary behind gateways":       {config: secondary + `connect { enable_mesh_gateway_wan_federation = true }`, warning: "stores. Set acl.tokens"},
		"no persistence":                  {config: unpersisted, warning: "do not carry over"},
		"no replication token": {config: secondary + unpersisted + `acl { tokens { default = "x" initial_management = "s3cret" } }`,
			blocker: "no replication token"},
		"empty directory":                  {config: empty, blocker: `has saved: ["default"]`},
		"empty directory with tokens":      {config: empty + `acl { tokens { default = "x" } }`},
		"empty directory, outdated tokens": {config: empty, debugConfig: unsaved, warning: "do not carry over"},
		"persistence only in Consul":       {config: unpersisted, debugConfig: `, "ACLEnableTokenPersistence": true`, blocker: `has saved: ["default"]`},
		"copied outdated tokens": {config: fmt.Sprintf("data_dir = %q encrypt = %q", copied, textKey('b')),
			debugConfig: unsaved, warning: "may be outdated"},
		"persistence in both":        {debugConfig: `, "ACLEnableTokenPersistence": true`},
		"persistence only in Lictor": {debugConfig: unsaved, removed: "acl-tokens.json", warning: "do not carry over"},
		"adopts outdated tokens":     {debugConfig: `, "ACLEnableTokenPersistence": false`, warning: "may be outdated"},
		"replication token was not saved": {config: secondary + `acl { tokens { default = "x" initial_management = "s3cret" } }`,
			debugConfig: unsaved, removed: "acl-tokens.json", blocker: "no replication token"},
	} {
		dir := t.TempDir()
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/v1/agent/self":
				fmt.Fprintf(w, `{"Config": {"Server": true}, "DebugConfig": {"DataDir": %q%s}}`, dir, tc.debugConfig)
			case "/v1/acl/token/self":
				fmt.Fprintf(w, `{"SecretID": "s3cret", "Policies": [{"ID": %q}]}`, datadir.ManagementPolicyID)
			default:
				serveKeyrings(w, r, []gossip.KeyringResponse{poolWith(false, "bb", "")})
			}
		}))
		t.Cleanup(api.Close)
		base := fmt.Sprintf(`data_dir = %q bind_addr = "127.0.0.1" encrypt = %q server = true bootstrap = true await_restore = true
			acl { enabled = true default_policy = "deny" enable_token_persistence = true }`, dir, textKey('a'))
		for file, content := range map[string]string{"conf/a.hcl": base, "conf/b.hcl": tc.config, tc.file: "", "raft/raft.db": "",
			"acl-tokens.json": `{"default": "s3cret", "replication": "s3cret"}`, "serf/local.keyring": fmt.Sprintf("[%q]", textKey('b'))} {
			if file != "" && file != tc.removed {
				writeFile(t, filepath.Join(dir, file), content)
			}
		}
		check := &clusterCheck{checkReport: new(checkReport), client: clientOf(t, api.URL), encrypted: true}
		check.config = new(checkReport).checkConfig([]string{filepath.Join(dir, "conf")}).Config
		if err := errors.Join(check.checkDataDir(t.Context()), check.checkKeyrings(t.Context())); err != nil || check.config == nil {
			t.Fatalf("%s: error %v, configuration loaded: %t", name, err, check.config != nil)
		}
		for want, got := range map[*string][]finding{&tc.blocker: check.Blockers, &tc.warning: check.Warnings} {
			if text := fmt.Sprint(got); len(got) != min(len(*want), 1) || !strings.Contains(text, *want) || strings.Contains(text, "s3cret") {
				t.Errorf("%s: got %v, want %q", name, got, *want)
			}
		}
	}
}
