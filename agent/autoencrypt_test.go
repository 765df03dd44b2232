package agent

import (
	"crypto/tls"
	"net/http"
	"testing"
	"time"

	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
)

// The built-in CA signs for both agents and services. A service certificate is valid only in the mesh, not for HTTPS or RPC.
func TestServiceCertificateIsRejectedForAgentTraffic(t *testing.T) {
	v := newTestCerts(t)
	s, address := startSecure(t, v, "auto_encrypt { allow_tls = true }")
	csr, key, err := ca.NewRequest(ca.PlaceholderDomain, "dc1", "c1", []string{"localhost"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := ca.SignMethod.Call(timeoutCtx(t), s.caller, rpc.Header{}, &ca.SignRequest{Node: "c1", CSR: string(csr)})
	if err != nil {
		t.Fatal(err)
	}
	with := func(cert, key string) *tls.Config {
		pair := must(tls.X509KeyPair([]byte(cert), []byte(key)))
		c := v.client("")
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
		return c
	}
	httpsAccepts := func(c *tls.Config) bool {
		transport := &http.Transport{TLSClientConfig: c.Clone()}
		defer transport.CloseIdleConnections()
		resp, err := (&http.Client{Transport: transport, Timeout: waitTimeout}).Get("https://" + address + "/v1/status/leader")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	}
	agent := with(signed.Cert, string(key))
	s.eventually("HTTPS accepts an agent certificate", func() bool { return httpsAccepts(agent) })
	if !acceptsProtocol(t, s.rpcAddr(), agent, rpc.ProtocolCalls) {
		t.Error("RPC rejected an agent certificate")
	}
	leaf := s.leafOf("web")
	service := with(leaf.CertPEM, leaf.PrivateKeyPEM)
	if httpsAccepts(service) {
		t.Error("HTTPS accepted a service certificate")
	}
	if acceptsProtocol(t, s.rpcAddr(), service, rpc.ProtocolCalls) {
		t.Error("RPC accepted a service certificate")
	}
}

func TestAgentCertificateSurvivesTrustDomainChange(t *testing.T) {
	v := newTestCerts(t)
	s, _ := startSecure(t, v, "auto_encrypt { allow_tls = true }")
	newAgent := func() *tls.Config {
		csr, key, err := ca.NewRequest(ca.PlaceholderDomain, "dc1", "c1", nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		signed := must(ca.SignMethod.Call(timeoutCtx(t), s.caller, rpc.Header{}, &ca.SignRequest{Node: "c1", CSR: string(csr)}))
		pair := must(tls.X509KeyPair([]byte(signed.Cert), key))
		c := v.client("")
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
		return c
	}
	before := newAgent()
	next := must(ca.Generate("99999999-2222-3333-4444-555555555555", time.Now()))
	for old := range ca.RootTable.All(s.server.Raft.DB().Read()) {
		must(s.server.Raft.Apply(timeoutCtx(t), &ca.SetIssuer{Replaces: old.SigningKeyID, Root: next.Root, Key: next.Authority.PrivateKey}))
	}
	after := newAgent()
	s.eventually("the new root is trusted", func() bool { return acceptsProtocol(t, s.rpcAddr(), after, rpc.ProtocolCalls) })
	if !acceptsProtocol(t, s.rpcAddr(), before, rpc.ProtocolCalls) {
		t.Error("the certificate from the former trust domain was rejected")
	}
}
