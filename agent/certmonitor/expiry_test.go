package certmonitor

import (
	"crypto/tls"
	"log/slog"
	"testing"
	"time"

	"lictor/agent/config"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/tlsconfig"
	meshca "lictor/internal/mesh/ca"
)

// A failed renewal has its own problem, and another remedy.
func TestCertificatesThatRenewThemselvesAreNotExpiring(t *testing.T) {
	certs, err := tlsconfig.Open(tlsconfig.Config{Datacenter: "dc1", Domain: "consul"})
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	problems := problem.NewTracker(log, problem.Kinds())
	t.Cleanup(problems.Stop)
	m := New(Config{Certs: certs, Settings: &config.Config{}, MeshRoot: func() *meshca.Root { return nil }, Log: log, Problems: problems})
	expectQuiet := func(key string) {
		t.Helper()
		m.Check()
		if got := problems.LastError(problem.CertificateExpiring); got != "" || certs.Leaves()[0].Key != key {
			t.Errorf("%s: the problem is %q", key, got)
		}
	}
	pair := expiringCertificate(t)
	certs.SetAutoCert(&tlsconfig.AutoCert{Pair: pair})
	expectQuiet("auto_encrypt")
	certs.SetEnrolled(tlsconfig.Enrolled{Pair: pair, RPCPair: pair})
	expectQuiet("enrollment")
}

// expiringCertificate returns a certificate with less than a fifth of its lifetime left, because its start is backdated.
func expiringCertificate(t *testing.T) *tls.Certificate {
	t.Helper()
	ca, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	leaf := tlsconfig.AgentLeaf("server", "dc1", "consul")
	leaf.Valid = 10 * time.Second
	issued, err := tlsconfig.Issue(ca, leaf)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(issued.Cert, issued.Key)
	if err != nil {
		t.Fatal(err)
	}
	return &pair
}
