package gossip

import (
	"context"
	"net"
	"net/netip"

	"lictor/internal/foundation/sys/socket"
)

// Network opens sockets. Tests substitute an in-memory implementation. Listening on port 0 selects a free port.
type Network interface {
	Listen(addr netip.AddrPort) (net.Listener, error)
	ListenPacket(addr netip.AddrPort) (net.PacketConn, error)
	// Dial opens a stream to an IP address and port.
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// udpBuffer is the requested UDP receive buffer size. It is halved until the kernel accepts it.
const udpBuffer = 2 << 20

// Sockets returns the Network that uses operating system sockets.
func Sockets() Network { return sockets{} }

type sockets struct{}

// Listen listens for TCP. 0.0.0.0 and :: both cover every address family that the host has.
func (sockets) Listen(addr netip.AddrPort) (net.Listener, error) {
	var c net.ListenConfig
	c.SetMultipathTCP(false) // it can disable socket.LimitUnsent, and no agent dials with it
	l, err := c.Listen(context.Background(), "tcp", net.TCPAddrFromAddrPort(addr).String())
	if err != nil {
		return nil, err
	}
	return socket.ReserveDescriptors(l, socket.Cluster), nil
}

// ListenPacket listens for UDP, on the same addresses as Listen.
func (sockets) ListenPacket(addr netip.AddrPort) (net.PacketConn, error) {
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	if err != nil {
		return nil, err
	}
	for size := udpBuffer; size > 0 && udp.SetReadBuffer(size) != nil; size /= 2 {
	}
	return udp, nil
}

// Dial connects over TCP.
func (sockets) Dial(ctx context.Context, addr string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", addr)
}

// addrPortOf converts a socket address, unmapping IPv4-mapped IPv6 addresses.
func addrPortOf(a net.Addr) netip.AddrPort {
	withPort, ok := a.(interface{ AddrPort() netip.AddrPort })
	if !ok {
		return netip.AddrPort{}
	}
	addr := withPort.AddrPort()
	return netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
}
