package dnsserver

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"lictor/internal/foundation/sys/socket"
)

const (
	// maxPacket is the maximum query size in bytes.
	maxPacket = 4096
	// maxConns limits concurrent TCP connections.
	maxConns = maxTCPLookups + maxRecursing + reservedForCached
	// tcpTimeout limits the wait for a connection's next query, and the write of a response.
	tcpTimeout = 8 * time.Second
	// socketBuffer is the kernel send and receive buffer size of each UDP socket.
	socketBuffer = 1 << 20
	// bindAttempts limits the search for a port that is free for both TCP and UDP.
	bindAttempts = 16
)

// listen opens one TCP listener and one UDP socket per core for an address. The TCP listener is exclusive, which detects another
// process on the port.
func (s *Server) listen(address string) error {
	var err error
	for range bindAttempts {
		if err = s.open(address); err == nil || !anyPort(address) {
			return err
		}
	}
	return err
}

func anyPort(address string) bool {
	_, port, _ := net.SplitHostPort(address)
	return port == "0"
}

func (s *Server) open(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	l = socket.ReserveDescriptors(l, socket.Client)
	var opened []*net.UDPConn
	lc := net.ListenConfig{Control: reusePort}
	for range udpSocketCount() {
		p, err := lc.ListenPacket(s.ctx, "udp", l.Addr().String())
		if err != nil {
			l.Close()
			for _, c := range opened {
				c.Close()
			}
			return err
		}
		c := p.(*net.UDPConn)
		c.SetReadBuffer(socketBuffer)
		c.SetWriteBuffer(socketBuffer)
		opened = append(opened, c)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tcp, s.udp = append(s.tcp, l), append(s.udp, opened...)
	return nil
}

func udpSocketCount() int {
	if !canReusePort {
		return 1
	}
	return min(runtime.GOMAXPROCS(0), 16)
}

// readUDP serves cache hits inline and other queries on new goroutines, until Stop.
func (s *Server) readUDP(c *net.UDPConn) {
	defer s.running.Done()
	if c.LocalAddr().(*net.UDPAddr).IP.IsUnspecified() {
		s.readWildcardUDP(c)
		return
	}
	packet, out := make([]byte, maxPacket), make([]byte, 0, maxTCP)
	for {
		n, from, err := c.ReadFromUDPAddrPort(packet)
		if err != nil {
			if s.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			continue
		}
		if b, ok := s.respondCached(packet[:n], false, out[:0]); ok {
			c.WriteToUDPAddrPort(b, from)
			s.auditUDP(packet[:n], b, from)
			s.count(packet[:n], b, from.Addr(), s.Token)
			continue
		}
		s.respondAsync(packet[:n], from, func(b []byte) { c.WriteToUDPAddrPort(b, from) })
	}
}

// readWildcardUDP is readUDP for a wildcard socket, which must send each response from the address that was queried.
func (s *Server) readWildcardUDP(c *net.UDPConn) {
	ipv4.NewPacketConn(c).SetControlMessage(ipv4.FlagDst|ipv4.FlagInterface, true)
	ipv6.NewPacketConn(c).SetControlMessage(ipv6.FlagDst|ipv6.FlagInterface, true)
	packet, out, oob := make([]byte, maxPacket), make([]byte, 0, maxTCP), make([]byte, 256)
	for {
		n, m, _, from, err := c.ReadMsgUDPAddrPort(packet, oob)
		if err != nil {
			if s.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			continue
		}
		source := sourceControlMessage(oob[:m])
		if b, ok := s.respondCached(packet[:n], false, out[:0]); ok {
			c.WriteMsgUDPAddrPort(b, source, from)
			s.auditUDP(packet[:n], b, from)
			s.count(packet[:n], b, from.Addr(), s.Token)
			continue
		}
		s.respondAsync(packet[:n], from, func(b []byte) { c.WriteMsgUDPAddrPort(b, source, from) })
	}
}

// sourceControlMessage returns a control message that sets the source address to the received packet's destination.
func sourceControlMessage(oob []byte) []byte {
	v6 := new(ipv6.ControlMessage)
	if v6.Parse(oob) == nil && v6.Dst != nil {
		if v6.Dst.To4() != nil {
			return (&ipv4.ControlMessage{Src: v6.Dst}).Marshal()
		}
		return (&ipv6.ControlMessage{Src: v6.Dst, IfIndex: v6.IfIndex}).Marshal()
	}
	v4 := new(ipv4.ControlMessage)
	if v4.Parse(oob) == nil && v4.Dst != nil {
		return (&ipv4.ControlMessage{Src: v4.Dst}).Marshal()
	}
	return nil
}

// respondAsync responds on a new goroutine, which Stop waits for. It drops the query if maxInFlight is reached.
func (s *Server) respondAsync(packet []byte, from netip.AddrPort, send func([]byte)) {
	select {
	case s.inFlight <- struct{}{}:
	default:
		return
	}
	packet = slices.Clone(packet)
	s.running.Add(1)
	go func() {
		defer s.running.Done()
		defer func() { <-s.inFlight }()
		if b := s.respond(withClient(s.ctx, net.UDPAddrFromAddrPort(from)), packet, false); b != nil {
			send(b)
			s.auditUDP(packet, b, from)
			s.count(packet, b, from.Addr(), s.Token)
		}
	}()
}

// accept accepts TCP connections until Stop.
func (s *Server) accept(l net.Listener) {
	defer s.running.Done()
	for {
		c, err := l.Accept()
		if err != nil {
			if s.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			s.warn("", "failed to accept a DNS connection", "error", err)
			select {
			case <-time.After(50 * time.Millisecond):
				continue
			case <-s.ctx.Done():
				return
			}
		}
		s.mu.Lock()
		full := len(s.conns) >= maxConns || s.ctx.Err() != nil
		if !full {
			s.conns[c] = true
			s.running.Add(1)
			go s.serveTCP(s.ctx, c)
		}
		s.mu.Unlock()
		if full {
			c.Close()
		}
	}
}

// serveTCP serves a connection's queries in order, until the client closes it, times out or sends an invalid message.
func (s *Server) serveTCP(ctx context.Context, c net.Conn) {
	defer s.running.Done()
	defer func() {
		c.Close()
		s.mu.Lock()
		delete(s.conns, c)
		s.mu.Unlock()
	}()
	var size [2]byte
	packet := make([]byte, maxPacket)
	for {
		c.SetReadDeadline(time.Now().Add(tcpTimeout))
		if _, err := io.ReadFull(c, size[:]); err != nil {
			return
		}
		n := int(binary.BigEndian.Uint16(size[:]))
		if n > maxPacket {
			return
		}
		if _, err := io.ReadFull(c, packet[:n]); err != nil {
			return
		}
		out := s.respondTCP(withClient(ctx, c.RemoteAddr()), packet[:n])
		if out == nil {
			return
		}
		s.audit(packet[:n], out[2:], c.RemoteAddr(), s.Token)
		c.SetWriteDeadline(time.Now().Add(tcpTimeout))
		if _, err := c.Write(out); err != nil {
			return
		}
	}
}

// respondTCP returns the length-prefixed response to a query, or nil if there is none.
func (s *Server) respondTCP(ctx context.Context, packet []byte) []byte {
	out, ok := s.respondCached(packet, true, make([]byte, 2, minSize))
	if !ok {
		b := s.respond(ctx, packet, true)
		if b == nil {
			return nil
		}
		out = append(out, b...)
	}
	s.count(packet, out[2:], clientAddr(ctx), s.Token)
	binary.BigEndian.PutUint16(out, uint16(len(out)-2))
	return out
}

// Exchange answers a packed query as if it had arrived over TCP. It returns nil if the query gets no response.
func (s *Server) Exchange(ctx context.Context, packet []byte) []byte {
	if out := s.respondTCP(ctx, packet); out != nil {
		return out[2:]
	}
	return nil
}
