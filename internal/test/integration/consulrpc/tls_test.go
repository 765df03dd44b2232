package consulrpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/consulwire"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/mesh/ca"
)

// transportCA issues agent certificates.
type transportCA struct {
	t    *testing.T
	root tlsconfig.Pair
}

func newTransportCA(t *testing.T) transportCA {
	root, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})
	must(t, err)
	return transportCA{t, root}
}

func (c transportCA) issue(kind string) tlsconfig.Pair {
	leaf := tlsconfig.AgentLeaf(kind, "dc1", "consul")
	leaf.Valid = time.Hour
	pair, err := tlsconfig.Issue(c.root, leaf)
	must(c.t, err)
	return pair
}

// start runs a server with verify_incoming.
func (c transportCA) start(autoEncrypt bool) *Server {
	return Start(c.t, c.serverConfig(true), fmt.Sprintf("auto_encrypt { allow_tls = %t }", autoEncrypt))
}

func (c transportCA) serverConfig(verifyIncoming bool) string {
	dir, pair := c.t.TempDir(), c.issue("server")
	for name, pem := range map[string][]byte{"ca": c.root.Cert, "cert": pair.Cert, "key": pair.Key} {
		must(c.t, os.WriteFile(filepath.Join(dir, name), pem, 0o600))
	}
	return fmt.Sprintf(`tls { internal_rpc { ca_file = "%[1]s/ca" cert_file = "%[1]s/cert" key_file = "%[1]s/key"
		verify_incoming = %t verify_outgoing = true verify_server_hostname = true } }`, dir, verifyIncoming)
}

func (c transportCA) dial(s *Server, first byte, pair tlsconfig.Pair) net.Conn {
	var cert tls.Certificate
	if pair.Cert != nil {
		var err error
		cert, err = tls.X509KeyPair(pair.Cert, pair.Key)
		must(c.t, err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(c.root.Cert)
	return tls.Client(Dial(c.t, s.Addr, first), &tls.Config{RootCAs: roots, ServerName: "server.dc1.consul",
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }})
}

// probe makes an RPC with a client certificate.
func (c transportCA) probe(s *Server, pair tlsconfig.Pair) error {
	conn := c.dial(s, 3, pair)
	if _, err := conn.Write([]byte{4}); err != nil {
		return err
	}
	return probeTransport(c.t, conn)
}

func TestTransportVerifyIncoming(t *testing.T) {
	c := newTransportCA(t)
	s := c.start(false)
	must(t, c.probe(s, c.issue("client")))
	for name, pair := range map[string]tlsconfig.Pair{"no certificate": {}, "another CA": newTransportCA(t).issue("client")} {
		if c.probe(s, pair) == nil {
			t.Errorf("%s: the RPC was served", name)
		}
	}
	const yamuxPing = "\x00\x02\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00"
	for name, refused := range map[string]struct {
		conn net.Conn
		send string
	}{
		"plaintext RPC":          {Dial(t, s.Addr, 4), yamuxPing},
		"plaintext snapshot":     {Dial(t, s.Addr, 5), "\x80"},
		"plaintext gRPC":         {Dial(t, s.Addr, 8), "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"},
		"Raft inside TLS":        {c.dial(s, 3, c.issue("server")), "\x01\x00\x80"},
		"internal protocol byte": {c.dial(s, 4, c.issue("client")), "\x80\x00" + yamuxPing},
		"auto_encrypt is off":    {c.dial(s, 7, tlsconfig.Pair{}), string(Request("AutoEncrypt.Sign", Map{}))},
	} {
		refused.conn.Write([]byte(refused.send))
		if n, _ := io.ReadFull(refused.conn, make([]byte, 1)); n > 0 {
			t.Errorf("%s: the server replied", name)
		}
	}
}

func TestTransportBootstrapAllowsTwoMethods(t *testing.T) {
	c := newTransportCA(t)
	s := c.start(true)
	for name := range consulwire.Methods {
		err := RoundTrip(c.dial(s, 7, tlsconfig.Pair{}), Request(name, Map{}), new(any))
		refused := fmt.Sprint(err) == "Permission denied: this RPC requires a client certificate"
		if allowed := name == "AutoEncrypt.Sign" || name == "AutoConfig.InitialConfiguration"; refused == allowed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTransportTrustsImportedCA(t *testing.T) {
	c := newTransportCA(t)
	old, fresh := c.start(true), c.start(true)
	csr, key, err := ca.NewRequest(ca.PlaceholderDomain, "dc1", "c1", nil, nil)
	must(t, err)
	var signed struct{ IssuedCert struct{ CertPEM string } }
	Eventually(t, "the CA signs", func() bool {
		return RoundTrip(c.dial(old, 7, tlsconfig.Pair{}), Request("AutoEncrypt.Sign", Map{"Datacenter": "dc1", "CSR": csr}), &signed) == nil
	})
	agent := tlsconfig.Pair{Cert: []byte(signed.IssuedCert.CertPEM), Key: key}
	if c.probe(fresh, agent) == nil {
		t.Fatal("the certificate was trusted before the import")
	}
	fresh.HTTP("PUT", "/v1/snapshot", old.HTTP("GET", "/v1/snapshot?format=consul", ""))
	Eventually(t, "the imported CA is trusted", func() bool { return c.probe(fresh, agent) == nil })

	var service struct{ CertPEM, PrivateKeyPEM string }
	must(t, json.Unmarshal([]byte(old.HTTP("GET", "/v1/agent/connect/ca/leaf/web", "")), &service))
	if c.probe(fresh, tlsconfig.Pair{Cert: []byte(service.CertPEM), Key: []byte(service.PrivateKeyPEM)}) == nil {
		t.Error("a service certificate was accepted")
	}
}

func TestStreamsAndSnapshotsInsideTLS(t *testing.T) {
	authority := newTransportCA(t)
	s, pair := authority.start(false), authority.issue("client")
	s.HTTP("PUT", "/v1/catalog/register", grpcRegistration)
	secure := authority.dial(s, 3, pair)
	c := dialGRPCWith(t, func(context.Context) (net.Conn, error) { return secure, nil })
	c.expect(c.subscribe("", "dc1"), "register", 0)

	assertSnapshotRoundTrip(t, s, func(request, archive []byte) (Map, []byte) {
		conn := authority.dial(s, 3, pair).(*tls.Conn)
		return transferSnapshotOn(t, conn, conn.NetConn(), append([]byte{5}, request...), archive)
	})
}
