package fakenet

import (
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	// packetBacklog is the receive queue's length. Further packets are dropped.
	packetBacklog = 1024
	// maxPacket is the maximum UDP payload size.
	maxPacket = 65507
)

// PacketConn is a UDP socket.
type PacketConn struct {
	host *Host
	port uint16

	// The network's mu guards the fields below.
	ready    *sync.Cond
	queue    []packet
	closed   bool
	deadline deadline
}

type packet struct {
	data []byte
	from netip.AddrPort
}

// ReadFrom returns the next packet, truncated to len(b).
func (s *PacketConn) ReadFrom(b []byte) (int, net.Addr, error) {
	s.host.net.mu.Lock()
	defer s.host.net.mu.Unlock()
	for {
		switch {
		case s.closed:
			return 0, nil, s.opError("read", net.ErrClosed)
		case s.deadline.passed():
			return 0, nil, s.opError("read", os.ErrDeadlineExceeded)
		case s.host.machine.paused:
			s.host.machine.resumed.Wait()
		case len(s.queue) > 0:
			p := s.queue[0]
			s.queue = s.queue[1:]
			return copy(b, p.data), net.UDPAddrFromAddrPort(p.from), nil
		default:
			s.ready.Wait()
		}
	}
}

// WriteTo sends a packet to a *net.UDPAddr. It does not report packet loss.
func (s *PacketConn) WriteTo(b []byte, addr net.Addr) (int, error) {
	to, ok := addr.(*net.UDPAddr)
	if !ok {
		return 0, s.opError("write", net.InvalidAddrError("not a UDP address"))
	}
	if len(b) > maxPacket {
		return 0, s.opError("write", os.NewSyscallError("sendto", syscall.EMSGSIZE))
	}
	n := s.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.closed {
		return 0, s.opError("write", net.ErrClosed)
	}
	target := netip.AddrPortFrom(to.AddrPort().Addr().Unmap(), to.AddrPort().Port())
	peer := s.host.peer(target)
	if peer == nil || s.host.machine.paused {
		return len(b), nil
	}
	d, lost := n.sampleTransit(s.host.machine, peer)
	if lost {
		return len(b), nil
	}
	p := packet{append([]byte(nil), b...), netip.AddrPortFrom(s.host.machine.addr, s.port)}
	time.AfterFunc(d, func() { n.deliverPacket(p, peer, target.Port()) })
	return len(b), nil
}

// deliverPacket queues a packet at the destination socket, unless a fault or a full queue drops it.
func (n *Network) deliverPacket(p packet, dst *machine, port uint16) {
	n.mu.Lock()
	defer n.mu.Unlock()
	from := n.machines[p.from.Addr()]
	if !n.reaches(from, dst) || n.udpBlocked[pair(from, dst)] || portBlocked(from, dst, port) || dst.host == nil {
		return
	}
	s := dst.host.sockets[port]
	if s == nil || len(s.queue) >= packetBacklog {
		return
	}
	s.queue = append(s.queue, p)
	s.ready.Signal()
}

func (s *PacketConn) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: "udp", Source: s.LocalAddr(), Err: err}
}

// LocalAddr returns the host's address and the port.
func (s *PacketConn) LocalAddr() net.Addr {
	return net.UDPAddrFromAddrPort(netip.AddrPortFrom(s.host.machine.addr, s.port))
}

// Close closes the socket. Closing twice is an error.
func (s *PacketConn) Close() error {
	s.host.net.mu.Lock()
	defer s.host.net.mu.Unlock()
	if s.closed {
		return s.opError("close", net.ErrClosed)
	}
	s.closeLocked()
	return nil
}

// closeLocked closes the socket. The caller holds mu.
func (s *PacketConn) closeLocked() {
	s.closed = true
	s.queue = nil
	s.deadline.set(time.Time{})
	delete(s.host.sockets, s.port)
	s.ready.Broadcast()
	s.host.machine.resumed.Broadcast()
}

// SetDeadline sets the read deadline. Writes never block.
func (s *PacketConn) SetDeadline(t time.Time) error { return s.SetReadDeadline(t) }

// SetWriteDeadline does nothing, because writes never block.
func (s *PacketConn) SetWriteDeadline(time.Time) error { return nil }

// SetReadDeadline implements net.PacketConn.
func (s *PacketConn) SetReadDeadline(t time.Time) error {
	s.host.net.mu.Lock()
	defer s.host.net.mu.Unlock()
	if s.closed {
		return s.opError("set", net.ErrClosed)
	}
	s.deadline.set(t)
	return nil
}
