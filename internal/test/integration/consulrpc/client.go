package consulrpc

import (
	"bufio"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/yamux"

	"lictor/internal/consulwire"
)

// Map is a MessagePack map.
type Map = map[string]any

// A Client makes RPCs as a Consul client agent does. It is safe for concurrent use.
type Client struct {
	t       testing.TB
	Session *yamux.Session
}

// Dial opens a connection that starts with the given byte and closes when the test ends.
func Dial(t testing.TB, addr string, first byte) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	_, err = conn.Write([]byte{first})
	must(t, err)
	return conn
}

// NewClient starts a yamux session on a connection whose first byte has been sent.
func NewClient(t testing.TB, conn net.Conn) *Client {
	t.Helper()
	config := yamux.DefaultConfig()
	config.LogOutput = io.Discard
	session, err := yamux.Client(conn, config)
	must(t, err)
	var ping sync.WaitGroup
	ping.Go(func() { _, _ = session.Ping() }) // a silent connection would hit the handshake timeout
	t.Cleanup(func() { session.Close(); ping.Wait() })
	return &Client{t, session}
}

// Request encodes an RPC.
func Request(method string, args any) []byte {
	raw, err := consulwire.Encode(Map{"Seq": 1, "ServiceMethod": method}, args)
	if err != nil {
		panic(err)
	}
	return raw
}

// Call makes an RPC and returns its decoded reply, or the error text as an error. Integers decode as int64 or uint64.
func (c *Client) Call(method string, args any) (any, error) { return c.CallRaw(Request(method, args)) }

// MustCall is Call that fails the test on an error.
func (c *Client) MustCall(method string, args any) any {
	c.t.Helper()
	reply, err := c.Call(method, args)
	if err != nil {
		c.t.Fatalf("%s: %v", method, err)
	}
	return reply
}

// CallInto is Call with a typed reply.
func (c *Client) CallInto(method string, args, reply any) error {
	return c.call(Request(method, args), reply)
}

// CallRaw is Call with an encoded header and arguments.
func (c *Client) CallRaw(request []byte) (reply any, err error) {
	err = c.call(request, &reply)
	return reply, err
}

func (c *Client) call(request []byte, reply any) error {
	stream, err := c.Session.Open()
	if err != nil {
		return err
	}
	defer stream.Close()
	return RoundTrip(stream, request, reply)
}

// RoundTrip makes one RPC on a stream or a bootstrap connection.
func RoundTrip(conn net.Conn, request []byte, reply any) error {
	conn.SetDeadline(time.Now().Add(timeout))
	if _, err := conn.Write(request); err != nil {
		return err
	}
	var raw []byte
	r := bufio.NewReader(conn)
	for range 2 {
		value, err := consulwire.ReadValue(r, 1<<30)
		if err != nil {
			return err
		}
		raw = append(raw, value...)
	}
	return decodeReply(raw, reply)
}

func decodeReply(raw []byte, reply any) error {
	var header struct{ Error string }
	if err := consulwire.Decode(raw, &header); err != nil {
		return err
	}
	if header.Error != "" {
		return errors.New(header.Error)
	}
	return consulwire.Decode(raw, &header, reply)
}
