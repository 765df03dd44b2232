package agent

import (
	"crypto/tls"
	"strings"
	"testing"
	"time"

	"lictor/agent/server"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/tlsconfig"
)

func TestCAExpiryWarning(t *testing.T) {
	for valid, want := range map[time.Duration]bool{caExpiryNotice / 2: true, 2 * caExpiryNotice: false} {
		s, _ := startSecure(t, newDatacenterCerts(t, "dc1", must(tlsconfig.NewCA(tlsconfig.CAOptions{Valid: valid}))))
		if got := strings.Contains(s.log.String(), "TLS CA expires soon"); got != want {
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
	s.eventually("the log names the root", func() bool { return strings.Contains(s.log.String(), "mesh root expires soon") })
	if got := s.Problems.LastError(problem.CertificateExpiring); !strings.Contains(got, "mesh root") {
		t.Errorf("the problem is %q", got)
	}
	s.put("/v1/connect/ca/configuration", `{"Provider": "consul", "Config": {"PrivateKeyType": "ec", "PrivateKeyBits": 384}}`)
	s.transport.reportCerts()
	if got := s.Problems.LastError(problem.CertificateExpiring); got != "" {
		t.Errorf("after a rotation, the problem is %q", got)
	}
}

// A failed renewal has its own problem, and another remedy.
func TestCertificatesThatRenewThemselvesAreNotExpiring(t *testing.T) {
	s, v := start(t, t.TempDir()), newTestCerts(t)
	l := tlsconfig.AgentLeaf("server", "dc1", "consul")
	l.Valid = 10 * time.Second
	issued := must(tlsconfig.Issue(v.ca, l))
	pair := must(tls.X509KeyPair(issued.Cert, issued.Key))
	expectQuiet := func(key string) {
		t.Helper()
		s.transport.reportCerts()
		if got := s.Problems.LastError(problem.CertificateExpiring); got != "" || s.transport.certs.Leaves()[0].Key != key {
			t.Errorf("%s: the problem is %q", key, got)
		}
	}
	s.transport.certs.SetAutoCert(&tlsconfig.AutoCert{Pair: &pair})
	expectQuiet("auto_encrypt")
	s.transport.certs.SetEnrolled(tlsconfig.Enrolled{Pair: &pair, RPCPair: &pair})
	expectQuiet("enrollment")
}

// The certificates are checked every five seconds, and a server can take longer to read its Raft data.
func TestServerHasNoMeshRootBeforeItIsOpen(t *testing.T) {
	var tr transport
	tr.server.Store(new(server.Server))
	if root := tr.expiringMeshRoot(); root != nil {
		t.Errorf("got %+v", root)
	}
}
