package grpcapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"lictor/internal/consulwire"
	"lictor/internal/consulwire/outbound"
	"lictor/internal/rpc"
)

const (
	// maxEventSize limits one event, which holds every instance that a transaction changed.
	maxEventSize = 32 << 20
	// clientPing is the idle time after which a client checks its connection.
	clientPing = 30 * time.Second
)

// A Transport connects to Consul servers.
type Transport interface {
	// Session returns a context that ends with the RPC connection to a server. It connects if necessary.
	Session(ctx context.Context, t rpc.Target) (context.Context, error)
	// DialGRPC opens a connection for gRPC, with TLS if it is configured.
	DialGRPC(ctx context.Context, t rpc.Target) (net.Conn, error)
}

// A Pool subscribes on Consul servers. It has at most one gRPC connection per session and closes it with that session, so the
// Transport decides when a server is given up and when new TLS settings apply. The zero value is ready for use.
type Pool struct {
	mu    sync.Mutex                           // guards conns
	conns map[context.Context]*grpc.ClientConn // by session
}

// Subscriber returns the subscriber for one server.
func (p *Pool) Subscriber(transport Transport, t rpc.Target) outbound.Subscriber {
	return pooledSubscriber{p, transport, t}
}

type pooledSubscriber struct {
	*Pool
	transport Transport
	target    rpc.Target
}

func (s pooledSubscriber) conn(session context.Context) (*grpc.ClientConn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if conn := s.conns[session]; conn != nil {
		return conn, nil
	}
	conn, err := grpc.NewClient("passthrough:///"+s.target.Address,
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return s.transport.DialGRPC(ctx, s.target) }),
		grpc.WithTransportCredentials(insecure.NewCredentials()), // TLS starts before the byte that selects gRPC
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: clientPing}),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{}), grpc.MaxCallRecvMsgSize(maxEventSize)),
	)
	if err != nil {
		return nil, err
	}
	if s.conns == nil {
		s.conns = map[context.Context]*grpc.ClientConn{}
	}
	s.conns[session] = conn
	context.AfterFunc(session, func() {
		s.mu.Lock()
		delete(s.conns, session)
		s.mu.Unlock()
		conn.Close()
	})
	return conn, nil
}

// Subscribe implements outbound.Subscriber. It fails with an rpc.ConnError if the session ends.
func (s pooledSubscriber) Subscribe(ctx context.Context, to outbound.Subscription, handle func(*outbound.HealthEvent) error) error {
	session, err := s.transport.Session(ctx, s.target)
	if err != nil {
		return err
	}
	conn, err := s.conn(session)
	if err == nil {
		err = receiveEvents(ctx, conn, encodeSubscription(to), handle)
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case session.Err() != nil:
		return &rpc.ConnError{Target: s.target, Sent: true, Err: context.Cause(session)}
	case status.Code(err) == codes.Unimplemented:
		return consulwire.ErrStreamingDisabled
	}
	return fmt.Errorf("subscription on Consul server %s: %w", s.target.Address, err)
}

func encodeSubscription(s outbound.Subscription) message {
	topic := topicHealth
	if s.Connect {
		topic = topicConnect
	}
	return message{}.Int(1, topic).String(3, s.Token).String(5, s.Datacenter).Nested(10, message{}.String(1, s.Service).String(4, s.Peer))
}

func receiveEvents(ctx context.Context, conn *grpc.ClientConn, request message, handle func(*outbound.HealthEvent) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, subscribeMethod)
	if err != nil {
		return err
	}
	if err := stream.SendMsg(request); err != nil {
		return err
	}
	for {
		var m message
		if err := stream.RecvMsg(&m); err != nil {
			return err
		}
		event, err := decodeEvent(m)
		if err != nil { // without its code, which would blame the caller's request
			return errors.New(err.Error())
		}
		if err := handle(event); err != nil {
			return err
		}
	}
}
