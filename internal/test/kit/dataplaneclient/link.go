package dataplaneclient

import (
	"context"
	"net"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// A link is the connection to one server.
type link struct {
	conn    *grpc.ClientConn
	address string
	calls   sync.WaitGroup
	giveUp  func(error) // makes the client change its server; guarded by Client.mu
}

// connect directs new calls to a server. Like gRPC, it keeps a working connection to the same address.
func (c *Client) connect(address string, giveUp func(error)) error {
	reused := false
	defer c.update(func() { c.backingOff, c.retried = false, nil })
	c.update(func() {
		if reused = c.link != nil && c.link.address == address && c.link.conn.GetState() == connectivity.Ready; reused {
			c.link.giveUp = giveUp
		}
	})
	if reused {
		return nil
	}
	conn, err := grpc.NewClient("passthrough:///"+net.JoinHostPort(address, strconv.Itoa(c.options.Port)), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(credentials.NewTLS(c.options.TLS)), grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 30 * time.Second}))
	if err == nil {
		c.replaceLink(&link{conn: conn, address: address, giveUp: giveUp})
	}
	return err
}

// replaceLink lets the open streams of the old connection continue, as gRPC does, and closes it after the last.
func (c *Client) replaceLink(next *link) {
	var old *link
	c.update(func() { old, c.link = c.link, next })
	if old != nil {
		c.tasks.Go(func() {
			old.calls.Wait()
			old.conn.Close()
		})
	}
}

// call runs a call or a whole stream on the current connection, with the token. The context ends when the client stops.
func (c *Client) call(ctx context.Context, f func(context.Context, *grpc.ClientConn) error) error {
	return c.callOrRetry(ctx, false, f)
}

// callOrRetry is call, except that an xDS retry also passes during the backoff.
func (c *Client) callOrRetry(ctx context.Context, isRetry bool, f func(context.Context, *grpc.ClientConn) error) error {
	var l *link
	c.update(func() {
		if c.link != nil && (isRetry || !c.backingOff) {
			l = c.link
			l.calls.Add(1)
		}
	})
	if l == nil {
		return status.Error(codes.Unavailable, "the client has no server")
	}
	defer l.calls.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	if token := c.currentToken(); token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "x-consul-token", token)
	}
	err := f(ctx, l.conn)
	if status.Code(err) == codes.ResourceExhausted {
		c.update(func() { l.giveUp(err) })
	}
	return err
}
