package consulrpc

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/tlsconfig"
)

// caVolatile lists the fields that depend on generated keys or the time.
var caVolatile = []string{"ActiveRootID", "TrustDomain", "ExternalTrustDomain", "ClusterID", "ID", "SerialNumber", "SigningKeyID",
	"NotBefore", "NotAfter", "RootCert", "CertPEM", "ValidAfter", "ValidBefore", "ServiceURI", "AgentURI"}

func awaitTrustDomain(s *Server) (domain string) {
	Eventually(s.t, "the CA is initialized", func() bool {
		domain = s.MustCall("ConnectCA.Roots", Map{}).(Map)["TrustDomain"].(string)
		return domain != ""
	})
	return domain
}

func newCSR(t *testing.T, uri string, names ...string) string {
	id, err := url.Parse(uri)
	must(t, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{URIs: []*url.URL{id}, DNSNames: names}, key)
	must(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
}

func TestCAReplay(t *testing.T) {
	s := Start(t, ACLs)
	domain := awaitTrustDomain(s)
	for _, r := range Load(t, "ca") {
		want, _ := r.Reply()
		if r.Method == "ConnectCA.Roots" && len(want.(Map)["Roots"].([]any)) > 1 {
			continue // recorded after a root rotation
		}
		if args := r.Args().(Map); r.Method == "ConnectCA.Sign" {
			expectRPCError(t, s, r.Method, args, "CSR must be for the URI")
			args["CSR"] = newCSR(t, fmt.Sprintf("spiffe://%s/ns/default/dc/dc1/svc/%s", domain, want.(Map)["Service"]))
			r.RequestRaw = Request(r.Method, args)
		}
		s.Replay(r, caVolatile...)
	}
}

func TestCASignAuthorizesEachKind(t *testing.T) {
	s := Start(t, ACLs)
	base := "spiffe://" + awaitTrustDomain(s)
	tokens := Map{
		"ServiceURI": aclSecretFor(s, "service", `service "web" { policy = "write" }`),
		"AgentURI":   aclSecretFor(s, "node", `node "web" { policy = "write" }`),
		"KindURI":    aclSecretFor(s, "mesh", `mesh = "write"`),
	}
	for _, c := range []struct{ field, host, path, name string }{
		{"ServiceURI", base, "/ns/default/dc/dc1/svc/web", "*.ingress.consul."},
		{"AgentURI", "spiffe://unknown", "/agent/client/dc/dc1/id/web", "localhost"},
		{"KindURI", base, "/gateway/mesh/dc/dc1", "*.example.com"},
	} {
		for field, token := range tokens {
			args := Map{"Token": token, "CSR": newCSR(t, c.host+c.path, c.name)}
			if field != c.field {
				expectRPCError(t, s, "ConnectCA.Sign", args, "Permission denied")
			} else if uri := s.MustCall("ConnectCA.Sign", args).(Map)[field]; uri != base+c.path {
				t.Errorf("%s = %v, want %s", field, uri, base+c.path)
			}
		}
		for _, name := range []string{"server.dc1.consul", "*.dc1.consul", "Server.dc2.consul."} {
			expectRPCError(t, s, "ConnectCA.Sign", Map{"Token": ManagementToken, "CSR": newCSR(t, base+c.path, name)}, "cannot include the name")
		}
		foreign := newCSR(t, base+strings.Replace(c.path, "dc1", "dc2", 1))
		expectRPCError(t, s, "ConnectCA.Sign", Map{"Token": ManagementToken, "CSR": foreign}, "CSR must be for the URI")
	}
	for _, uri := range []string{base, base + "/agent/server/dc/dc1"} {
		expectRPCError(t, s, "ConnectCA.Sign", Map{"Token": ManagementToken, "CSR": newCSR(t, uri)}, "CSR must be for a service")
	}
}

func TestCAPrivateKeyIsNeverReturned(t *testing.T) {
	s := Start(t)
	root := newTestCA(t, &url.URL{Scheme: "spiffe", Host: awaitTrustDomain(s)})
	s.MustCall("ConnectCA.ConfigurationSet", Map{"Config": Map{"Provider": "consul", "Config": Map{"PrivateKey": root.Key, "RootCert": root.Cert}}})
	for _, method := range []string{"ConnectCA.Roots", "ConnectCA.ConfigurationGet"} {
		if reply := fmt.Sprint(s.MustCall(method, Map{})); strings.Contains(reply, "PRIVATE KEY") {
			t.Errorf("%s returned a private key: %s", method, reply)
		}
	}
}

func newTestCA(t *testing.T, id *url.URL) tlsconfig.Pair {
	root, err := tlsconfig.NewCA(tlsconfig.CAOptions{URI: id, Valid: 10000 * time.Hour})
	must(t, err)
	return root
}
