package rpc

import (
	"errors"
	"fmt"
	"io"
	"net"
)

// The first byte of a connection to port 8300 selects the protocol.
const (
	ProtocolRaft  byte = 1 // Raft between servers
	ProtocolCalls byte = 2 // multiplexed RPCs; see Pool.Call and Pool.Stream
	ProtocolBulk  byte = 3 // one large transfer; see Pool.Transfer

	ProtocolGossip byte = 6 // WAN gossip between servers; TLS only

	// These bytes precede a TLS handshake. The preamble follows inside TLS.
	protocolTLS             byte = 4
	protocolUnauthenticated byte = 5 // TLS without a client certificate, for auto-config and auto-encrypt only
)

var errProtocol = errors.New("unknown protocol")

// WritePreamble writes the start of a connection to port 8300: the protocol and the ID of the intended node, so that another node
// that has taken over the address rejects the connection. An empty ID matches any node. The caller sets the deadline.
//
//	0          1          2
//	+----------+----------+----- ... -----+
//	| protocol | length   | id            |
//	+----------+----------+----- ... -----+
func WritePreamble(conn net.Conn, protocol byte, id string) error {
	if len(id) > 255 {
		return fmt.Errorf("node ID of %d bytes exceeds the limit of 255", len(id))
	}
	_, err := conn.Write(append([]byte{protocol, byte(len(id))}, id...))
	return err
}

// readProtocol reads exactly one byte.
func readProtocol(conn io.Reader) (byte, error) {
	var b [1]byte
	_, err := io.ReadFull(conn, b[:])
	return b[0], err
}

// readNodeID reads the ID of the intended node.
func readNodeID(conn io.Reader) (string, error) {
	var b [256]byte
	if _, err := io.ReadFull(conn, b[:1]); err != nil {
		return "", err
	}
	id := b[:b[0]]
	_, err := io.ReadFull(conn, id)
	return string(id), err
}
