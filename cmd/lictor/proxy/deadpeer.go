package proxy

import (
	"errors"
	"net"
	"time"

	"lictor/cmd/lictor/proxy/relay"
)

// deadPeerTimeout is how long the other end of an HTTP/2 connection to an upstream may acknowledge nothing.
const deadPeerTimeout = 15 * time.Second

// detectDeadPeer makes the kernel close a connection whose packets are lost. Otherwise an HTTP/2 connection would take new requests
// for about 15 minutes. HTTP/2 pings are no alternative: an older sidecar relays them, and gRPC servers disconnect those who send many.
//
// It does not suit HTTP/1.1, where the timeout would also end an upload that the receiver pauses.
func detectDeadPeer(conn net.Conn) error {
	socket, ok := relay.Socket(conn).(*net.TCPConn)
	if !ok {
		return nil
	}
	// Several probes must fit in the timeout, or the loss of one would close an idle connection.
	const probes, interval = 5, 2 * time.Second
	keepAlive := net.KeepAliveConfig{Enable: true, Idle: deadPeerTimeout - probes*interval, Interval: interval, Count: probes}
	return errors.Join(socket.SetKeepAliveConfig(keepAlive), setUserTimeout(socket, deadPeerTimeout))
}
