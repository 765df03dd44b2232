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

// Many servers choose by their own order, and HTTP/2 forbids RSA key exchange and CBC.
func TestServerThatPrefersRSAKeyExchangeIsNotOfferedIt(t *testing.T) {
	cert, agent := tlsServer(t, http.NotFoundHandler())
	preferring := func(suites ...uint16) *tls.Config {
		return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			c := &tls.Config{Certificates: cert.TLS.Certificates, MaxVersion: tls.VersionTLS12, NextProtos: []string{"h2"}}
			for _, id := range suites {
				if slices.Contains(hello.CipherSuites, id) {
					t.Errorf("the server could choose %s", tls.CipherSuiteName(id))
					c.CipherSuites = []uint16{id}
				}
			}
			return c, nil
		}}
	}
	web := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	web.TLS, web.EnableHTTP2 = preferring(tls.TLS_RSA_WITH_AES_128_GCM_SHA256), true
	web.StartTLS()
	defer web.Close()
	addr := web.Listener.Addr().String()
	rpc := grpcServer(t, grpc.Creds(credentials.NewTLS(preferring(tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA))))
	for _, d := range []catalog.CheckDefinition{{HTTP: web.URL}, {TCP: addr, TCPUseTLS: true}, {GRPC: rpc, GRPCUseTLS: true}, {H2PING: addr}} {
		t.Run(d.Type(), func(t *testing.T) {
			contains(t, check(t, Config{AgentTLS: func() *tls.Config { return agent }}, d), "passing", "")
			contains(t, check(t, Config{}, d), "critical", "x509") // an untrusted certificate is no reason to try again
		})
	}
}

func TestRSAKeyExchangeFollowsARefusalWithoutAnAlert(t *testing.T) {
	web := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	web.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if !slices.Contains(hello.CipherSuites, tls.TLS_RSA_WITH_AES_128_CBC_SHA) {
			hello.Conn.Close()
		}
		return nil, nil
	}}
	web.StartTLS()
	defer web.Close()
	contains(t, check(t, Config{}, catalog.CheckDefinition{HTTP: web.URL, TLSSkipVerify: true}), "passing", "")
}
