package consulrpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"lictor/internal/enrollment"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

// startBehindGateway runs a server that federates through mesh gateways, and whose direct connections need no certificate.
func (c transportCA) startBehindGateway() *Server {
	return Start(c.t, c.serverConfig(false), `auto_encrypt { allow_tls = true } connect { enabled = true enable_mesh_gateway_wan_federation = true }`)
}

// dialAsGateway opens a connection as a mesh gateway delivers it.
func (c transportCA) dialAsGateway(s *Server, alpn string) *tls.Conn {
	pair := c.issue("server")
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	must(c.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(c.root.Cert)
	conn, err := net.Dial("tcp", s.Addr)
	must(c.t, err)
	c.t.Cleanup(func() { conn.Close() })
	return tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: "server.dc1.consul", Certificates: []tls.Certificate{cert}, NextProtos: []string{alpn}})
}

func TestGatewayCarriesConsulsProtocols(t *testing.T) {
	authority := newTransportCA(t)
	s := authority.startBehindGateway()
	awaitTransportLog(t, s, "s1.server.dc1.consul") // the name that the certificate lacks
	must(t, probeTransport(t, authority.dialAsGateway(s, "consul/rpc-multi")))

	s.HTTP("PUT", "/v1/catalog/register", grpcRegistration)
	secure := authority.dialAsGateway(s, "consul/rpc-grpc")
	c := dialGRPCWith(t, func(context.Context) (net.Conn, error) { return withoutProtocolByte{secure}, nil })
	c.expect(c.subscribe("", "dc1"), "register", 0)

	assertSnapshotRoundTrip(t, s, func(request, archive []byte) (Map, []byte) {
		conn := authority.dialAsGateway(s, "consul/rpc-snapshot")
		return transferSnapshotOn(t, conn, conn.NetConn(), request, archive)
	})
}

// A withoutProtocolByte drops the protocol byte that dialGRPCWith writes.
type withoutProtocolByte struct{ net.Conn }

func (c withoutProtocolByte) Write(p []byte) (int, error) {
	if string(p) == "\x08" {
		return 1, nil
	}
	return c.Conn.Write(p)
}

func TestGatewayCarriesNoCredentialsAndNoRaft(t *testing.T) {
	authority := newTransportCA(t)
	s := authority.startBehindGateway()
	consul := NewClient(t, authority.dialAsGateway(s, "consul/rpc-multi"))
	for _, name := range []string{"AutoEncrypt.Sign", "AutoConfig.InitialConfiguration", "KVS.Get"} {
		err := consul.CallInto(name, Map{}, new(any))
		if refused := fmt.Sprint(err) == rpc.ErrThroughGateway.Error(); refused != strings.HasPrefix(name, "Auto") {
			t.Errorf("Consul's %s: %v", name, err)
		}
	}

	pool := rpc.NewPool(rpc.PoolConfig{Log: slog.New(slog.DiscardHandler), Dial: func(context.Context, rpc.Target) (net.Conn, error) {
		return authority.dialAsGateway(s, "lictor/rpc"), nil
	}})
	defer pool.Stop()
	for name, want := range map[string]string{
		ca.SignMethod.Name:             "not served through mesh gateways",
		ca.AutoConfigMethod.Name:       "not served through mesh gateways",
		enrollment.EnrollMethod.Name:   "not served through mesh gateways",
		enrollment.SyncMethod.Name:     "not served through mesh gateways",
		raftstore.ProbeMethod.Name:     "requires a server certificate",
		raftstore.ReadIndexMethod.Name: "requires a server certificate",
	} {
		_, err := pool.Call(t.Context(), rpc.Target{Address: s.Addr}, rpc.Header{Direct: true}, name, nil)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestClientHelloIsRefusedWithoutGatewayFederation(t *testing.T) {
	authority := newTransportCA(t)
	s := authority.start(false)
	if authority.dialAsGateway(s, "consul/rpc-multi").Handshake() == nil {
		t.Error("the server completed the handshake")
	}
	if strings.Contains(s.Log(), "mesh gateway") {
		t.Errorf("the log mentions mesh gateways:\n%s", s.Log())
	}
}
