package config

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func loadEnrolled(t *testing.T, hcl string) (*Loaded, error) {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Dir(IdentityPath(dir)), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(IdentityPath(dir), []byte(`{"Node": "s1", "Server": true, "Datacenter": "east", "Domain": "example"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(Options{DataDir: dir, Hostname: "renamed", Fragments: []string{hcl, `enrollment { enabled = true token_file = "deleted" }`},
		Interfaces: func() ([]HostAddr, error) {
			return []HostAddr{{Addr: netip.MustParseAddr("10.0.0.1"), Interface: "eth0"}}, nil
		}})
}

func TestEnrollmentDefaults(t *testing.T) {
	for hcl, https := range map[string]string{
		``:                             "[127.0.0.1:8501 10.0.0.1:8501]",
		`advertise_addr = "192.0.2.1"`: "[0.0.0.0:8501]",
		`domain = "example." client_addr = "127.0.0.1" ports { https = 443 }`: "[127.0.0.1:443]",
	} {
		loaded, err := loadEnrolled(t, hcl)
		if err != nil {
			t.Fatal(err)
		}
		c := loaded.Config
		var got []string
		for _, l := range c.Network.Endpoints.HTTPS {
			got = append(got, l.Address)
		}
		if fmt.Sprint(got) != https || c.Identity() != (Identity{"s1", true, "east", "example"}) || len(loaded.Warnings) > 0 {
			t.Errorf("%s: HTTPS at %v, identity %v, warnings %q", hcl, got, c.Identity(), loaded.Warnings)
		}
		rpc := c.TLS.InternalRPC
		if !c.ACL.Enabled || c.ACL.DefaultPolicy != "deny" || !rpc.VerifyIncoming || !rpc.VerifyName || len(c.Network.Endpoints.HTTP) > 0 {
			t.Errorf("%s: insecure defaults: %+v %+v", hcl, c.ACL, rpc)
		}
	}
}

func TestEnrollmentRejectsContradictions(t *testing.T) {
	for key, hcl := range map[string]string{
		"bootstrap":          `bootstrap = true`,
		"bootstrap_expect":   `bootstrap_expect = 1`,
		"node_name":          `node_name = "s2"`,
		"server":             `server = false`,
		"acl.enabled":        `acl { enabled = false }`,
		"verify_incoming":    `tls { internal_rpc { verify_incoming = false } }`,
		"retry_join_wan":     `retry_join_wan = ["10.1.0.1"]`,
		"primary_datacenter": `primary_datacenter = "west"`,
	} {
		if _, err := loadEnrolled(t, hcl); !strings.Contains(fmt.Sprint(err), key) {
			t.Errorf("%s: got %v", hcl, err)
		}
	}
}
