package cluster

import (
	"strings"
	"testing"

	"lictor/agent/config"
)

func TestCheckClientCAs(t *testing.T) {
	for name, c := range map[string]struct {
		tls         config.TLSProtocol
		https, grpc bool
		want        string
	}{
		"both":       {config.TLSProtocol{VerifyIncoming: true}, true, true, "https grpc"},
		"HTTPS":      {config.TLSProtocol{VerifyIncoming: true}, true, false, "https"},
		"closed":     {config.TLSProtocol{VerifyIncoming: true}, false, false, ""},
		"unverified": {config.TLSProtocol{}, true, true, ""},
		"ca_file":    {config.TLSProtocol{VerifyIncoming: true, CAFile: "ca"}, true, true, ""},
		"ca_path":    {config.TLSProtocol{VerifyIncoming: true, CAPath: "cas"}, true, true, ""},
	} {
		err := checkClientCAs(config.TLS{HTTPS: c.tls, GRPC: c.tls}, c.https, c.grpc)
		for _, listener := range []string{"https", "grpc"} {
			if named := err != nil && strings.Contains(err.Error(), listener+".verify_incoming"); named != strings.Contains(c.want, listener) {
				t.Errorf("%s: got %v, want the listeners %q", name, err, c.want)
			}
		}
	}
}
