package gossip

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"lictor/internal/foundation/retry"
)

// Packet-over-TCP framing. The sender dials one connection per destination and starts with a byte that starts no memberlist
// message. The receiver acknowledges each packet, so the sender detects a dead connection within seconds and redials. Packets are
// never retransmitted, because memberlist tolerates loss.
//
//	0     1          3
//	+-----+----------+----- ... -----+----------+----- ... -----+
//	| 'P' | length   | packet        | length   | packet        | ...   sender
//	+-----+----------+----- ... -----+----------+----- ... -----+
//	+-----+-----+
//	| 'A' | 'A' | ...                                                   receiver, one per packet
//	+-----+-----+
//
// Consul's framing, which only connections through mesh gateways use, has no first byte and no acknowledgements.
//
//	0                   4
//	+-------------------+----- ... -----+
//	| length            | packet        | ...                           sender
//	+-------------------+----- ... -----+
const (
	packetStream     = 'P'
	packetAck        = 'A'
	frameHeaderSize  = 2
	consulHeaderSize = 4
	// maxFrame is the largest packet in bytes. memberlist sends at most 1400 bytes, plus encryption overhead.
	maxFrame = 8 << 10
	// maxQueued is the length of a send queue. A full queue drops its oldest packet.
	maxQueued = 64
	// maxBatch is the size in bytes at which a batch is written without adding more packets.
	maxBatch = 16 << 10
)

const (
	// Limits on outbound packet connections: in total, and to addresses of non-members.
	maxSenders          = 1024
	maxNonMemberSenders = 16
	// Limits on inbound packet connections: in total, and per source IP or certificate, which several servers may share.
	maxInbound      = 1024
	maxInboundPerIP = 64

	// dialTimeout includes the TLS handshake.
	dialTimeout = 5 * time.Second
	// ackTimeout limits both a write and the wait for its acknowledgement.
	ackTimeout = 5 * time.Second
	// memberIdleTimeout exceeds a probe cycle in a WAN of 300 servers, because a redial would count toward a probe's round-trip
	// time.
	memberIdleTimeout    = 30 * time.Minute
	nonMemberIdleTimeout = 10 * time.Second

	redialMin = 250 * time.Millisecond
	redialMax = 4 * time.Second
)

var (
	errFrame        = errors.New("malformed gossip packet frame")
	errAckTimeout   = errors.New("timed out waiting for packet acknowledgement")
	errTooManyConns = errors.New("too many gossip packet connections")
)

// packetSenders sends gossip packets over TCP or TLS connections. Its send method never blocks on the network.
type packetSenders struct {
	dial func(context.Context, route) (net.Conn, error)
	log  *slog.Logger
	ctx  context.Context // stops all senders
	wg   *sync.WaitGroup // tracks the senders' goroutines

	mu         sync.Mutex // guards the fields below and sends on the queues
	byRoute    map[route]*packetSender
	nonMembers int // number of senders to non-members
}

// A packetSender is the send queue of one route. packetSenders.run drains it.
type packetSender struct {
	route route
	queue chan []byte
}

func newPacketSenders(ctx context.Context, wg *sync.WaitGroup, dial func(context.Context, route) (net.Conn, error), log *slog.Logger) *packetSenders {
	return &packetSenders{dial: dial, log: log, ctx: ctx, wg: wg, byRoute: map[route]*packetSender{}}
}

// send queues a copy of packet. It drops the oldest packet if the queue is full, and this one if no sender can be started.
func (c *packetSenders) send(r route, packet []byte) error {
	if len(packet) == 0 || len(packet) > maxFrame {
		return fmt.Errorf("%w: %d bytes exceeds the limit of %d", errFrame, len(packet), maxFrame)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.byRoute[r]
	if s == nil {
		if s = c.add(r); s == nil {
			return nil
		}
	}
	p := append([]byte(nil), packet...)
	select {
	case s.queue <- p:
		return nil
	default:
	}
	select {
	case <-s.queue:
	default:
	}
	s.queue <- p // cannot block: mu excludes other producers
	return nil
}

// add starts a sender, or returns nil if a limit is reached or ctx has ended. The caller holds mu.
func (c *packetSenders) add(r route) *packetSender {
	if c.ctx.Err() != nil || len(c.byRoute) >= maxSenders || !r.member && c.nonMembers >= maxNonMemberSenders {
		return nil
	}
	s := &packetSender{route: r, queue: make(chan []byte, maxQueued)}
	c.byRoute[r] = s
	if !r.member {
		c.nonMembers++
	}
	c.wg.Add(1)
	go c.run(s)
	return s
}

// remove unregisters a sender. It reports false, and keeps the sender, if packets are still to be sent.
func (c *packetSenders) remove(s *packetSender) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(s.queue) > 0 && c.ctx.Err() == nil {
		return false
	}
	delete(c.byRoute, s.route)
	if !s.route.member {
		c.nonMembers--
	}
	return true
}

// run dials and sends queued packets until the sender is idle or ctx ends.
func (c *packetSenders) run(s *packetSender) {
	defer c.wg.Done()
	log := c.log.With("to", s.route.destination(), "over", s.route.transport.String())
	level := slog.LevelWarn // only the first of consecutive failures is a warning
	backoff := retry.Backoff{Min: redialMin, Max: redialMax}
	for {
		packet, err := s.next(c.ctx, nil)
		if err != nil {
			if c.remove(s) {
				return
			}
			continue
		}
		conn, err := c.open(s.route)
		if err == nil {
			var acked bool
			acked, err = s.serve(c.ctx, conn, packet)
			if acked {
				backoff.Reset()
				level = slog.LevelWarn
				log.Debug("gossip packet connection closed", "reason", err)
				continue
			}
		}
		if c.ctx.Err() == nil {
			log.Log(c.ctx, level, "dropping gossip packets: no working connection to member", "error", err)
			level = slog.LevelDebug
		}
		_ = backoff.Sleep(c.ctx) // the next iteration handles cancellation
		s.dropQueued()
	}
}

func (c *packetSenders) open(r route) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(c.ctx, dialTimeout)
	defer cancel()
	return c.dial(ctx, r)
}

var errIdle = errors.New("connection idle")

// next returns the next queued packet. It fails after the idle timeout, when ctx ends, or when failed delivers an error.
func (s *packetSender) next(ctx context.Context, failed <-chan error) ([]byte, error) {
	select {
	case err := <-failed: // takes priority over queued packets
		return nil, err
	default:
	}
	select {
	case p := <-s.queue:
		return p, nil
	default:
	}
	idle := memberIdleTimeout
	if !s.route.member {
		idle = nonMemberIdleTimeout
	}
	timer := time.NewTimer(idle)
	defer timer.Stop()
	select {
	case p := <-s.queue:
		return p, nil
	case err := <-failed:
		return nil, err
	case <-timer.C:
		return nil, errIdle
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// dropQueued discards the queued packets, which are stale after a backoff.
func (s *packetSender) dropQueued() {
	for {
		select {
		case <-s.queue:
		default:
			return
		}
	}
}

// serve sends packets on conn until it fails or is idle, then closes it. It reports whether any packet was acknowledged.
// In Consul's framing, a connection that outlasts ackTimeout counts as acknowledged.
func (s *packetSender) serve(ctx context.Context, conn net.Conn, packet []byte) (acked bool, err error) {
	a := &ackTracker{conn: conn, consul: hasConsulPackets(conn), failed: make(chan error, 1)}
	start := time.Now()
	done := make(chan struct{})
	go func() {
		defer close(done)
		a.failed <- a.read()
	}()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	err = s.writeBatches(ctx, a, packet)
	conn.Close()
	<-done
	return a.acked || (a.consul && time.Since(start) >= ackTimeout), err
}

// writeBatches writes packet and then the queued packets until a write fails or the sender is idle.
func (s *packetSender) writeBatches(ctx context.Context, a *ackTracker, packet []byte) error {
	batch, frame := []byte{packetStream}, appendFrame
	if a.consul {
		batch, frame = nil, appendConsulFrame
	}
	for {
		n := 0
		for ; packet != nil; n++ {
			batch = frame(batch, packet)
			packet = nil
			if len(batch) < maxBatch {
				select {
				case packet = <-s.queue:
				default:
				}
			}
		}
		if err := a.expect(n); err != nil {
			return err
		}
		if _, err := a.conn.Write(batch); err != nil {
			return err
		}
		var err error
		if packet, err = s.next(ctx, a.failed); err != nil {
			return err
		}
		batch = batch[:0]
	}
}

func appendFrame(b, packet []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(packet))), packet...)
}

func appendConsulFrame(b, packet []byte) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(packet))), packet...)
}

// ackTracker detects a dead connection by missing acknowledgements.
type ackTracker struct {
	conn    net.Conn
	consul  bool // no acknowledgements are due, so read only detects a closed connection
	failed  chan error
	acked   bool       // an acknowledgement has arrived; written only by read
	mu      sync.Mutex // guards unacked and the connection's deadlines
	unacked int
}

// expect records that n packets are about to be written.
func (a *ackTracker) expect(n int) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	deadline := time.Now().Add(ackTimeout)
	if a.consul {
		return a.conn.SetWriteDeadline(deadline)
	}
	if a.unacked == 0 {
		if err := a.conn.SetReadDeadline(deadline); err != nil {
			return err
		}
	}
	a.unacked += n
	return a.conn.SetWriteDeadline(deadline)
}

// read consumes acknowledgements until the connection fails or one is overdue.
func (a *ackTracker) read() error {
	var buf [256]byte
	for {
		n, err := a.conn.Read(buf[:])
		if err != nil && a.consul {
			return err
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errAckTimeout, err)
		}
		if err := a.record(buf[:n]); err != nil {
			return err
		}
	}
}

func (a *ackTracker) record(b []byte) error {
	for _, ack := range b {
		if ack != packetAck {
			return errFrame
		}
	}
	a.acked = true
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.unacked -= len(b); a.unacked < 0 {
		return errFrame
	}
	deadline := time.Time{}
	if a.unacked > 0 {
		deadline = time.Now().Add(ackTimeout)
	}
	return a.conn.SetReadDeadline(deadline)
}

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
