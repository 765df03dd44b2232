package grpcserver

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"lictor/internal/foundation/sys/socket"
	"lictor/internal/foundation/tlsconfig"
)

// A spyListener reports the sockets that it accepts.
type spyListener struct {
	net.Listener
	accepted chan *net.TCPConn
}

func (l spyListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.accepted <- conn.(*net.TCPConn)
	}
	return conn, err
}

func TestCountedConnectionsHaveTheUserTimeout(t *testing.T) {
	const timeout = 20 * time.Second
	authority := must(tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour}))
	pair := must(tlsconfig.Issue(authority, tlsconfig.LeafOptions{Names: []string{"agent.test"}, Valid: time.Hour}))
	secure, roots := &tls.Config{Certificates: []tls.Certificate{must(tls.X509KeyPair(pair.Cert, pair.Key))}, NextProtos: []string{"peer"}}, x509.NewCertPool()
	roots.AppendCertsFromPEM(authority.Cert)
	for protocol, want := range map[string]time.Duration{"plaintext": timeout, "h2": timeout, "peer": 0} {
		t.Run(protocol, func(t *testing.T) {
			c := Config{KeepaliveInterval: time.Minute, KeepaliveTimeout: timeout}
			if protocol != "plaintext" {
				c.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return secure, nil }}
				c.Handoff = &Handoff{Protocol: "peer", TLSConfig: func() (*tls.Config, error) { return secure, nil },
					Accept: func(conn net.Conn) { io.WriteString(conn, "handed off") }}
			}
			s, l := New(c), spyListener{must(net.Listen("tcp", "127.0.0.1:0")), make(chan *net.TCPConn, 1)}
			go s.Serve(socket.NewConnCounter(0).Listener(l, nil))
			defer s.Stop()
			conn := must(net.Dial("tcp", l.Addr().String()))
			defer conn.Close()
			if c.TLS != nil {
				conn = tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: "agent.test", NextProtos: []string{protocol}})
			}
			must(conn.Read(make([]byte, 1)))
			accepted, got := <-l.accepted, -1
			defer accepted.Close()
			_ = must(accepted.SyscallConn()).Control(func(fd uintptr) { got = must(unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)) })
			if int64(got) != want.Milliseconds() {
				t.Errorf("TCP_USER_TIMEOUT is %d ms, want %v", got, want)
			}
		})
	}
}
