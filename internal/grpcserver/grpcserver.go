// Package grpcserver runs the gRPC servers behind ports.grpc and ports.grpc_tls: TLS, keepalives, limits and ACL tokens.
package grpcserver

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"runtime/debug"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

const (
	maxStreamsPerConn = 2048
	maxHeaderBytes    = 64 << 10
	handshakeTimeout  = 10 * time.Second
	minPingInterval   = 5 * time.Second
)

// Config configures a Server.
type Config struct {
	TLS *tls.Config // nil for plaintext; otherwise GetConfigForClient must be set
	SNI *SNIService // optional, TLS only

	KeepaliveInterval, KeepaliveTimeout time.Duration
	Log                                 *slog.Logger
}

// An SNIService is a gRPC service with its own certificate, selected by the TLS server name. Its connections are exempt from
// verify_incoming, so they can call no other service, and the service must authenticate its callers.
type SNIService struct {
	Name        string                       // full gRPC service name
	Matches     func(serverName string) bool // must depend on the name alone
	Certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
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
			return s.intercept(stream.Context(), info.FullMethod, func() error { return handler(service, stream) })
		}),
		grpc.UnaryInterceptor(func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (resp any, err error) {
			err = s.intercept(ctx, info.FullMethod, func() (err error) {
				resp, err = handler(ctx, req)
				return err
			})
			return resp, err
		}),
	}
	if c.TLS != nil {
		options = append(options, grpc.Creds(credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: s.tlsConfig})))
	}
	s.Server = grpc.NewServer(options...)
	return s
}

// Serve accepts connections until Stop, and then returns nil.
func (s *Server) Serve(l net.Listener) error {
	if err := s.Server.Serve(l); !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

func (s *Server) tlsConfig(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if sni := s.config.SNI; sni != nil && sni.Matches(hello.ServerName) {
		return &tls.Config{MinVersion: tls.VersionTLS13, GetCertificate: sni.Certificate, SessionTicketsDisabled: true}, nil
	}
	return s.config.TLS.GetConfigForClient(hello)
}

// intercept confines the connections of an SNIService, and keeps a handler's panic from stopping the agent.
func (s *Server) intercept(ctx context.Context, method string, handle func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			s.config.Log.Error("panic in gRPC handler", "method", method, "panic", cause, "stack", string(debug.Stack()))
			err = status.Error(codes.Internal, "internal error; see the agent's log")
		}
	}()
	if sni := s.config.SNI; sni != nil && sni.Matches(serverName(ctx)) && !strings.HasPrefix(method, "/"+sni.Name+"/") {
		return status.Errorf(codes.PermissionDenied, "this TLS server name serves only %s", sni.Name)
	}
	return handle()
}

func serverName(ctx context.Context) string {
	if p, ok := peer.FromContext(ctx); ok {
		if info, ok := p.AuthInfo.(credentials.TLSInfo); ok {
			return info.State.ServerName
		}
	}
	return ""
}

// Token returns the ACL token of a request, or "" if it has none.
func Token(ctx context.Context) string {
	if values := metadata.ValueFromIncomingContext(ctx, "x-consul-token"); len(values) > 0 {
		return values[0]
	}
	return ""
}
