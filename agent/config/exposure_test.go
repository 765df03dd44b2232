package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	starts  = "starts"
	warns   = "warns"
	refuses = "refuses"
)

// outcome loads a configuration on a host with one address, and reports what an agent says about subject.
func outcome(t *testing.T, text, address, subject string) string {
	t.Helper()
	l, err := Load(Options{Fragments: []string{text}, Interfaces: func() ([]HostAddr, error) { return parseHostAddrs("eth0=" + address), nil }})
	if err == nil {
		err = l.Detection.Err
	}
	switch {
	case err != nil && strings.Contains(err.Error(), subject):
		return refuses
	case err != nil:
		t.Fatalf("%s: %v", text, err)
	case strings.Contains(strings.Join(l.Warnings, "\n"), subject):
		return warns
	}
	return starts
}

func TestPlaintextGRPCWithCertificate(t *testing.T) {
	const port, files, verify = `ports { grpc = 8502 } `, `cert_file = "c" key_file = "k" `, `ca_file = "a" verify_incoming = true `
	const everywhere = `client_addr = "0.0.0.0" `
	for text, want := range map[string]string{
		port + `tls { grpc { ` + files + verify + ` } }`:             refuses,
		port + everywhere + files + verify:                           refuses,
		port + `addresses { grpc = "10.0.0.1" } ` + files + verify:   refuses,
		port + `addresses { grpc = "unix:///g" } ` + files + verify:  warns,
		port + files + verify:                                        warns,
		port + everywhere + files:                                    warns,
		port + `server = true tls { grpc { ` + files + ` } }`:        warns,
		port + `tls { grpc { use_auto_cert = true } }`:               warns,
		port + everywhere + `tls { https { ` + files + verify + `}}`: starts,
		port: starts,

		`ports { grpc = 8502 grpc_tls = -1 } ` + everywhere + files + verify:   starts,
		`ports { grpc = 8502 grpc_tls = 8503 } ` + everywhere + files + verify: starts,
		`ports { grpc = -1 } ` + everywhere + files + verify:                   starts,
	} {
		checkEqual(t, text, outcome(t, `data_dir = "d" `+text, "10.0.0.1", "serves plaintext"), want)
	}
}

func TestServerWithDefaultDenyMustSetACLEnabled(t *testing.T) {
	const deny, token = `default_policy = "deny" `, `tokens { initial_management = "secret" } `
	for text, want := range map[string]string{
		`server = true acl { ` + deny + token + `}`:                         refuses,
		`server = true acl_default_policy = "deny" acl_master_token = "x"`:  refuses,
		`server = true acl { enabled = true ` + deny + token + `}`:          starts,
		`server = true acl { enabled = false ` + deny + token + `}`:         starts,
		`server = true acl_datacenter = "dc1" acl { ` + deny + token + ` }`: starts,
		`server = true acl { ` + deny + `}`:                                 starts,
		`server = true acl { ` + token + `}`:                                starts,
		`acl { ` + deny + token + `}`:                                       starts,
	} {
		checkEqual(t, text, outcome(t, `data_dir = "d" `+text, "10.0.0.1", "without acl.enabled"), want)
	}
}

func TestPublicAddressNeedsProtection(t *testing.T) {
	const (
		public = "203.0.113.5"
		server = `server = true `
		key    = `encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=" `
		deny   = `acl { enabled = true default_policy = "deny" } `
		verify = `tls { internal_rpc { ca_file = "a" cert_file = "c" key_file = "k" verify_incoming = true } } `
	)
	for _, c := range []struct{ text, address, stored, want string }{
		{server, public, "", refuses},
		{server + key, public, "", refuses},
		{server + deny + verify, public, "serf/local.snapshot", refuses},
		{server + key + `acl { enabled = true }`, public, "", refuses},
		{server + deny + `disable_keyring_file = true`, public, "serf/local.keyring", refuses},
		{server + key + deny, public, "", starts},
		{server + key + verify, public, "", starts},
		{server + deny, public, "serf/local.keyring", starts},
		{server + `advertise_addr = "203.0.113.5"`, public, "", starts},
		{server + `bind_addr = "203.0.113.5"`, public, "", starts},
		{server, "192.0.0.5", "", starts},
		{server, "192.0.2.5", "", starts},
		{server, "198.19.0.5", "", starts},
		{server, "100.64.0.5", "", starts},
		{"", public, "", refuses},
		{key, public, "", starts},
		{"", public, "serf/local.snapshot", starts},
	} {
		dir := t.TempDir()
		if c.stored != "" {
			if err := os.Mkdir(filepath.Join(dir, "serf"), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(dir, c.stored), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		checkEqual(t, fmt.Sprint(c), outcome(t, fmt.Sprintf("data_dir = %q %s", dir, c.text), c.address, "public address"), c.want)
	}
}
