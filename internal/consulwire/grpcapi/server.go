// Package grpcapi serves the gRPC calls that Consul client agents make on port 8300: the streaming backend for service
// health, and five unary calls. Its Pool subscribes to that backend on Consul servers.
// The protobuf field numbers come from traffic recorded between Consul 1.21.4 agents.
package grpcapi

import (
	"cmp"
	"context"
	"errors"
	"net"
	"path"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"lictor/internal/grpcserver"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/top"
	"lictor/internal/view"
)

// Config configures a Server.
type Config struct {
	Caller rpc.Caller
	Views  *view.Views
	Meter  *top.Meter // may be nil
	// RateLimit admits or rejects each call. A subscription counts as one read.
	RateLimit func(from rpc.Peer, method string, write bool) error
	// Handshake limits the wait for a connection's HTTP/2 preface; 0 means 5 seconds.
	Handshake time.Duration
	// MaxStreams limits the concurrent calls on one connection.
	MaxStreams uint32
}

const (
	// maxRequestSize limits a request's message and its headers, which hold only a few names and a token.
	maxRequestSize = 16 << 10
	// minClientPing is below the 10 seconds that a grpc-go client leaves between keepalive pings. The default of 5 minutes
	// would disconnect Consul clients.
	minClientPing = 5 * time.Second
	// serverPing is the idle time after which the server checks that a client is still there.
	serverPing = time.Minute
)

type handler func(c *Config, stream grpc.ServerStream, request message) error

const (
	subscribeMethod = "/subscribe.StateChangeSubscription/Subscribe"
	unaryPrefix     = "/hashicorp.consul.internal."
)

var methods = map[string]struct {
	serve handler
	write bool
}{
	subscribeMethod: {serve: subscribe},
	unaryPrefix + "peering.PeeringService/PeeringList":                         {serve: unary(readPeerings)},
	unaryPrefix + "peering.PeeringService/PeeringRead":                         {serve: unary(readPeerings)},
	unaryPrefix + "peering.PeeringService/TrustBundleListByService":            {serve: unary(listTrustBundles)},
	unaryPrefix + "configentry.ConfigEntryService/GetResolvedExportedServices": {serve: unary(listExportedServices)},
	unaryPrefix + "operator.OperatorService/TransferLeader":                    {serve: unary(transferLeader), write: true},
}

// A Server serves gRPC connections that have already passed TLS verification.
type Server struct {
	config Config
	grpc   *grpc.Server
	done   chan struct{}
}

// Start serves the connections of l until Stop, which closes l.
func Start(l net.Listener, c Config) *Server {
	s := &Server{config: c, done: make(chan struct{})}
	s.grpc = grpc.NewServer(
		grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error { return statusOf(s.serve(stream)) }),
		grpc.ForceServerCodec(rawCodec{}),
		grpc.ConnectionTimeout(cmp.Or(c.Handshake, 5*time.Second)),
		grpc.MaxConcurrentStreams(c.MaxStreams),
		grpc.MaxRecvMsgSize(maxRequestSize),
		grpc.MaxHeaderListSize(maxRequestSize),
		grpc.ReadBufferSize(4<<10), // every client keeps a connection, and requests are small
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minClientPing, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: serverPing}),
		grpc.WaitForHandlers(true),
	)
	go func() {
		defer close(s.done)
		s.grpc.Serve(l) // fails only when l is closed
	}()
	return s
}

// Stop closes all connections and waits for their calls. Clients keep their views and resume on another server.
func (s *Server) Stop() {
	s.grpc.Stop()
	<-s.done
}

func (s *Server) serve(stream grpc.ServerStream) error {
	name, _ := grpc.MethodFromServerStream(stream)
	m, ok := methods[name]
	if !ok {
		return rpc.Errorf(rpc.NotImplemented, "gRPC method %q is not supported by Lictor servers", name)
	}
	var from rpc.Peer
	if p, ok := peer.FromContext(stream.Context()); ok {
		from.Address, _, _ = net.SplitHostPort(p.Addr.String())
	}
	trace := s.config.Meter.Start(rpc.WithSource(stream.Context(), from.Address), from.Address, from.Address)
	defer trace.End()
	defer trace.Describe(path.Base(name), grpcserver.Token(stream.Context()), m.write, top.Subject{}) // unless an RPC or query has
	stream = tracedStream{stream, trace}
	if err := s.config.RateLimit(from, name, m.write); err != nil {
		return err
	}
	var request message
	if err := stream.RecvMsg(&request); err != nil {
		return err
	}
	trace.AddBytes(len(request))
	return m.serve(&s.config, stream, request)
}

// A tracedStream counts a call for lictor top.
type tracedStream struct {
	grpc.ServerStream
	trace *top.Trace
}

func (s tracedStream) Context() context.Context { return s.trace }

func (s tracedStream) SendMsg(m any) error {
	if encoded, ok := m.(message); ok {
		s.trace.AddBytes(len(encoded))
	}
	return s.ServerStream.SendMsg(m)
}

// statusOf maps an error to a gRPC status. ACL errors stay Unknown, as in Consul: clients recognize their text.
func statusOf(err error) error {
	code := codes.Unavailable
	switch c := rpc.CodeOf(err); {
	case c == rpc.Invalid:
		code = codes.InvalidArgument
	case c == rpc.NotImplemented:
		code = codes.Unimplemented
	case c == rpc.Limited:
		code = codes.ResourceExhausted
	case c == rpc.NoLeader, c == rpc.Unreachable, errors.Is(err, state.ErrStopped), errors.Is(err, context.Canceled):
	default:
		return err
	}
	return status.Error(code, err.Error())
}
