package forward

import (
	"bytes"
	"context"
	"io"
	"regexp"
	"sync/atomic"

	"lictor/internal/proxy/relay"
)

const maxDetectBytes = 4 << 10

var (
	requestLine = regexp.MustCompile("^[-!#$%&'*+.^_`|~0-9A-Za-z]+ +(/|.*(?i:HTTP/))")
	methods     = []string{"GET ", "HEAD ", "POST ", "PUT ", "PATCH ", "DELETE ", "OPTIONS ", "CONNECT ", "TRACE ", "PRI "}
)

// startsHTTP tells HTTP from other protocols by a client's first bytes. It waits for more only while they could start a
// request with a standard method, because the client of another protocol may be waiting for a response.
func startsHTTP(received []byte) (isHTTP, decided bool) {
	line, _, complete := bytes.Cut(bytes.TrimLeft(received, "\r\n"), []byte("\n"))
	if requestLine.Match(line) {
		return true, true
	}
	for _, method := range methods {
		if n := min(len(line), len(method)); !complete && string(line[:n]) == method[:n] {
			return true, false
		}
	}
	return false, true
}

// A Relay forwards a connection that does not speak HTTP, starting with the bytes that were received. It returns when the connection has ended.
type Relay func(ctx context.Context, received []byte) error

// A detectingConn ends for net/http if its client speaks another protocol that the handler relays.
type detectingConn struct {
	relay.Wrapper
	handler  Handler
	decided  bool
	invalid  bool // the first line is complete, and is no request line
	received []byte
	relay    atomic.Pointer[Relay] // received no longer changes once this is set
}

// Read returns nothing until the protocol is known.
func (c *detectingConn) Read(p []byte) (int, error) {
	if !c.decided {
		if err := c.detect(); err != nil {
			return 0, err
		}
	}
	// net/http would wait for as many bytes as start an HTTP/2 preface before it refuses a short line.
	if c.relay.Load() != nil || (c.invalid && c.received == nil) {
		return 0, io.EOF
	}
	if c.received == nil {
		return c.Conn.Read(p)
	}
	n := copy(p, c.received)
	if c.received = c.received[n:]; len(c.received) == 0 {
		c.received = nil
	}
	return n, nil
}

func (c *detectingConn) detect() error {
	buffer, isHTTP := make([]byte, maxDetectBytes), true
	for !c.decided && len(c.received) < maxDetectBytes {
		n, err := c.Conn.Read(buffer)
		if n == 0 && err != nil {
			return err
		}
		c.received = append(c.received, buffer[:n]...)
		isHTTP, c.decided = startsHTTP(c.received)
	}
	c.decided = true
	if !isHTTP {
		c.invalid = bytes.Contains(bytes.TrimLeft(c.received, "\r\n"), []byte("\n"))
		if run := c.handler.OtherProtocol(); run != nil {
			c.relay.Store(&run)
		}
	}
	return nil
}
