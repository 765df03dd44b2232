package gossip

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// receivePackets passes the packets on c to memberlist until c fails or sends a malformed frame.
func (t *netTransport) receivePackets(c *trackedConn) error {
	source, from := sourceOf(c.Conn)
	if !t.inbound.acquire(source) {
		return errTooManyConns
	}
	defer t.inbound.release(source)
	c.releaseSlot() // stream slots are only for unclassified and short-lived connections
	f := &frameReader{conn: c, in: bufio.NewReader(c), consul: hasConsulPackets(c)}
	for {
		b, err := f.next()
		if err != nil {
			return err
		}
		if !t.validator.Packet(b) {
			continue
		}
		select {
		case t.packets <- &memberlist.Packet{Buf: b, From: from, Timestamp: time.Now()}:
		case <-t.ctx.Done():
			return net.ErrClosed
		}
	}
}

// frameReader reads packets from a connection and acknowledges them.
type frameReader struct {
	conn interface {
		io.Writer
		SetDeadline(time.Time) error
	}
	in      *bufio.Reader
	consul  bool // use Consul's framing
	unacked int
}

// maxUnacked is the number of packets after which acknowledgements are sent even if more input is buffered.
const maxUnacked = 64

// next returns the next packet. It first acknowledges earlier packets if no more input is buffered.
func (f *frameReader) next() ([]byte, error) {
	if f.unacked > 0 && (f.in.Buffered() == 0 || f.unacked >= maxUnacked) {
		if err := f.acknowledge(); err != nil {
			return nil, err
		}
	}
	if err := f.conn.SetDeadline(time.Now().Add(2 * memberIdleTimeout)); err != nil { // the sender's idle timeout expires first
		return nil, err
	}
	var length [consulHeaderSize]byte
	head := length[consulHeaderSize-frameHeaderSize:]
	if f.consul {
		head = length[:]
	}
	if _, err := io.ReadFull(f.in, head[:1]); err != nil {
		return nil, err
	}
	if err := f.conn.SetDeadline(time.Now().Add(streamTimeout)); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(f.in, head[1:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(length[:])
	if size == 0 || size > maxFrame {
		return nil, fmt.Errorf("%w: %d bytes", errFrame, size)
	}
	b := make([]byte, size)
	if _, err := io.ReadFull(f.in, b); err != nil {
		return nil, err
	}
	if !f.consul {
		f.unacked++
	}
	return b, nil
}

func (f *frameReader) acknowledge() error {
	if err := f.conn.SetDeadline(time.Now().Add(ackTimeout)); err != nil {
		return err
	}
	var acks [maxUnacked]byte
	for i := range f.unacked {
		acks[i] = packetAck
	}
	_, err := f.conn.Write(acks[:f.unacked])
	f.unacked = 0
	return err
}

// A connSource is the IP address of an inbound connection, or its peer's identity if the address is a mesh gateway's.
type connSource struct {
	ip       netip.Addr
	identity string
}

// sourceOf returns the source of an inbound connection for connLimiter, and that of its packets for memberlist.
func sourceOf(conn net.Conn) (connSource, net.Addr) {
	if g, ok := conn.(gatewayConn); ok {
		return connSource{identity: g.PeerIdentity()}, gatewaySource{}
	}
	from := addrPortOf(conn.RemoteAddr())
	return connSource{ip: from.Addr()}, net.UDPAddrFromAddrPort(from)
}

// connLimiter limits inbound packet connections, in total and per source.
type connLimiter struct {
	mu        sync.Mutex // guards the fields below
	total     int
	perSource map[connSource]int
}

func (a *connLimiter) acquire(from connSource) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.total >= maxInbound || a.perSource[from] >= maxInboundPerIP {
		return false
	}
	a.total++
	a.perSource[from]++
	return true
}

func (a *connLimiter) release(from connSource) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.total--
	if a.perSource[from]--; a.perSource[from] == 0 {
		delete(a.perSource, from)
	}
}
