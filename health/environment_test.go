package health

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"lictor/catalog"
)

func TestRSAKeyExchangeIsTheLastChoice(t *testing.T) {
	cert, agent := tlsServer(t, http.NotFoundHandler())
	isRSA := func(id uint16) bool { return strings.HasPrefix(tls.CipherSuiteName(id), "TLS_RSA_") }
	isECDHE := func(id uint16) bool { return strings.HasPrefix(tls.CipherSuiteName(id), "TLS_ECDHE_") }
	old := &tls.Config{Certificates: cert.TLS.Certificates, MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_GCM_SHA256},
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if n := slices.IndexFunc(hello.CipherSuites, isRSA); n == 0 || (n > 0 && slices.ContainsFunc(hello.CipherSuites[n:], isECDHE)) {
				t.Errorf("RSA key exchange is not offered after ECDHE: %x", hello.CipherSuites)
			}
			return nil, nil
		}}
	web := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	web.TLS = old
	web.StartTLS()
	defer web.Close()
	addr := grpcServer(t, grpc.Creds(credentials.NewTLS(old)))
	restricted := &tls.Config{RootCAs: agent.RootCAs, CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}}
	for _, d := range []catalog.CheckDefinition{{HTTP: web.URL}, {TCP: addr, TCPUseTLS: true}, {GRPC: addr, GRPCUseTLS: true}, {H2PING: addr}} {
		t.Run(d.Type(), func(t *testing.T) {
			contains(t, check(t, Config{AgentTLS: func() *tls.Config { return agent }}, d), "passing", "")
			contains(t, check(t, Config{AgentTLS: func() *tls.Config { return restricted }}, d), "critical", "handshake failure")
			d.TLSSkipVerify = true
			contains(t, check(t, Config{}, d), "passing", "")
		})
	}
	if agent.CipherSuites != nil {
		t.Error("a check changed the agent's cipher suites")
	}
}
