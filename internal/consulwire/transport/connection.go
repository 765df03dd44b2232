package transport

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/yamux"

	"lictor/internal/rpc"
)

const (
	// messageTimeout limits the transfer of one request or reply, from its first byte.
	messageTimeout = 2 * time.Minute
	// maxSmallMessage limits headers, and the arguments of callers without a certificate.
	maxSmallMessage = 64 << 10
)

// A connection is one TCP connection from a Consul agent.
type connection struct {
	*Config
	conn    net.Conn
	peer    rpc.Peer
	pending atomic.Int64 // bytes in unanswered requests

	ctx, readCtx        context.Context // readCtx also ends on drain
	cancel, cancelReads context.CancelFunc
	drained             chan struct{} // closed once draining is set and calls is 0

	mu       sync.Mutex // guards the fields below
	calls    int
	draining bool
}

func newConnection(config *Config, conn net.Conn) *connection {
	c := &connection{Config: config, conn: conn, peer: rpc.PeerOf(conn), drained: make(chan struct{})}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.readCtx, c.cancelReads = context.WithCancel(c.ctx)
	return c
}

func (c *connection) close() {
	c.conn.Close()
	c.cancel()
}

func (c *connection) serveSession() {
	config := yamux.DefaultConfig()
	config.LogOutput = io.Discard // AcceptStream returns the error that ends the session
	session, err := yamux.Server(c.conn, config)
	if err != nil {
		c.Log.Error("failed to start yamux session", "error", err)
		return
	}
	var streams sync.WaitGroup
	defer streams.Wait()
	defer c.cancel()
	defer session.Close()
	for {
		stream, err := session.AcceptStream()
		if err != nil {
			c.Log.Debug("Consul RPC connection closed", "from", c.peer.Address, "reason", err)
			return
		}
		// Streams beyond MaxCalls are needed to report that limit.
		if limit := 2 * c.MaxCalls; session.NumStreams() > limit {
			c.Log.Warn("closing Consul RPC connection with too many streams", "from", c.peer.Address, "limit", limit)
			return
		}
		streams.Go(func() {
			defer stream.Close()
			for s := newStream(c, stream); s.serveCall(); {
			}
		})
	}
}

// serveBootstrap serves the one RPC of an agent that has no certificate yet.
func (c *connection) serveBootstrap() {
	c.conn.SetReadDeadline(time.Now().Add(c.Handshake))
	newStream(c, c.conn).serveCall()
}

// beginCall admits an RPC. On success, call endCall after sending the reply.
func (c *connection) beginCall() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.draining:
		return errDraining
	case c.calls >= c.MaxCalls:
		return rpc.Errorf(rpc.Limited, "more than %d concurrent RPCs on one connection", c.MaxCalls)
	}
	c.calls++
	return nil
}

func (c *connection) endCall() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.calls--; c.calls == 0 && c.draining {
		close(c.drained)
	}
}

func (c *connection) drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.draining && c.calls == 0 {
		close(c.drained)
	}
	c.draining = true
	c.cancelReads()
}
