package grpcserver

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"lictor/internal/foundation/tlsconfig"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestHandoffConnectionsNeverReachGRPC(t *testing.T) {
	authority := must(tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour}))
	pair := must(tlsconfig.Issue(authority, tlsconfig.LeafOptions{Names: []string{"peer.test", "other.test"}, Valid: time.Hour}))
	cert, roots := must(tls.X509KeyPair(pair.Cert, pair.Key)), x509.NewCertPool()
	roots.AppendCertsFromPEM(authority.Cert)
	s := New(Config{
		TLS: &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return nil, errors.New("no certificate") }},
		Handoff: &Handoff{
			Protocol: "peer",
			TLSConfig: func() (*tls.Config, error) {
				return &tls.Config{Certificates: []tls.Certificate{cert}, NextProtos: []string{"peer"}}, nil
			},
			Accept: func(conn net.Conn) {
				io.WriteString(conn, "handed off")
				conn.Close()
			},
		},
	})
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	go s.Serve(l)
	defer s.Stop()
	dial := func(protocols ...string) (*tls.Conn, error) {
		return tls.Dial("tcp", l.Addr().String(), &tls.Config{RootCAs: roots, ServerName: "peer.test", NextProtos: protocols})
	}
	for _, protocols := range [][]string{{"peer"}, {"h2", "peer"}} {
		conn := must(dial(protocols...))
		if got, err := io.ReadAll(conn); string(got) != "handed off" {
			t.Errorf("%v: got %q, %v", protocols, got, err)
		}
		conn.Close()
	}
	if conn, err := dial("h2"); err == nil {
		conn.Close()
		t.Error("a gRPC client got the handoff's certificate")
	}
}

func TestTLSWithAndWithoutALPN(t *testing.T) {
	authority := must(tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour}))
	pair := must(tlsconfig.Issue(authority, tlsconfig.LeafOptions{Names: []string{"agent.test"}, Valid: time.Hour}))
	cert, roots := must(tls.X509KeyPair(pair.Cert, pair.Key)), x509.NewCertPool()
	roots.AppendCertsFromPEM(authority.Cert)
	s := New(Config{TLS: &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{Certificates: []tls.Certificate{cert}}, nil
	}}})
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	go s.Serve(l)
	defer s.Stop()
	for want, offered := range map[string][]string{"": nil, "h2": {"h2"}} {
		conn := must(tls.Dial("tcp", l.Addr().String(), &tls.Config{RootCAs: roots, ServerName: "agent.test", NextProtos: offered}))
		frame, err := http2.NewFramer(conn, conn).ReadFrame()
		if _, ok := frame.(*http2.SettingsFrame); !ok || conn.ConnectionState().NegotiatedProtocol != want {
			t.Errorf("ALPN %q: got %v, %v and protocol %q, want HTTP/2 settings", offered, frame, err, conn.ConnectionState().NegotiatedProtocol)
		}
		conn.Close()
	}
}

func TestRejectedCertificateIsReported(t *testing.T) {
	authority := must(tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour}))
	pair := must(tlsconfig.Issue(authority, tlsconfig.LeafOptions{Names: []string{"agent.test"}, Valid: time.Hour}))
	cert, rejections := must(tls.X509KeyPair(pair.Cert, pair.Key)), make(chan string, 2)
	s := New(Config{
		TLS: &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return &tls.Config{Certificates: []tls.Certificate{cert}}, nil
		}},
		CertificateRejected: func(client net.Addr, _ error) { rejections <- client.String() },
	})
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	go s.Serve(l)
	defer s.Stop()
	plaintext, distrustful := must(net.Dial("tcp", l.Addr().String())), must(net.Dial("tcp", l.Addr().String()))
	defer plaintext.Close()
	defer distrustful.Close()
	io.WriteString(plaintext, http2.ClientPreface)
	io.Copy(io.Discard, plaintext) // until the server has closed it
	if tls.Client(distrustful, &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "agent.test"}).Handshake() == nil {
		t.Fatal("the client accepted the certificate")
	}
	if got, want := <-rejections, distrustful.LocalAddr().String(); got != want {
		t.Errorf("reported %s, want %s", got, want)
	}
}

// The queue lets the connection's deadline pass, as a long wait would.
func TestWaitForHandshakeIsNoError(t *testing.T) {
	authority := must(tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour}))
	pair := must(tlsconfig.Issue(authority, tlsconfig.LeafOptions{Names: []string{"agent.test"}, Valid: time.Hour}))
	cert, roots, waited := must(tls.X509KeyPair(pair.Cert, pair.Key)), x509.NewCertPool(), make(chan struct{})
	roots.AppendCertsFromPEM(authority.Cert)
	s := New(Config{
		TLS: &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return &tls.Config{Certificates: []tls.Certificate{cert}}, nil
		}},
		QueuedHandshake: func(c *tls.Config) func(net.Conn) (*tls.Conn, error) {
			return func(raw net.Conn) (*tls.Conn, error) {
				conn := tls.Server(raw, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
					raw.SetDeadline(time.Now().Add(-time.Second))
					close(waited)
					return c.GetConfigForClient(hello)
				}})
				return conn, conn.Handshake()
			}
		},
	})
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	go s.Serve(l)
	defer s.Stop()
	conn, err := tls.Dial("tcp", l.Addr().String(), &tls.Config{RootCAs: roots, ServerName: "agent.test"})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	select {
	case <-waited:
	default:
		t.Error("the handshake did not use the queue")
	}
}
