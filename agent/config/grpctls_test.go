package config

import (
	"strings"
	"testing"
)

func TestPlaintextGRPCWithCertificateWarns(t *testing.T) {
	const port, files = `ports { grpc = 8502 } `, `cert_file = "c" key_file = "k"`
	for text, want := range map[string]bool{
		port + files: true,
		port + `tls { defaults { ` + files + ` } }`:           true,
		port + `server = true tls { grpc { ` + files + ` } }`: true,
		port + `tls { grpc { use_auto_cert = true } }`:        true,
		port + `tls { https { ` + files + ` } }`:              false,
		`ports { grpc = 8502 grpc_tls = -1 } ` + files:        false,
		`ports { grpc = -1 } ` + files:                        false,
		port:                                                  false,
	} {
		l := mustLoad(t, Options{Fragments: []string{`data_dir = "d" bind_addr = "127.0.0.1" ` + text}})
		if strings.Contains(strings.Join(l.Warnings, "\n"), "serves plaintext") != want {
			t.Errorf("%s: got the warnings %q", text, l.Warnings)
		}
	}
}
