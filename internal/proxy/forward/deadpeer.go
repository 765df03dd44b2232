package forward

import (
	"crypto/tls"
	"net"
	"time"

	"lictor/internal/foundation/sys/socket"
	"lictor/internal/proxy/relay"
)

// deadPeerTimeout is how long the other end of a connection to an upstream may acknowledge nothing.
const deadPeerTimeout = 15 * time.Second

// meshSocket returns nil for a connection to the local application, which has no TLS.
func meshSocket(conn net.Conn) *net.TCPConn {
	if _, ok := conn.(*tls.Conn); !ok {
		return nil
	}
	socket, _ := relay.Socket(conn).(*net.TCPConn)
	return socket
}

// detectDeadPeer makes the kernel close a connection whose packets are lost, which otherwise takes about 15 minutes.
// HTTP/2 pings are no alternative: an older sidecar relays them, and gRPC servers disconnect those who send many.
// The connection also works on a system that lacks the socket options, so errors are ignored.
func detectDeadPeer(conn net.Conn) {
	// Several probes must fit in the timeout, or the loss of one would close an idle connection.
	const probes, interval = 5, 2 * time.Second
	if socket := meshSocket(conn); socket != nil {
		_ = socket.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: deadPeerTimeout - probes*interval, Interval: interval, Count: probes})
	}
	limitUnacknowledged(conn, deadPeerTimeout)
}

// limitUnacknowledged sets how long data may wait for the peer. An HTTP/1.1 upload sets 0, for no limit, because its receiver may pause it.
func limitUnacknowledged(conn net.Conn, timeout time.Duration) {
	if tcp := meshSocket(conn); tcp != nil {
		socket.SetUserTimeout(tcp, timeout)
	}
}
