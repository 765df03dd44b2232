package main

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/wanroute"
)

// Servers and services share the mesh gateways, but neither accepts the other's certificates.
func TestGatewayFederationLeavesBuiltInProxiesUnchanged(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})
	must(err)
	leaf := tlsconfig.AgentLeaf("server", "dc1", "consul")
	leaf.Valid = time.Hour
	pair, err := tlsconfig.Issue(ca, leaf)
	must(err)
	server, err := tls.X509KeyPair(pair.Cert, pair.Key)
	must(err)
	write := func(pem []byte) string {
		path := filepath.Join(t.TempDir(), "file.pem")
		must(os.WriteFile(path, pem, 0o600))
		return path
	}
	m := newTestMesh(t, fmt.Sprintf(`connect { enabled = true enable_mesh_gateway_wan_federation = true }
		tls { internal_rpc { ca_file = %q cert_file = %q key_file = %q } }`, write(ca.Cert), write(pair.Cert), write(pair.Key)))
	var status wanroute.Status
	must(m.api.Get(t.Context(), "/v1/operator/gateway-federation", nil, &status))
	if !status.InEffect {
		t.Fatalf("the feature is not in effect: %+v", status)
	}
	m.put("agent/service/register", `{"Name":"gateway","Kind":"mesh-gateway","Port":%d,"Meta":{"consul-wan-federation":"1"}}`, m.echo("gateway"))

	_, public := m.sidecar("db", "db1")
	_, upstream := m.upstream("db")
	m.connect(upstream, "db1")

	// exchange returns the first line of the response. With TLS 1.3, only a read shows that the certificate was refused.
	exchange := func(address string, cert tls.Certificate, alpn ...string) (string, error) {
		conn, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true, NextProtos: alpn,
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }})
		if err != nil {
			return "", err
		}
		defer conn.Close()
		must(conn.SetDeadline(time.Now().Add(time.Minute)))
		return bufio.NewReader(conn).ReadString('\n')
	}
	sidecar := fmt.Sprint("127.0.0.1:", public)
	if banner, err := exchange(sidecar, m.leaf("web")); banner != "db1\n" {
		t.Errorf("a service's certificate at the sidecar: %q, %v", banner, err)
	}
	if banner, err := exchange(sidecar, server); tlsconfig.Classify(err) != tlsconfig.PeerAlert {
		t.Errorf("a server's certificate at the sidecar: %q, %v", banner, err)
	}
	var leader string
	must(m.api.Get(t.Context(), "/v1/status/leader", nil, &leader))
	if _, err := exchange(leader, m.leaf("web"), "lictor/rpc"); tlsconfig.Classify(err) != tlsconfig.PeerAlert {
		t.Errorf("a service's certificate at the server: %v", err)
	}

	m.entry("service-intentions", "db", `"Sources":[{"Name":"web","Action":"deny"}]`)
	eventually(t, "the intention denies connections", func() bool { return meshBanner(upstream) == "" })
}
