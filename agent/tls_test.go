package agent

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/agent/server"
	"lictor/gossip"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/rpc"
)

// testCerts holds the CA and certificate files of a test agent.
type testCerts struct {
	testing.TB
	dir string
	dc  string // the agents' datacenter
	ca  tlsconfig.Pair
}

func newTestCerts(t testing.TB) *testCerts {
	ca, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	return newDatacenterCerts(t, "dc1", ca)
}

// newDatacenterCerts creates a datacenter's certificates from a shared CA.
func newDatacenterCerts(t testing.TB, dc string, ca tlsconfig.Pair) *testCerts {
	v := &testCerts{t, t.TempDir(), dc, ca}
	v.write("ca.pem", ca.Cert)
	v.install("server")
	return v
}

func (v *testCerts) write(name string, text []byte) {
	v.Helper()
	if err := os.WriteFile(filepath.Join(v.dir, name), text, 0o600); err != nil {
		v.Fatal(err)
	}
}

func (v *testCerts) issue(kind string) tlsconfig.Pair {
	v.Helper()
	l := tlsconfig.AgentLeaf(kind, v.dc, "consul")
	l.Valid = time.Hour
	pair, err := tlsconfig.Issue(v.ca, l)
	if err != nil {
		v.Fatal(err)
	}
	return pair
}

// install writes a new certificate for the agent and returns its serial number.
func (v *testCerts) install(kind string) string {
	v.Helper()
	pair := v.issue(kind)
	v.write("cert.pem", pair.Cert)
	v.write("key.pem", pair.Key)
	leaf, err := tlsconfig.Parse(pair.Cert)
	if err != nil {
		v.Fatal(err)
	}
	return leaf[0].SerialNumber.String()
}

// hcl returns a configuration with all TLS verification enabled.
func (v *testCerts) hcl() string {
	return fmt.Sprintf(`tls { defaults { ca_file = "%[1]s/ca.pem" cert_file = "%[1]s/cert.pem" key_file = "%[1]s/key.pem"
		verify_incoming = true verify_outgoing = true } internal_rpc { verify_server_hostname = true } }`, v.dir)
}

// client returns a TLS client configuration with a certificate of the given kind, or without one for "".
func (v *testCerts) client(kind string) *tls.Config {
	v.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(v.ca.Cert)
	c := &tls.Config{RootCAs: roots, ServerName: "server.dc1.consul"}
	if kind != "" {
		p := v.issue(kind)
		pair, err := tls.X509KeyPair(p.Cert, p.Key)
		if err != nil {
			v.Fatal(err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c
}

// startSecure runs an agent with all TLS verification enabled, and returns its HTTPS address.
func startSecure(t *testing.T, v *testCerts, hcl ...string) (*testAgent, string) {
	t.Helper()
	s := start(t, t.TempDir(), append([]string{v.hcl(), fmt.Sprintf("ports { https = %d }", freePort(t))}, hcl...)...)
	return s, s.secure[0].Addr().String()
}

func (s *testAgent) rpcAddr() string { return s.Cfg.Network.Endpoints.RPCBind.String() }

// acceptsProtocol reports whether the server port keeps a connection for a protocol open. c is nil for plaintext.
func acceptsProtocol(t *testing.T, address string, c *tls.Config, protocol byte) bool {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if c != nil {
		secure, err := rpc.Encrypt(timeoutCtx(t), conn, c, false)
		if err != nil {
			return false
		}
		conn = secure
	}
	if err := rpc.WritePreamble(conn, protocol, ""); err != nil {
		return false
	}
	conn.SetReadDeadline(time.Now().Add(300 * time.Millisecond))
	_, err = conn.Read(make([]byte, 1))
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

func TestHTTPS(t *testing.T) {
	v := newTestCerts(t)
	s, address := startSecure(t, v, `log_level = "DEBUG"`)
	c := v.client("cli")
	for _, h2 := range []bool{false, true} {
		transport := &http.Transport{TLSClientConfig: c.Clone(), ForceAttemptHTTP2: h2}
		resp, err := (&http.Client{Transport: transport, Timeout: waitTimeout}).Get("https://" + address + "/v1/status/leader")
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK || (resp.ProtoMajor == 2) != h2 {
			t.Errorf("%s %s", resp.Proto, resp.Status)
		}
		transport.CloseIdleConnections()
	}
	if _, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: v.client("")}}).Get("https://" + address + "/v1/status/leader"); err == nil {
		t.Error("a request without a client certificate succeeded")
	}
	status, text := s.do(must(http.NewRequest("GET", "http://"+address+"/v1/status/leader", nil)))
	if status != http.StatusBadRequest || text != "Client sent an HTTP request to an HTTPS server.\n" {
		t.Errorf("plaintext: %d %q", status, text)
	}
	for _, reason := range []string{"client didn't provide a certificate", "first record does not look like a TLS handshake"} {
		s.eventually("the log contains "+reason, func() bool { return strings.Contains(s.log.String(), reason) })
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// The server port accepts Raft from servers of its datacenter, gossip from any server, RPCs from any agent with a certificate, and
// no plaintext.
func TestServerPortAuthentication(t *testing.T) {
	v := newTestCerts(t)
	dc2 := newDatacenterCerts(t, "dc2", v.ca)
	s, _ := startSecure(t, v)
	for name, c := range map[string]struct {
		tls                 *tls.Config
		raft, calls, gossip bool
	}{
		"plaintext":           {nil, false, false, false},
		"without certificate": {v.client(""), false, false, false},
		"a client":            {v.client("client"), false, true, false},
		"a client in dc2":     {dc2.client("client"), false, true, false},
		"a server":            {v.client("server"), true, true, true},
		"a server in dc2":     {dc2.client("server"), false, true, true},
		"another CA":          {newTestCerts(t).client("server"), false, false, false},
	} {
		if got := acceptsProtocol(t, s.rpcAddr(), c.tls, rpc.ProtocolRaft); got != c.raft {
			t.Errorf("%s: Raft accepted = %v", name, got)
		}
		if got := acceptsProtocol(t, s.rpcAddr(), c.tls, rpc.ProtocolCalls); got != c.calls {
			t.Errorf("%s: RPC accepted = %v", name, got)
		}
		if got := acceptsProtocol(t, s.rpcAddr(), c.tls, rpc.ProtocolGossip); got != c.gossip {
			t.Errorf("%s: gossip accepted = %v", name, got)
		}
	}
	if !strings.Contains(s.log.String(), "problem=rpc_refused") {
		t.Error("the refusal was not logged")
	}
}

// Server-only RPCs are denied to client agents.
func TestServerOnlyRPCs(t *testing.T) {
	v := newTestCerts(t)
	s, _ := startSecure(t, v)
	for kind, allowed := range map[string]bool{"client": false, "server": true} {
		c := v.client(kind)
		pool := rpc.NewPool(rpc.PoolConfig{Dial: func(ctx context.Context, t rpc.Target) (net.Conn, error) {
			conn, err := net.Dial("tcp", t.Address)
			if err != nil {
				return nil, err
			}
			return rpc.Encrypt(ctx, conn, c, false)
		}})
		for method := range s.server.Registry.Types() {
			traits, _ := s.server.Registry.Traits(method)
			_, err := pool.Call(timeoutCtx(t), rpc.Target{Address: s.rpcAddr()}, rpc.Header{Direct: true}, method, nil)
			refused := errors.Is(err, server.ErrNotServer) || err != nil && err.Error() == server.ErrNotServer.Error()
			if want := traits.ServersOnly && !allowed; refused != want {
				t.Errorf("a %s calls %s: %v", kind, method, err)
			}
		}
		pool.Stop()
	}
}

// Outbound connections use TLS even if only verify_server_hostname is set.
func TestOutboundConnectionsUseTLS(t *testing.T) {
	v := newTestCerts(t)
	hcl := fmt.Sprintf(`tls { defaults { ca_file = "%s/ca.pem" } internal_rpc { verify_server_hostname = true } }`, v.dir)
	s := start(t, t.TempDir(), hcl)
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	got := make(chan []byte, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		first := make([]byte, 2)
		io.ReadFull(conn, first)
		got <- first
	}()
	if _, err := s.transport.dialRaft(timeoutCtx(t), "some-id", l.Addr().String()); err == nil {
		t.Error("dialing a plaintext listener succeeded")
	}
	if first := <-got; first[0] != 4 || first[1] != 22 { // a TLS handshake
		t.Errorf("the first bytes are %v", first)
	}
}

// New certificate files apply to all listeners and to outbound connections, with or without a reload.
func TestCertificatesAreReplaced(t *testing.T) {
	v := newTestCerts(t)
	s, https := startSecure(t, v)
	in := func(address string, wrap func(net.Conn) (*tls.Conn, error)) string {
		conn := must(net.Dial("tcp", address))
		defer conn.Close()
		secure, err := wrap(conn)
		if err != nil {
			t.Fatal(err)
		}
		return secure.ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	serials := func() (all [3]string) {
		c := v.client("client")
		all[0] = in(https, func(conn net.Conn) (*tls.Conn, error) { s := tls.Client(conn, c); return s, s.Handshake() })
		all[1] = in(s.rpcAddr(), func(conn net.Conn) (*tls.Conn, error) {
			secure, err := rpc.Encrypt(timeoutCtx(t), conn, c, false)
			if err != nil {
				return nil, err
			}
			return secure.(*tls.Conn), nil
		})
		all[2] = v.presented(s)
		return all
	}
	expect := func(serial string) {
		t.Helper()
		if got := serials(); got != [3]string{serial, serial, serial} {
			t.Errorf("serial numbers = %v, want %s", got, serial)
		}
	}
	serial := v.install("server")
	if err := s.Reload(); err != nil {
		t.Fatal(err)
	}
	expect(serial)

	v.write("cert.pem", []byte("nothing of use"))
	if err := s.Reload(); err == nil || !strings.Contains(err.Error(), "tls.internal_rpc.cert_file") {
		t.Errorf("reload with an invalid certificate: %v", err)
	}
	expect(serial)
	s.eventually("the failed reload is a problem", func() bool { return s.Problems.LastError(problem.CertificateReloadFailed) != "" })

	serial = v.install("server")
	s.eventually("the new certificate is in use without a reload", func() bool { return serials()[0] == serial })
	expect(serial)
	s.eventually("the problem has ended", func() bool { return s.Problems.LastError(problem.CertificateReloadFailed) == "" })
}

// An agent without TLS files polls none, so nothing would end the problem once the configuration is reverted.
func TestRefusedReloadWithoutTLSIsNoProblem(t *testing.T) {
	s := start(t, t.TempDir())
	v := newTestCerts(t)
	v.write("cert.pem", []byte("nothing of use"))
	s.configure(v.hcl())
	if err := s.Reload(); err == nil || !strings.Contains(err.Error(), "cert_file") {
		t.Fatalf("reload with an invalid certificate: %v", err)
	}
	s.transport.monitor.Check()
	if got := s.Problems.LastError(problem.CertificateReloadFailed); got != "" {
		t.Errorf("the problem remains: %s", got)
	}
}

// presented returns the serial number of the certificate that the agent presents on outbound connections.
func (v *testCerts) presented(s *testAgent) string {
	v.Helper()
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	serial := make(chan string, 1)
	c := v.client("server")
	c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, c.RootCAs
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		io.ReadFull(conn, make([]byte, 1))
		secure := tls.Server(conn, c)
		if secure.Handshake() == nil {
			serial <- secure.ConnectionState().PeerCertificates[0].SerialNumber.String()
		}
		close(serial)
	}()
	conn, err := s.transport.dialServer(timeoutCtx(v), rpc.Target{Address: l.Addr().String()})
	if err != nil {
		v.Fatal(err)
	}
	defer conn.Close()
	return <-serial
}

// A certificate that other servers would reject is logged when it is loaded, before connections fail.
func TestServerWithClientCertificate(t *testing.T) {
	v := newTestCerts(t)
	s, _ := startSecure(t, v)
	const message = "problem=certificate_invalid"
	if strings.Contains(s.log.String(), message) {
		t.Error("a valid certificate was reported as invalid")
	}
	v.install("client")
	if err := s.Reload(); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(s.log.String(), message) {
		t.Error("the invalid certificate was not logged")
	}
}

func TestCertificateExpiryWarning(t *testing.T) {
	v := newTestCerts(t)
	l := tlsconfig.AgentLeaf("server", "dc1", "consul")
	l.Valid = 10 * time.Second // the lifetime is 70 seconds, because NotBefore is backdated
	pair := must(tlsconfig.Issue(v.ca, l))
	v.write("cert.pem", pair.Cert)
	v.write("key.pem", pair.Key)
	s, _ := startSecure(t, v)
	if !strings.Contains(s.log.String(), "problem=certificate_expiring") {
		t.Error("no expiry warning was logged")
	}
	if got := s.Problems.LastError(problem.CertificateExpiring); !strings.Contains(got, "cert_file") {
		t.Errorf("the problem is %q", got)
	}
	if got := s.get("/v1/agent/metrics"); !strings.Contains(got, "agent.tls.cert.expiry") {
		t.Errorf("no metric in %s", got)
	}
}

func TestExpiredCertificateIsAProblemUntilItIsReplaced(t *testing.T) {
	v := newTestCerts(t)
	l := tlsconfig.AgentLeaf("server", "dc1", "consul")
	l.Valid = time.Second
	pair := must(tlsconfig.Issue(v.ca, l))
	v.write("cert.pem", pair.Cert)
	v.write("key.pem", pair.Key)
	s, _ := startSecure(t, v)
	s.eventually("the expiry is reported and logged", func() bool {
		return strings.Contains(s.Problems.LastError(problem.CertificateInvalid), "expired at") && strings.Contains(s.log.String(), "the certificate expired at")
	})
	v.install("server")
	if err := s.Reload(); err != nil {
		t.Fatal(err)
	}
	if got := s.Problems.LastError(problem.CertificateInvalid); got != "" {
		t.Errorf("the problem remains: %s", got)
	}
}

// HTTPS without a certificate logs a warning, and works as soon as one is loaded.
func TestHTTPSWithoutACertificate(t *testing.T) {
	v := newTestCerts(t)
	s := start(t, t.TempDir(), fmt.Sprintf("ports { https = %d }", freePort(t)))
	if !strings.Contains(s.log.String(), "ports.https is enabled without a certificate") {
		t.Error("no warning was logged")
	}
	address, c := s.secure[0].Addr().String(), v.client("cli")
	if conn, err := tls.Dial("tcp", address, c); err == nil {
		conn.Close()
		t.Error("the handshake succeeded without a certificate")
	}
	s.configure(s.hcl[1], v.hcl())
	if err := s.Reload(); err != nil {
		t.Fatal(err)
	}
	conn, err := tls.Dial("tcp", address, c)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
}

// recordingNetwork tracks the connections that it dials.
type recordingNetwork struct {
	gossip.Network
	mu    sync.Mutex
	conns []*recordingConn
}

// recordingConn records its first byte, which selects a plaintext protocol or TLS.
type recordingConn struct {
	net.Conn
	first  atomic.Uint32
	closed atomic.Bool
}

func (t *recordingNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := t.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	c := &recordingConn{Conn: conn}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.conns = append(t.conns, c)
	return c, nil
}

func (c *recordingConn) Write(p []byte) (int, error) {
	if len(p) > 0 {
		c.first.CompareAndSwap(0, uint32(p[0]))
	}
	return c.Conn.Write(p)
}

func (c *recordingConn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

// open counts the open connections with the given first byte.
func (t *recordingNetwork) open(first byte) (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.conns {
		if c.first.Load() == uint32(first) && !c.closed.Load() {
			n++
		}
	}
	return n
}

// A reload that enables TLS also closes existing plaintext connections, even those that the peer keeps using.
func TestReloadEnablesTLS(t *testing.T) {
	v := newTestCerts(t)
	files := fmt.Sprintf(`ca_file = "%[1]s/ca.pem" cert_file = "%[1]s/cert.pem" key_file = "%[1]s/key.pem"`, v.dir)
	s := start(t, t.TempDir(), "tls { internal_rpc { "+files+" } }")
	own := ports(t) + fmt.Sprintf(`node_name = "n2" server = true bind_addr = "127.0.0.1" data_dir = %q performance { raft_multiplier = 1 }
		retry_join = ["127.0.0.1:%d"]`, t.TempDir(), s.Cfg.Network.Ports.SerfLAN)
	other := must(newTestAgent(t, own, "tls { internal_rpc { "+files+" } }"))
	network := &recordingNetwork{Network: gossip.Sockets()}
	other.transport.network = network
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { other.Stop() })
	reads := func() bool {
		status, _ := other.call("GET", "/v1/catalog/nodes?consistent", "")
		return status == http.StatusOK
	}
	s.eventually("the other server reads from the leader", reads)
	if network.open(rpc.ProtocolCalls) == 0 {
		t.Fatal("no plaintext RPC connection is open")
	}
	plaintext := rpc.NewPool(rpc.PoolConfig{Dial: func(ctx context.Context, t rpc.Target) (net.Conn, error) { return net.Dial("tcp", t.Address) }})
	defer plaintext.Stop()
	call := func() error {
		_, err := plaintext.Call(timeoutCtx(t), rpc.Target{Address: s.rpcAddr()}, rpc.Header{Direct: true}, "Status.Leader", nil)
		return err
	}
	var broken *rpc.ConnError
	if err := call(); errors.As(err, &broken) {
		t.Fatal(err)
	}

	other.mustReload("tls { internal_rpc { verify_outgoing = true " + files + " } }")
	s.eventually("no plaintext connection is open", func() bool { return network.open(rpc.ProtocolCalls)+network.open(rpc.ProtocolRaft) == 0 })
	s.eventually("the other server reads from the leader", reads)

	s.mustReload("tls { internal_rpc { verify_outgoing = true verify_incoming = true " + files + " } }")
	s.eventually("plaintext RPCs are refused", func() bool { return errors.As(call(), &broken) })
	s.eventually("the other server reads from the leader", reads)
}
