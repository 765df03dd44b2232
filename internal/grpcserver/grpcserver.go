// Package grpcserver runs the gRPC servers behind ports.grpc and ports.grpc_tls: TLS, keepalives, limits and ACL tokens.
package grpcserver

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"runtime/debug"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/sys/socket"
)

const (
	maxStreamsPerConn = 2048
	maxHeaderBytes    = 64 << 10
	handshakeTimeout  = 10 * time.Second
	minPingInterval   = 5 * time.Second
)

// Config configures a Server.
type Config struct {
	TLS     *tls.Config // nil for plaintext; otherwise GetConfigForClient must return a configuration
	Handoff *Handoff    // optional, TLS only
	// CertificateRejected, if set, is called when a gRPC client ends the TLS handshake because of the server's certificate.
	CertificateRejected func(client net.Addr, err error)
	// QueuedHandshake, if set, returns a TLS handshake that waits for its turn before it calls the configuration's GetConfigForClient.
	QueuedHandshake func(*tls.Config) func(net.Conn) (*tls.Conn, error)

	TrackConnections                    bool // see ConnectionOf
	KeepaliveInterval, KeepaliveTimeout time.Duration
	Log                                 *slog.Logger
	Problems                            *problem.Tracker
}

// A Server is a gRPC server. Register services before calling Serve. Stop waits for all handlers.
type Server struct {
	*grpc.Server
	config Config
}

// New returns a server without services.
func New(c Config) *Server {
	s := &Server{config: c}
	options := []grpc.ServerOption{
		grpc.MaxConcurrentStreams(maxStreamsPerConn), grpc.MaxHeaderListSize(maxHeaderBytes), grpc.ConnectionTimeout(handshakeTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: c.KeepaliveInterval, Timeout: c.KeepaliveTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPingInterval, PermitWithoutStream: true}),
		grpc.WaitForHandlers(true),
		grpc.StreamInterceptor(func(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
			return s.intercept(info.FullMethod, func() error { return handler(service, stream) })
		}),
		grpc.UnaryInterceptor(func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (resp any, err error) {
			err = s.intercept(info.FullMethod, func() (err error) {
				resp, err = handler(ctx, req)
				return err
			})
			return resp, err
		}),
	}
	if c.TrackConnections {
		options = append(options, grpc.StatsHandler(connectionTracker{}))
	}
	if c.TLS != nil {
		secure := &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: s.tlsConfig}
		options = append(options, grpc.Creds(serverCredentials{credentials.NewTLS(secure), s.handshake(secure), c.Handoff, c.CertificateRejected, c.Problems}))
	}
	s.Server = grpc.NewServer(options...)
	return s
}

// Serve accepts connections until Stop, and then returns nil.
func (s *Server) Serve(l net.Listener) error {
	if err := s.Server.Serve(userTimeoutListener{l, &s.config}); !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

// userTimeoutListener sets TCP_USER_TIMEOUT, so that a dead peer is noticed before the next keepalive. gRPC sets it only on a bare
// TCP connection, and not on one that a socket.ConnCounter wraps.
type userTimeoutListener struct {
	net.Listener
	config *Config
}

// Accept implements net.Listener.
func (l userTimeoutListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	socket.SetUserTimeout(conn, l.config.KeepaliveTimeout)
	if l.config.TLS == nil {
		conn = &plainConn{Conn: conn, problems: l.config.Problems}
	}
	if l.config.TrackConnections {
		conn = trackedConn{conn}
	}
	return conn, nil
}

// A plainConn reports a client that begins with a TLS handshake. Only one goroutine at a time may read.
type plainConn struct {
	net.Conn
	problems *problem.Tracker
	begun    bool
}

func (c *plainConn) Read(p []byte) (int, error) {
	const tlsHandshakeRecord = 0x16
	n, err := c.Conn.Read(p)
	if n > 0 && !c.begun {
		if c.begun = true; p[0] == tlsHandshakeRecord {
			c.problems.Refuse(problem.GRPCRefused, socket.HostOf(c.RemoteAddr()), errors.New("the client sent a TLS handshake to ports.grpc, which is plaintext"))
		}
	}
	return n, err
}

func (s *Server) handshake(c *tls.Config) func(net.Conn) (*tls.Conn, error) {
	if s.config.QueuedHandshake != nil {
		return s.config.QueuedHandshake(c)
	}
	return func(raw net.Conn) (*tls.Conn, error) {
		conn := tls.Server(raw, c)
		return conn, conn.Handshake()
	}
}

func (s *Server) tlsConfig(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if s.config.QueuedHandshake != nil {
		hello.Conn.SetDeadline(time.Now().Add(handshakeTimeout)) // the wait does not count
	}
	if h := s.config.Handoff; h != nil && slices.Contains(hello.SupportedProtos, h.Protocol) {
		return h.TLSConfig()
	}
	config, err := s.config.TLS.GetConfigForClient(hello)
	if err != nil {
		return nil, err
	}
	config = config.Clone()
	config.NextProtos = []string{"h2"}
	if config.CipherSuites == nil {
		config.CipherSuites = http2CipherSuites()
	}
	return config, nil
}

// http2CipherSuites lists the TLS 1.2 suites that HTTP/2 permits (RFC 9113, section 9.2.2).
func http2CipherSuites() []uint16 {
	return []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
		tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
	}
}

// intercept keeps a handler's panic from stopping the agent.
func (s *Server) intercept(method string, handle func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			s.config.Log.Error("panic in gRPC handler", "method", method, "panic", cause, "stack", string(debug.Stack()))
			err = status.Error(codes.Internal, "internal error; see the agent's log")
		}
	}()
	return handle()
}

// Token returns the ACL token of a request, or "" if it has none.
func Token(ctx context.Context) string {
	if values := metadata.ValueFromIncomingContext(ctx, "x-consul-token"); len(values) > 0 {
		return values[0]
	}
	return ""
}
