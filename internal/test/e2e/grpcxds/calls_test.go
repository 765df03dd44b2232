//go:build e2e

package grpcxds

import (
	"context"
	"crypto/tls"
	"net"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	return l
}

func portOf(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }

// respondWith makes a server answer every method with its name.
func respondWith(name string) grpc.ServerOption {
	return grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if err := stream.RecvMsg(&emptypb.Empty{}); err != nil {
			return err
		}
		return stream.SendMsg(wrapperspb.String(name))
	})
}

// startBackend starts an application and returns its port.
func startBackend(t *testing.T, name string, options ...grpc.ServerOption) int {
	l, server := listen(t), grpc.NewServer(append(options, respondWith(name))...)
	go server.Serve(l)
	t.Cleanup(server.Stop)
	return portOf(l)
}

// dial returns a channel to an address, over TLS unless config is nil. grpc-go's own TLS would demand ALPN of a TCP proxy.
func dial(t *testing.T, address string, config *tls.Config) *grpc.ClientConn {
	connect := func(ctx context.Context, address string) (net.Conn, error) {
		if config == nil {
			return (&net.Dialer{}).DialContext(ctx, "tcp", address)
		}
		return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
	}
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithContextDialer(connect), grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// A call is a gRPC request. Its path has at least two segments.
type call struct {
	path   string
	header map[string]string
}

// send returns the name of the backend that responded.
func (c call) send(t *testing.T, conn *grpc.ClientConn) (string, error) {
	ctx, cancel := context.WithTimeout(metadata.NewOutgoingContext(t.Context(), metadata.New(c.header)), patience)
	defer cancel()
	var name wrapperspb.StringValue
	err := conn.Invoke(ctx, c.path, &emptypb.Empty{}, &name)
	return name.Value, err
}
