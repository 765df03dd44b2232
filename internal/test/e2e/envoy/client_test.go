//go:build e2e && linux

package envoy

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

var (
	errDenied   = errors.New("denied")
	errDraining = errors.New("the request succeeded, but the proxy closes the connection")
)

// A caller opens connections to services.
type caller func(service string) (net.Conn, error)

// An echo sends a message to an application, and returns the response.
type echo func(message string) (string, error)

// A protocol is a way to use a connection to one of the services.
type protocol struct {
	name, service string
	start         func(net.Conn) (e echo, stop func(), err error)
}

func httpRequests() protocol { return httpRequestsWith(nil) }
func grpcCalls() protocol    { return protocol{"gRPC calls", "rpc", startGRPCCalls} }
func grpcStream() protocol   { return protocol{"gRPC stream", "rpc", startGRPCStream} }
func webSocket() protocol    { return protocol{"WebSocket", "api", startWebSocket} }
func tcpStream() protocol    { return protocol{"TCP", "db", startTCP} }

// perRequest returns the protocols in which a proxy authorizes each message.
func perRequest() []protocol { return []protocol{httpRequests(), grpcCalls()} }

// streams returns the protocols in which a proxy authorizes only the start.
func streams() []protocol { return []protocol{grpcStream(), webSocket(), tcpStream()} }

func allProtocols() []protocol { return append(perRequest(), streams()...) }

// A connection is one network connection. It never reconnects, and never retries.
type connection struct {
	protocol
	conn net.Conn
	echo echo
	stop func()
}

func (p protocol) open(dial caller) (*connection, error) {
	conn, err := dial(p.service)
	if err != nil {
		return nil, err
	}
	conn.SetDeadline(time.Now().Add(proccluster.Timeout))
	e, stop, err := p.start(conn)
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("%s: %w", p.name, err)
	}
	return &connection{p, conn, e, stop}, nil
}

func (c *connection) close() {
	if c.stop != nil {
		c.stop()
	}
	c.conn.Close()
}

// exchange fails unless a message comes back unchanged.
func (c *connection) exchange() error {
	c.conn.SetDeadline(time.Now().Add(proccluster.Timeout))
	message := rand.Text()
	got, err := c.echo(message)
	if (err == nil || errors.Is(err, errDraining)) && got != message {
		err = fmt.Errorf("sent %q, got %q", message, got)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	return nil
}

// once exchanges a message on a new connection.
func (p protocol) once(dial caller) error {
	c, err := p.open(dial)
	if err != nil {
		return err
	}
	defer c.close()
	if err := c.exchange(); !errors.Is(err, errDraining) {
		return err
	}
	return nil
}

// connect waits until the service is reachable, and returns a connection that has been used.
func (p protocol) connect(t *testing.T, dial caller) *connection {
	t.Helper()
	awaitAllowed(t, dial, p)
	c, err := p.open(dial)
	must(t, err)
	t.Cleanup(c.close)
	must(t, c.exchange())
	return c
}

func connectAll(t *testing.T, dial caller, protocols ...protocol) (all []*connection) {
	t.Helper()
	for _, p := range protocols {
		all = append(all, p.connect(t, dial))
	}
	return all
}

func awaitAllowed(t *testing.T, dial caller, protocols ...protocol) {
	t.Helper()
	for _, p := range protocols {
		eventually(t, "a new connection works", func() error { return p.once(dial) })
	}
}

// awaitDenied waits until new connections get a denial or, for the streams, fail in any way.
func awaitDenied(t *testing.T, dial caller, protocols ...protocol) {
	t.Helper()
	for _, p := range protocols {
		eventually(t, p.name+": a new connection is denied", func() error {
			err := p.once(dial)
			if errors.Is(err, errDenied) || (err != nil && p.isStream()) {
				return nil
			}
			return cmp.Or(err, errors.New("it works"))
		})
	}
}

func (p protocol) isStream() bool { return p.name != httpRequests().name && p.name != grpcCalls().name }

// awaitEnd uses connections until each has failed.
func awaitEnd(t *testing.T, connections ...*connection) {
	t.Helper()
	for _, c := range connections {
		eventually(t, "the open "+c.name+" ends", proccluster.True(func() bool { return c.exchange() != nil }))
	}
}
