package config

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestEnrollmentInPlace(t *testing.T) {
	const legacy = `acl_datacenter = "dc1" acl_agent_token = "shared" acl_token = "default" ca_file = "ca" verify_server_hostname = true `
	const files = legacy + `cert_file = "cert" key_file = "key" `
	for name, c := range map[string]struct{ flags, text, httpsCert, httpsCA string }{
		"server":       {flags: "-server -bootstrap-expect=3 -encrypt=pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=", text: files},
		"bootstrap":    {flags: "-server -bootstrap -https-port=443", text: files},
		"auto_encrypt": {text: legacy + `verify_incoming_rpc = false auto_encrypt { tls = true }`},
		"auto_config":  {text: legacy + `auto_config { enabled = true intro_token = "jwt" server_addresses = ["10.0.0.2"] }`},
		"own HTTPS":    {text: files + `tls { https { cert_file = "web" key_file = "k" ca_file = "users" } }`, httpsCert: "web", httpsCA: "users"},
		"own RPC":      {text: files + `tls { internal_rpc { cert_file = "rpc" key_file = "k" } }`, httpsCert: "cert"},
		"JSON":         {text: "\ufeff{\r\n" + `"acl": [{"enabled": true, "tokens": {"agent": "shared", "dns": "d"}}], "ca_path": "cas"}`},
	} {
		t.Run(name, func(t *testing.T) {
			with := func(more string) *Config {
				flags, flagsErr := ParseFlags(strings.Fields("-bind=10.0.0.1 " + c.flags))
				o, optionsErr := FromFlags(flags)
				o.DataDir, o.Fragments = t.TempDir(), []string{c.text, more}
				loaded, err := Load(o)
				if flagsErr != nil || optionsErr != nil || err != nil {
					t.Fatal(flagsErr, optionsErr, err)
				}
				return loaded.Config
			}
			want := with(`ports { serf_wan = -1 } acl { disable_initial_bootstrap = true tokens { agent = "" } }`)
			got := with(`enrollment { enabled = true in_place = true }`)
			if g, w := []any{got.Network, got.ACL, got.UI}, []any{want.Network, want.ACL, want.UI}; !reflect.DeepEqual(g, w) {
				t.Errorf("got %+v\nwant %+v", g, w)
			}
			if got.Server.Bootstrap || got.Server.BootstrapExpect != 0 || got.AutoCert() || got.Gossip.EncryptKey != "" {
				t.Errorf("a replaced setting applies: %+v", got)
			}
			rpc, https := got.TLS.InternalRPC, got.TLS.HTTPS
			if rpc.hasCA() || rpc.CertFile != "" || !rpc.VerifyIncoming || !rpc.VerifyName || https.CertFile != c.httpsCert || https.CAFile != c.httpsCA {
				t.Errorf("got %+v", got.TLS)
			}
		})
	}
}

func TestReplacedSettingsNameInPlace(t *testing.T) {
	for _, text := range []string{
		`cert_file = "cert" key_file = "key"`, `encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="`,
		`server = true bootstrap = true`, `server = true bootstrap_expect = 3`, `auto_encrypt { tls = true }`,
		`auto_config { enabled = true intro_token = "jwt" server_addresses = ["10.0.0.2"] }`,
	} {
		for _, inPlace := range []bool{false, true} {
			enrolled := fmt.Sprintf(`bind_addr = "10.0.0.1" enrollment { enabled = true in_place = %t }`, inPlace)
			loaded, err := Load(Options{DataDir: t.TempDir(), Fragments: []string{text, enrolled}})
			output := fmt.Sprint(err)
			if err == nil {
				output = fmt.Sprint(loaded.Warnings)
			}
			if strings.Contains(output, "enrollment.in_place") == inPlace {
				t.Errorf("%s with in_place = %t: %s", text, inPlace, output)
			}
		}
	}
}
