package rpc_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/pki"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/rpc"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type agentCA struct{ tlsconfig.Pair }

func newAgentCA() agentCA {
	return agentCA{must(tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour}))}
}

func (ca agentCA) issue(kind, datacenter string, names ...string) tlsconfig.Pair {
	leaf := tlsconfig.AgentLeaf(kind, datacenter, "consul")
	leaf.Valid, leaf.Names = time.Hour, append(leaf.Names, names...)
	return must(tlsconfig.Issue(ca.Pair, leaf))
}

// issueMesh returns a service's certificate that has a server name, as an ingress gateway's can.
func (ca agentCA) issueMesh(datacenter string) tlsconfig.Pair {
	key, keyPEM, err := pki.NewKey()
	if err != nil {
		panic(err)
	}
	signer := must(tls.X509KeyPair(ca.Cert, ca.Key))
	template := &x509.Certificate{SerialNumber: pki.NewSerial(), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"server." + datacenter + ".consul"},
		URIs: []*url.URL{{Scheme: "spiffe", Host: "1111.consul", Path: "/ns/default/dc/" + datacenter + "/svc/ingress"}}}
	return tlsconfig.Pair{Cert: []byte(must(pki.Sign(template, signer.Leaf, key.Public(), signer.PrivateKey))), Key: []byte(keyPEM)}
}

// config writes the files of an agent that sets none of the verify_ keys.
func (ca agentCA) config(t *testing.T, datacenter string, pair tlsconfig.Pair) tlsconfig.Config {
	write := func(pem []byte) string {
		path := filepath.Join(t.TempDir(), "file.pem")
		if err := os.WriteFile(path, pem, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	c := tlsconfig.Config{Datacenter: datacenter, Domain: "consul."}
	c.Protocols[tlsconfig.RPC] = tlsconfig.Settings{CAFile: write(ca.Cert), CertFile: write(pair.Cert), KeyFile: write(pair.Key)}
	return c
}

// dialer returns the configuration with which a server of dc2 dials dc1.
func (ca agentCA) dialer(t *testing.T, pair tlsconfig.Pair, node string) *tls.Config {
	return must(must(tlsconfig.Open(ca.config(t, "dc2", pair))).OutgoingGateway("dc1", node))
}

// A gatewayMux is the RPC port of a server in dc1. Each listener writes a line about the connection, and then echoes.
type gatewayMux struct {
	t        *testing.T
	ca       agentCA
	certs    *tlsconfig.Store
	mux      *rpc.Mux
	address  string
	off      atomic.Bool
	hellos   atomic.Int32 // connections that started with a ClientHello
	shortcut atomic.Bool  // whether the queue was told that a connection comes from a server's host
	log      bytes.Buffer // read it after closing mux
}

func newGatewayMux(t *testing.T, limits rpc.Limits) *gatewayMux {
	g := &gatewayMux{t: t, ca: newAgentCA()}
	g.certs = must(tlsconfig.Open(g.ca.config(t, "dc1", g.ca.issue("server", "dc1"))))
	limits.Handshake = time.Minute
	limits.Security = rpc.Security{Incoming: g.certs.Incoming(tlsconfig.RPC), Unauthenticated: g.certs.IncomingUnauthenticated(),
		Server: g.certs.VerifyServer, GatewayPeer: g.certs.VerifyGatewayPeer, Gateway: func() *tls.Config {
			if g.hellos.Add(1); g.off.Load() {
				return nil
			}
			return g.certs.IncomingGateway()
		}}
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	g.address = l.Addr().String()
	log := slog.New(slog.NewTextHandler(&g.log, nil))
	limits.Problems = problem.NewTracker(log, problem.Kinds())
	t.Cleanup(limits.Problems.Stop)
	g.mux = rpc.NewMux(l, "us", log, limits)
	g.mux.QueueHandshakes(fairqueue.New(1), func(host string) bool {
		g.shortcut.Store(host == "127.0.0.1")
		return host == "127.0.0.1"
	})
	for name, protocol := range map[string]byte{"raft": rpc.ProtocolRaft, "calls": rpc.ProtocolCalls, "bulk": rpc.ProtocolBulk, "gossip": rpc.ProtocolGossip,
		"yamux": rpc.ProtocolConsulRPC, "grpc": rpc.ProtocolConsulGRPC, "snapshot": rpc.ProtocolConsulSnapshot, "bootstrap": rpc.ProtocolConsulBootstrap} {
		go describeConns(g.mux.Protocol(protocol), name)
	}
	g.mux.Serve()
	t.Cleanup(func() { g.mux.Close() })
	return g
}

func describeConns(l net.Listener, name string) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			if c, ok := conn.(*rpc.GatewayGossipConn); ok {
				fmt.Fprintf(conn, "%s %s packets=%t %s\n", name, c.PeerDatacenter(), c.ConsulPackets(), c.PeerIdentity())
			} else {
				p := rpc.PeerOf(conn)
				fmt.Fprintf(conn, "%s gateway=%t server=%t %s\n", name, p.Gateway, p.Server, p.Address)
			}
			_, _ = io.Copy(conn, conn)
		}()
	}
}

func readLine(conn net.Conn) (string, error) {
	var line []byte
	for b := make([]byte, 1); ; line = append(line, b[0]) {
		if _, err := io.ReadFull(conn, b); err != nil || b[0] == '\n' {
			return string(line), err
		}
	}
}

// connect is a client that uses only package tls. It returns the listener's line.
func (g *gatewayMux) connect(pair tlsconfig.Pair, alpn, send string) (net.Conn, string, error) {
	c := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "server.dc1.consul", NextProtos: strings.Fields(alpn)}
	c.RootCAs.AppendCertsFromPEM(g.ca.Cert)
	if pair.Cert != nil {
		cert := must(tls.X509KeyPair(pair.Cert, pair.Key))
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
	}
	conn := tls.Client(dial(g.t, g.address), c)
	if _, err := conn.Write([]byte(send)); err != nil {
		return nil, "", err
	}
	line, err := readLine(conn)
	return conn, line, err
}

func (g *gatewayMux) accepts(pair tlsconfig.Pair, alpn, send string) bool {
	_, _, err := g.connect(pair, alpn, send)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		g.t.Fatalf("ALPN %q: the connection was neither served nor closed", alpn)
	}
	return err == nil
}

var gatewayOpenings = []struct{ alpn, preamble, want string }{
	{"consul/rpc-multi", "", "yamux gateway=true server=false"},
	{"consul/rpc-grpc", "", "grpc gateway=true server=false"},
	{"consul/rpc-snapshot", "", "snapshot gateway=true server=false"},
	{"consul/wan-gossip/stream", "", "gossip dc2 packets=false"},
	{"consul/wan-gossip/packet", "", "gossip dc2 packets=true"},
	{"lictor/rpc", "\x02\x02us", "calls gateway=true server=false"},
	{"lictor/rpc", "\x03\x00", "bulk gateway=true server=false"},
	{"consul/wan-gossip/packet lictor/rpc", "\x06\x00", "gossip dc2 packets=false"},
}

func TestGatewayALPNSelectsListener(t *testing.T) {
	g := newGatewayMux(t, rpc.Limits{})
	pair := g.ca.issue("server", "dc1", "server.dc2.consul")
	identity := "server.dc2/" + must(tlsconfig.Parse(pair.Cert))[0].SerialNumber.Text(16)
	for _, o := range gatewayOpenings {
		conn, line, err := g.connect(pair, o.alpn, o.preamble+"content\n")
		if want := o.want + " " + identity; err != nil || line != want {
			t.Fatalf("%s: got %q, %v; want %q", o.alpn, line, err, want)
		}
		if echoed, err := readLine(conn); echoed != "content" {
			t.Errorf("%s: the listener read %q, %v", o.alpn, echoed, err)
		}
		if g.shortcut.Load() {
			t.Errorf("%s: the gateway's address let the handshake skip the queue", o.alpn)
		}
	}
	if !rpc.IsGatewayPeer(identity) || rpc.IsGatewayPeer("127.0.0.1") {
		t.Error("IsGatewayPeer does not tell a certificate from an address")
	}
}

func TestGatewayRequiresServerCertificate(t *testing.T) {
	g, mesh := newGatewayMux(t, rpc.Limits{}), newAgentCA()
	g.certs.TrustMeshCA(tlsconfig.MeshCA{Roots: must(tlsconfig.Parse(mesh.Cert)), IsAgent: func(*x509.Certificate) bool { return true }})
	for name, pair := range map[string]tlsconfig.Pair{
		"no certificate":                    {},
		"a client agent":                    g.ca.issue("client", "dc2"),
		"the CLI":                           g.ca.issue("cli", "dc2"),
		"only a node's name":                g.ca.issue("client", "dc2", "s1.server.dc2.consul"),
		"another domain":                    g.ca.issue("client", "dc2", "server.dc2.example"),
		"another CA":                        newAgentCA().issue("server", "dc2"),
		"the mesh CA":                       mesh.issue("server", "dc2"),
		"a service, with a root in ca_file": g.ca.issueMesh("dc2"),
	} {
		for _, o := range gatewayOpenings {
			if g.accepts(pair, o.alpn, o.preamble) {
				t.Errorf("%s passed with ALPN %s", name, o.alpn)
			}
		}
	}
}

func TestGatewayRefusesOtherProtocols(t *testing.T) {
	g := newGatewayMux(t, rpc.Limits{})
	local := g.ca.issue("server", "dc1")
	for _, alpn := range []string{"", "h2", "consul/raft", "consul/rpc-single"} {
		if g.accepts(local, alpn, "\x02\x00") {
			t.Errorf("ALPN %q passed", alpn)
		}
	}
	for _, protocol := range []byte{0, rpc.ProtocolRaft, 4, 5, 7, 8, 0x16, rpc.ProtocolGossipPackets, rpc.ProtocolConsulRPC, rpc.ProtocolConsulBootstrap} {
		if g.accepts(local, "lictor/rpc", string([]byte{protocol, 0})) {
			t.Errorf("protocol %d passed", protocol)
		}
	}
	if g.accepts(local, "lictor/rpc", "\x02\x04them") {
		t.Error("a connection for another node ID passed")
	}
	if _, line, err := g.connect(local, "lictor/rpc", "\x02\x00"); !strings.HasPrefix(line, "calls gateway=true server=false") {
		t.Errorf("a local server's certificate: %q, %v", line, err)
	}
}

func TestGatewayFollowsActivationAndReload(t *testing.T) {
	g := newGatewayMux(t, rpc.Limits{})
	old := g.ca.issue("server", "dc2")
	g.off.Store(true)
	if _, err := rpc.OpenGateway(t.Context(), dial(t, g.address), g.ca.dialer(t, old, "s1"), 0); !errors.Is(err, rpc.ErrGatewayClosed) {
		t.Errorf("without the feature: %v", err)
	}
	g.off.Store(false)
	if !g.accepts(old, "consul/rpc-multi", "") {
		t.Error("refused once the feature is in effect")
	}
	g.ca = newAgentCA()
	if err := g.certs.Load(g.ca.config(t, "dc1", g.ca.issue("server", "dc1"))); err != nil {
		t.Fatal(err)
	}
	if g.accepts(old, "consul/rpc-multi", "") || !g.accepts(g.ca.issue("server", "dc2"), "consul/rpc-multi", "") {
		t.Error("the reloaded CA does not decide")
	}
}

func TestGatewayCountsConnectionsByCertificate(t *testing.T) {
	g := newGatewayMux(t, rpc.Limits{MaxConnsPerClient: 1})
	first, second := g.ca.issue("server", "dc2"), g.ca.issue("server", "dc2")
	if !g.accepts(first, "consul/rpc-multi", "") || g.accepts(first, "lictor/rpc", "\x02\x00") {
		t.Error("a certificate does not get exactly one connection")
	}
	if !g.accepts(second, "consul/rpc-multi", "") {
		t.Error("another server behind the same gateway was refused")
	}
	local := dial(t, g.address)
	must(local.Write([]byte("\x02\x00")))
	if line, err := readLine(local); !strings.HasSuffix(line, " 127.0.0.1") {
		t.Errorf("the agent on the gateway's host: %q, %v", line, err)
	}
}

func TestGatewayHandshakesDisplaceOnlyEachOther(t *testing.T) {
	const limit = 4
	g := newGatewayMux(t, rpc.Limits{MaxPendingHandshakes: limit})
	pair := g.ca.issue("server", "dc2")
	verified, _, err := g.connect(pair, "consul/rpc-multi", "")
	if err != nil {
		t.Fatal(err)
	}
	local := dial(t, g.address) // has sent no preamble yet
	closed := make(chan struct{}, 3*limit)
	for i := range int32(cap(closed)) {
		stalled := dial(t, g.address)
		must(stalled.Write([]byte{0x16, 3, 1}))
		go func() {
			_, _ = stalled.Read(make([]byte, 1))
			closed <- struct{}{}
		}()
		for g.hellos.Load() < i+2 {
			time.Sleep(time.Millisecond)
		}
		if i >= limit {
			<-closed
		}
	}
	must(local.Write([]byte("\x02\x00")))
	if _, err := readLine(local); err != nil {
		t.Errorf("the agent on the gateway's host was displaced: %v", err)
	}
	must(verified.Write([]byte("open\n")))
	if line, err := readLine(verified); line != "open" || !g.accepts(pair, "consul/rpc-multi", "") {
		t.Errorf("a verified server was displaced: %v", err)
	}
}

func TestGatewayRefusalsDoNotFloodTheLog(t *testing.T) {
	g := newGatewayMux(t, rpc.Limits{})
	client, server := g.ca.issue("client", "dc2"), g.ca.issue("server", "dc2")
	for range 10 {
		g.accepts(server, strings.Repeat(strings.Repeat("x", 200)+" ", 50), "")
		g.accepts(client, "consul/rpc-multi", "")
		g.accepts(server, "lictor/rpc", "\x01\x00")
	}
	g.mux.Close()
	if log := g.log.String(); strings.Count(log, "\n") != 2 || strings.Count(log, "problem=rpc_refused") != 2 || len(log) > 2500 {
		t.Errorf("want one short line for each cause:\n%s", log)
	}
}

// serveOnce is a server that uses only package tls, as Consul's does. It replies with what the client offered, and then echoes.
func serveOnce(t *testing.T, pair tlsconfig.Pair, alpn ...string) net.Conn {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	client, raw := dial(t, l.Addr().String()), must(l.Accept())
	var offered string
	cert := must(tls.X509KeyPair(pair.Cert, pair.Key))
	c := &tls.Config{NextProtos: alpn, ClientAuth: tls.RequireAnyClientCert, GetCertificate: func(h *tls.ClientHelloInfo) (*tls.Certificate, error) {
		offered = fmt.Sprintln(h.ServerName, h.SupportedProtos)
		return &cert, nil
	}}
	conn := tls.Server(raw, c)
	go func() {
		defer conn.Close()
		if conn.Handshake() == nil {
			_, _ = io.Copy(conn, io.MultiReader(strings.NewReader(offered), conn))
		}
	}()
	return client
}

func TestOpenGatewaySpeaksConsulsWireFormat(t *testing.T) {
	ca := newAgentCA()
	server := ca.issue("server", "dc1", "server.server.dc1.consul")
	for _, c := range []struct {
		protocol              byte
		node, alpn, offer, in string
	}{
		{rpc.ProtocolConsulRPC, "s1", "consul/rpc-multi", "s1.server.dc1.consul [consul/rpc-multi]", ""},
		{rpc.ProtocolConsulGRPC, "s1", "consul/rpc-grpc", "s1.server.dc1.consul [consul/rpc-grpc]", ""},
		{rpc.ProtocolConsulSnapshot, "s1", "consul/rpc-snapshot", "s1.server.dc1.consul [consul/rpc-snapshot]", ""},
		{rpc.ProtocolGossipStream, "", "consul/wan-gossip/stream", "server.dc1.consul [lictor/rpc consul/wan-gossip/stream]", ""},
		{rpc.ProtocolGossipPackets, "server", "consul/wan-gossip/packet", "server.server.dc1.consul [lictor/rpc consul/wan-gossip/packet]", ""},
		{rpc.ProtocolGossipPackets, "s1", "lictor/rpc", "s1.server.dc1.consul [lictor/rpc consul/wan-gossip/packet]", "\x06\x00"},
		{0, "s1", "lictor/rpc", "s1.server.dc1.consul [lictor/rpc]", ""},
	} {
		conn, err := rpc.OpenGateway(t.Context(), serveOnce(t, server, c.alpn), ca.dialer(t, ca.issue("server", "dc2"), c.node), c.protocol)
		if err != nil {
			t.Fatalf("%s: %v", c.alpn, err)
		}
		must(conn.Write([]byte("content\n")))
		if offer, in := must(readLine(conn)), must(readLine(conn)); offer != c.offer || in != c.in+"content" {
			t.Errorf("%s: the server got %q and %q", c.alpn, offer, in)
		}
		g, ok := conn.(*rpc.GatewayGossipConn)
		if ok != strings.Contains(c.offer, "gossip") || (ok && (g.PeerDatacenter() != "dc1" || g.ConsulPackets() != strings.HasSuffix(c.alpn, "packet"))) {
			t.Errorf("%s: got %#v", c.alpn, conn)
		}
	}
}

func TestOpenGatewayNamesTheFailedStep(t *testing.T) {
	ca := newAgentCA()
	steps := []error{rpc.ErrGatewayClosed, rpc.ErrGatewayWrongName, rpc.ErrGatewayUntrusted, rpc.ErrGatewayRefused}
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	noRoute := dial(t, l.Addr().String())
	must(l.Accept()).Close()
	silent := dial(t, l.Addr().String())
	silent.SetDeadline(time.Now())
	for name, c := range map[string]struct {
		conn net.Conn
		want error
	}{
		"no route":           {noRoute, rpc.ErrGatewayClosed},
		"timeout":            {silent, os.ErrDeadlineExceeded},
		"another datacenter": {serveOnce(t, ca.issue("server", "dc3", "s1.server.dc1.consul"), "lictor/rpc"), rpc.ErrGatewayWrongName},
		"a client agent":     {serveOnce(t, ca.issue("client", "dc1"), "lictor/rpc"), rpc.ErrGatewayWrongName},
		"another CA":         {serveOnce(t, newAgentCA().issue("server", "dc1"), "lictor/rpc"), rpc.ErrGatewayUntrusted},
		"a service":          {serveOnce(t, ca.issueMesh("dc1"), "lictor/rpc"), rpc.ErrGatewayUntrusted},
		"another ALPN name":  {serveOnce(t, ca.issue("server", "dc1"), "consul/rpc-multi"), rpc.ErrGatewayRefused},
		"no ALPN":            {serveOnce(t, ca.issue("server", "dc1")), rpc.ErrGatewayRefused},
	} {
		_, err := rpc.OpenGateway(t.Context(), c.conn, ca.dialer(t, ca.issue("server", "dc2"), "s1"), 0)
		if !errors.Is(err, c.want) || slices.ContainsFunc(steps, func(step error) bool { return errors.Is(err, step) != errors.Is(c.want, step) }) {
			t.Errorf("%s: got %v, want only %v", name, err, c.want)
		}
	}
}

func TestRefusedCertificateFailsFirstRead(t *testing.T) {
	g := newGatewayMux(t, rpc.Limits{})
	conn := must(rpc.OpenGateway(t.Context(), dial(t, g.address), g.ca.dialer(t, g.ca.issue("client", "dc2"), "s1"), 0))
	if _, err := readLine(conn); tlsconfig.Classify(err) != tlsconfig.PeerAlert {
		t.Errorf("got %v, want a TLS alert", err)
	}
}
