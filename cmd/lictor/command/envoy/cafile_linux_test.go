package envoy

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEnvoyFollowsOnlyCAFilesThatItCanRead(t *testing.T) {
	const certificate = "-----BEGIN CERTIFICATE-----\nY2E=\n-----END CERTIFICATE-----\n"
	for text, followed := range map[string]bool{certificate: true, strings.ReplaceAll(certificate, "\n", "\r\n"): true, "\ufeff" + certificate: false} {
		server := xdsServer{caPEM: certificate, caFile: filepath.Join(t.TempDir(), "ca.pem")}
		if err := os.WriteFile(server.caFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := server.followCA(); err != nil {
			t.Fatal(err)
		}
		cluster, err := json.Marshal(server.cluster())
		if err != nil || strings.Contains(string(cluster), "path_config_source") != followed || strings.Contains(string(cluster), "BEGIN") == followed {
			t.Errorf("%q: got %s, %v", text, cluster, err)
		}
		if secret, err := os.ReadFile(server.caSecret); followed && !strings.Contains(string(secret), server.caFile) {
			t.Errorf("%q: got the secret %s, %v", text, secret, err)
		}
	}
}
