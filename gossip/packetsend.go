package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"lictor/internal/foundation/retry"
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
