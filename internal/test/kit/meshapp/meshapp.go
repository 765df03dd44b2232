// Package meshapp has the applications that the suites of the built-in proxy and of Envoy both put into a service mesh.
package meshapp

import (
	"crypto/tls"

	"lictor/internal/test/kit/proccluster"
)

// ClientTLS returns the configuration of a client that has the current certificate of a service and trusts any server.
func ClientTLS(t proccluster.TB, agent *proccluster.API, service string) *tls.Config {
	t.Helper()
	var leaf struct{ CertPEM, PrivateKeyPEM string }
	proccluster.Must(t, agent.Call("GET", "/v1/agent/connect/ca/leaf/"+service, nil, &leaf))
	certificate, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	proccluster.Must(t, err)
	return &tls.Config{Certificates: []tls.Certificate{certificate}, InsecureSkipVerify: true}
}
