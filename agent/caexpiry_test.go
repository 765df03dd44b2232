package agent

import (
	"strings"
	"testing"
	"time"

	"lictor/agent/server"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/tlsconfig"
)

func TestCAExpiryWarning(t *testing.T) {
	const day = 24 * time.Hour
	for valid, want := range map[time.Duration]bool{15 * day: true, 60 * day: false} {
		s, _ := startSecure(t, newDatacenterCerts(t, "dc1", must(tlsconfig.NewCA(tlsconfig.CAOptions{Valid: valid}))))
		if got := strings.Contains(s.log.String(), "problem=certificate_expiring"); got != want {
			t.Errorf("with %v left, warned = %v, want %v", valid, got, want)
		}
		if got := s.Problems.LastError(problem.CertificateExpiring); strings.Contains(got, "the CA") != want {
			t.Errorf("with %v left, the problem is %q", valid, got)
		}
		if got := s.get("/v1/agent/metrics"); !strings.Contains(got, "agent.tls.ca.expiry") {
			t.Errorf("no metric in %s", got)
		}
	}
}

func TestExpiringMeshRootIsAProblemUntilItIsRotated(t *testing.T) {
	s := start(t, t.TempDir(), `connect { enabled = true ca_config { root_cert_ttl = "480h" intermediate_cert_ttl = "240h" } }`)
	s.eventually("the log names the root", func() bool { return strings.Contains(s.log.String(), "the mesh root is valid until") })
	if got := s.Problems.LastError(problem.CertificateExpiring); !strings.Contains(got, "mesh root") {
		t.Errorf("the problem is %q", got)
	}
	s.put("/v1/connect/ca/configuration", `{"Provider": "consul", "Config": {"PrivateKeyType": "ec", "PrivateKeyBits": 384}}`)
	s.transport.monitor.Check()
	if got := s.Problems.LastError(problem.CertificateExpiring); got != "" {
		t.Errorf("after a rotation, the problem is %q", got)
	}
}

// The certificates are checked every five seconds, and a server can take longer to read its Raft data.
func TestServerHasNoMeshRootBeforeItIsOpen(t *testing.T) {
	var tr transport
	tr.server.Store(new(server.Server))
	if root := tr.meshRoot(); root != nil {
		t.Errorf("got %+v", root)
	}
}
