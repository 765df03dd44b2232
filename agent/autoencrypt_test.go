package agent

import (
	"crypto/tls"
	"net/http"
	"testing"
	"time"

	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
)

// The authority in the replicated state signs for agents and for services. Agents are accepted with that; a service's certificate
// is for calls in the mesh, and opens neither HTTPS nor port 8300.
func TestServicesAreNoAgents(t *testing.T) {
	v := newVault(t)
	s, address := startSecure(t, v, "auto_encrypt { allow_tls = true }")
	csr, key, err := ca.NewRequest("dc1", "c1", []string{"localhost"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := ca.SignMethod.Call(within(t), s.caller, rpc.Header{}, &ca.SignRequest{Node: "c1", CSR: string(csr)})
	if err != nil {
		t.Fatal(err)
	}
	with := func(cert, key string) *tls.Config {
		pair := must(tls.X509KeyPair([]byte(cert), []byte(key)))
		c := v.client("")
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
		return c
	}
	answered := func(c *tls.Config) bool {
		transport := &http.Transport{TLSClientConfig: c.Clone()}
		defer transport.CloseIdleConnections()
		answer, err := (&http.Client{Transport: transport, Timeout: patience}).Get("https://" + address + "/v1/status/leader")
		if err != nil {
			return false
		}
		answer.Body.Close()
		return answer.StatusCode == http.StatusOK
	}
	agent := with(signed.Cert, string(key))
	s.eventually("an agent is answered over HTTPS", func() bool { return answered(agent) })
	if !speak(t, s.rpcAddr(), agent, rpc.ProtocolCalls) {
		t.Error("an agent makes no calls")
	}
	leaf := s.leafOf("web")
	service := with(leaf.CertPEM, leaf.PrivateKeyPEM)
	if answered(service) {
		t.Error("a service is answered over HTTPS")
	}
	if speak(t, s.rpcAddr(), service, rpc.ProtocolCalls) {
		t.Error("a service makes calls")
	}
}

func TestAgentCertificateSurvivesTrustDomainChange(t *testing.T) {
	v := newVault(t)
	s, _ := startSecure(t, v, "auto_encrypt { allow_tls = true }")
	newAgent := func() *tls.Config {
		csr, key, err := ca.NewRequest("dc1", "c1", nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		signed := must(ca.SignMethod.Call(within(t), s.caller, rpc.Header{}, &ca.SignRequest{Node: "c1", CSR: string(csr)}))
		pair := must(tls.X509KeyPair([]byte(signed.Cert), key))
		c := v.client("")
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
		return c
	}
	before := newAgent()
	next := must(ca.Generate("99999999-2222-3333-4444-555555555555", time.Now()))
	for old := range ca.RootTable.All(s.server.Raft.DB().Read()) {
		must(s.server.Raft.Apply(within(t), &ca.SetIssuer{Replaces: old.SigningKeyID, Root: next.Root, Key: next.Authority.PrivateKey}))
	}
	after := newAgent()
	s.eventually("the new root is trusted", func() bool { return speak(t, s.rpcAddr(), after, rpc.ProtocolCalls) })
	if !speak(t, s.rpcAddr(), before, rpc.ProtocolCalls) {
		t.Error("the certificate from the former trust domain was rejected")
	}
}
