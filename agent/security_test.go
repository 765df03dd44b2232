package agent

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/httpapi"
)

func (s *testAgent) findingKeys() []string {
	s.t.Helper()
	var all []httpapi.SecurityFinding
	if err := json.Unmarshal([]byte(s.get("/v1/agent/security")), &all); err != nil {
		s.t.Fatal(err)
	}
	var keys []string
	for _, o := range all {
		if o.Text == "" || o.Close == "" {
			s.t.Errorf("%+v", o)
		}
		keys = append(keys, o.Key)
	}
	return keys
}

// Each insecure setting is reported with its key.
func TestSecurityFindingsOfInsecureAgent(t *testing.T) {
	s := start(t, t.TempDir(), `client_addr = "0.0.0.0" enable_debug = true enable_script_checks = true limits { http_max_conns_per_client = 0 rpc_max_conns_per_client = 0 }
		tls { https { tls_min_version = "TLSv1_0" } }`)
	want := []string{"addresses.http", "acl.enabled", "encrypt", "tls.internal_rpc.verify_incoming", "tls.internal_rpc.verify_outgoing", "tls.internal_rpc.verify_server_hostname",
		"tls.https.tls_min_version", "enable_script_checks", "enable_debug", "limits.http_max_conns_per_client", "limits.rpc_max_conns_per_client"}
	if got := s.findingKeys(); !slices.Equal(got, want) {
		t.Errorf("findings = %q, want %q", got, want)
	}
}

func TestWarningsOfOpenCommands(t *testing.T) {
	const scripts, exec = "enable_script_checks = true\n", "disable_remote_exec = false\n"
	const restricted = `http_config { allow_write_http_from = ["127.0.0.0/8"] }`
	for hcl, want := range map[string][]string{
		"":                                  nil,
		"enable_local_script_checks = true": nil,
		scripts:                             {"script checks"},
		scripts + restricted:                nil,
		scripts + "ports { http = -1 }":     nil,
		exec + restricted:                   {"remote exec"}, // any agent can start it
		scripts + exec + `acl { enabled = true default_policy = "allow" }`: {"script checks", "remote exec"},
		scripts + exec + `acl { enabled = true default_policy = "deny" }`:  nil,
	} {
		s, err := newTestAgent(t, serverHCL(t, t.TempDir()), hcl)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.Start(), s.Stop()); err != nil {
			t.Fatal(err)
		}
		var got []string
		for line := range strings.Lines(s.log.String()) {
			for _, subject := range []string{"script checks", "remote exec"} {
				if strings.Contains(line, "[WARN]") && strings.Contains(line, subject) {
					got = append(got, subject)
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: warnings about %q, want %q", hcl, got, want)
		}
	}
}

func TestSecurityFindingsOfHardenedAgent(t *testing.T) {
	v := newTestCerts(t)
	s, _ := startSecure(t, v, `encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=" acl { enabled = true default_policy = "deny" tokens { initial_management = "`+management+`" default = "`+management+`" } }`)
	if open := s.findingKeys(); len(open) != 0 {
		t.Errorf("findings = %q, want none", open)
	}
	if m := s.pools.lan.Members(); len(m) != 1 || m[0].Tags["acls"] != "1" {
		t.Errorf("members = %v", m)
	}
	if err := os.Chmod(filepath.Join(v.dir, "key.pem"), 0o644); err != nil {
		t.Fatal(err)
	}
	if open := s.findingKeys(); !slices.Contains(open, "tls.internal_rpc.key_file") {
		t.Errorf("findings with a world-readable key = %q", open)
	}
}

// down_policy = "allow" is a finding, because isolating the agent bypasses ACLs.
func TestSecurityFindingForDownPolicy(t *testing.T) {
	s := start(t, t.TempDir(), `acl { enabled = true default_policy = "deny" down_policy = "allow" tokens { initial_management = "`+management+`" default = "`+management+`" } }`)
	if open := s.findingKeys(); !slices.Contains(open, "acl.down_policy") {
		t.Errorf("findings = %q", open)
	}
}
