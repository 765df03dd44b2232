package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	sockaddr "github.com/hashicorp/go-sockaddr"
	"github.com/hashicorp/memberlist"

	"lictor/gossip/validate"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/sys/socket"
)

const (
	// maxStreams limits concurrent inbound streams. Excess connections are closed immediately.
	maxStreams = 256
	// streamTimeout is how long a peer may take to send its first message or to finish a packet.
	streamTimeout = 10 * time.Second
	// packetBacklog is the number of packets queued for memberlist. The kernel buffers the rest.
	packetBacklog = 32
	// packetMax is the maximum UDP packet size.
	packetMax = 65536
	// bindAttempts limits the search for a port that is free for both TCP and UDP.
	bindAttempts = 10
	errorPause   = 50 * time.Millisecond
	// errorLogInterval separates the warnings about a socket that keeps failing.
	errorLogInterval = 10 * time.Second
)

var errForeignCluster = errors.New("member of another cluster")

// netTransport implements memberlist.NodeAwareTransport over UDP, TCP and TLS. Unlike memberlist's own transport, it limits inbound
// connections, allocates packets at their actual size, validates input before memberlist decodes it, and cancels dials and closes
// connections on Shutdown.
type netTransport struct {
	bind      netip.AddrPort
	net       Network
	listeners []net.Listener
	udp       net.PacketConn // nil unless the transport is OverUDP
	tls       *TLSTransport  // nil if TLS is not configured
	validator *validate.Validator
	admission *admission
	keys      *keyStore
	history   *clusterHistory
	joinCheck *joinCheck // nil on client agents
	senders   *packetSenders
	inbound   *connLimiter // nil in a LAN pool, which receives packets only over UDP
	log       *slog.Logger
	countUDP  func(bytes int)

	packets chan *memberlist.Packet
	streams chan net.Conn
	slots   chan struct{}

	ctx    context.Context // ends with Shutdown
	cancel context.CancelFunc
	wg     sync.WaitGroup

	// cloneCheck is a semaphore that is held during a clone check, while echo is set.
	cloneCheck chan struct{}
	echo       atomic.Pointer[echoDetector]

	// mu guards conns, the open inbound and outbound connections. Shutdown sets conns to nil.
	mu    sync.Mutex
	conns map[*trackedConn]struct{}
}

// openTransport binds the pool's sockets.
func (p *Pool) openTransport() (*netTransport, error) {
	addr := netip.IPv4Unspecified()
	if p.cfg.BindAddr != "" {
		a, err := netip.ParseAddr(p.cfg.BindAddr)
		if err != nil {
			return nil, err
		}
		addr = a
	}
	t := &netTransport{
		net: p.cfg.Network, tls: p.cfg.TLS, admission: p.admission, log: p.log, countUDP: p.udpCounter(),
		validator:  validate.New(p.keys.ring, p.cfg.Encryption.AcceptPlaintext),
		packets:    make(chan *memberlist.Packet, packetBacklog),
		streams:    make(chan net.Conn),
		cloneCheck: make(chan struct{}, 1),
		keys:       p.keys,
		history:    &p.rejoinList.history,
		slots:      make(chan struct{}, maxStreams),
		conns:      map[*trackedConn]struct{}{},
	}
	if p.cfg.Tags.Server && p.cfg.DetectConsul {
		t.joinCheck = &joinCheck{pool: p, transport: t}
	}
	if t.net == nil {
		t.net = sockets{}
	}
	if p.cfg.Kind == WAN {
		t.inbound = &connLimiter{perSource: map[connSource]int{}}
	}
	if err := t.bindAll(p.cfg.Transport, netip.AddrPortFrom(addr, uint16(p.cfg.BindPort))); err != nil {
		return nil, err
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.senders = newPacketSenders(t.ctx, &t.wg, t.dialPackets, p.log)
	for _, l := range t.listeners {
		t.wg.Add(1)
		go t.accept(l)
	}
	if t.udp != nil {
		t.wg.Add(1)
		go t.receive()
	}
	return t, nil
}

// bindAll opens the sockets that transport requires.
func (t *netTransport) bindAll(transport Transport, bind netip.AddrPort) error {
	var tcp net.Listener
	var err error
	switch transport {
	case OverUDP:
		tcp, t.udp, err = bindBoth(t.net, bind)
	case OverTCP:
		tcp, err = t.net.Listen(bind)
	}
	if err != nil {
		return err
	}
	if tcp != nil {
		t.listeners = append(t.listeners, tcp)
	}
	if t.tls != nil {
		t.listeners = append(t.listeners, t.tls.Listener)
	}
	t.bind = addrPortOf(t.listeners[0].Addr())
	return nil
}

func bindBoth(network Network, bind netip.AddrPort) (net.Listener, net.PacketConn, error) {
	var failure error
	for range bindAttempts {
		tcp, err := network.Listen(bind)
		if err != nil {
			return nil, nil, err
		}
		udp, err := network.ListenPacket(netip.AddrPortFrom(bind.Addr(), addrPortOf(tcp.Addr()).Port()))
		if err == nil {
			return tcp, udp, nil
		}
		failure = errors.Join(err, tcp.Close())
		if bind.Port() != 0 || !errors.Is(err, socket.ErrAddrInUse) {
			break
		}
	}
	return nil, nil, failure
}

// FinalAdvertiseAddr returns the configured address, the bound address or a private address of this host, in that order of
// preference.
func (t *netTransport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	if port == 0 {
		port = int(t.bind.Port())
	}
	addr := t.bind.Addr()
	if ip == "" && addr.IsUnspecified() {
		private, err := sockaddr.GetPrivateIP()
		if err != nil {
			return nil, 0, fmt.Errorf("find a private address: %w", err)
		}
		if private == "" {
			return nil, 0, errors.New("no private address found to advertise: set advertise_addr")
		}
		ip = private
	}
	if ip != "" {
		a, err := netip.ParseAddr(ip)
		if err != nil {
			return nil, 0, fmt.Errorf("advertise address: %w", err)
		}
		addr = a
	}
	return addr.Unmap().AsSlice(), port, nil
}

// PacketCh delivers inbound packets.
func (t *netTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh delivers inbound connections.
func (t *netTransport) StreamCh() <-chan net.Conn { return t.streams }

// WriteTo sends one packet.
func (t *netTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// WriteToAddress sends one packet over the member's route. Packets to members of another cluster are dropped.
func (t *netTransport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	to, err := netip.ParseAddrPort(a.Addr)
	if err != nil {
		return time.Time{}, err
	}
	if w := t.keys.watcher.Load(); w != nil {
		<-w.saved()
	}
	now := time.Now()
	key := t.admission.keyOf(a.Name, to)
	if t.admission.failed.isForeign(to) || t.admission.checkDestination(key) != nil {
		return now, nil
	}
	if r := t.admission.routeTo(key, a.Name); r.transport != OverUDP {
		return now, t.senders.send(r, b)
	}
	t.echo.Load().recordSent(to, b)
	_, err = t.udp.WriteTo(b, net.UDPAddrFromAddrPort(to))
	return now, err
}

// DialTimeout opens a connection.
func (t *netTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout opens a stream over the member's route.
func (t *netTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	to, err := netip.ParseAddrPort(a.Addr)
	if err != nil {
		return nil, err
	}
	key := t.admission.keyOf(a.Name, to)
	if err := t.admission.checkDestination(key); err != nil {
		return nil, fmt.Errorf("dial %s: %w", a.Addr, err)
	}
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	conn, err := t.dial(ctx, t.admission.routeTo(key, a.Name), false)
	if err != nil {
		return nil, err
	}
	c := &trackedConn{Conn: conn, validator: t.validator}
	if !t.track(c) {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	return c, nil
}

// Shutdown closes the sockets and all connections, and waits for the transport's goroutines.
func (t *netTransport) Shutdown() error {
	t.cancel()
	var err error
	for _, l := range t.listeners {
		err = errors.Join(err, ignoreClosed(l.Close()))
	}
	if t.udp != nil {
		err = errors.Join(err, ignoreClosed(t.udp.Close()))
	}
	t.mu.Lock()
	conns := t.conns
	t.conns = nil
	t.mu.Unlock()
	for c := range conns {
		err = errors.Join(err, ignoreClosed(c.Close()))
	}
	t.wg.Wait()
	return err
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// receive reads packets until the socket is closed.
func (t *netTransport) receive() {
	defer t.wg.Done()
	buf := make([]byte, packetMax)
	warnings := ratelimit.NewThrottle(errorLogInterval)
	for {
		n, from, err := t.udp.ReadFrom(buf)
		now := time.Now()
		if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			if warnings.Allow("") {
				t.log.Warn("failed to receive gossip packet", "error", err)
			}
			t.pause()
			continue
		}
		t.countUDP(n)
		t.echo.Load().recordReceived(buf[:n], t.validator)
		if t.admission.excluded.suspended.Load() || !t.validator.Packet(buf[:n]) {
			continue
		}
		t.history.notePacket(addrPortOf(from), now)
		packet := &memberlist.Packet{
			Buf:       append([]byte(nil), buf[:n]...),
			From:      net.UDPAddrFromAddrPort(addrPortOf(from)),
			Timestamp: now,
		}
		select {
		case t.packets <- packet:
		case <-t.ctx.Done():
			return
		}
	}
}

// accept accepts connections until the listener is closed.
func (t *netTransport) accept(l net.Listener) {
	defer t.wg.Done()
	warnings := ratelimit.NewThrottle(errorLogInterval)
	for {
		conn, err := l.Accept()
		if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			if err == nil {
				conn.Close()
			}
			return
		}
		if err != nil { // out of file descriptors, most likely
			if warnings.Allow("") {
				t.log.Warn("failed to accept gossip connection", "error", err)
			}
			t.pause()
			continue
		}
		if t.admission.excluded.suspended.Load() {
			conn.Close()
			continue
		}
		t.admit(conn)
	}
}

func (t *netTransport) pause() {
	retry.Wait(t.ctx, nil, errorPause)
}

// admit starts serving conn, or closes it if no stream slot is free.
func (t *netTransport) admit(conn net.Conn) {
	select {
	case t.slots <- struct{}{}:
	default:
		conn.Close()
		return
	}
	c := &trackedConn{Conn: conn, release: func() { <-t.slots }}
	if g, ok := conn.(gatewayConn); ok {
		c.datacenter = g.PeerDatacenter()
	}
	if !t.track(c) {
		conn.Close()
		return
	}
	t.wg.Add(1)
	go t.serveConn(c)
}

// serveConn receives the packets of a packet connection. It validates any other connection and passes it to memberlist, which
// closes it.
func (t *netTransport) serveConn(c *trackedConn) {
	defer t.wg.Done()
	isPackets, err := t.classify(c)
	if err == nil && isPackets {
		err = t.receivePackets(c)
	}
	if err != nil {
		t.log.Debug("gossip connection closed", "from", c.RemoteAddr().String(), "reason", err)
		c.Close()
		return
	}
	t.deliver(c, t.joinCheck != nil && t.joinCheck.seeksDevCluster())
}

// deliver passes an inbound connection to memberlist. See heldConn for replays.
func (t *netTransport) deliver(c *trackedConn, replays bool) {
	var stream net.Conn = c
	if t.joinCheck != nil {
		stream = &heldConn{trackedConn: c, check: t.joinCheck, replays: replays}
	}
	select {
	case t.streams <- stream:
	case <-t.ctx.Done():
		c.Close()
	}
}

// classify reports whether c is a packet connection. Otherwise it validates the stream's first message and saves the consumed bytes
// for replay.
func (t *netTransport) classify(c *trackedConn) (isPackets bool, err error) {
	if err := c.SetDeadline(time.Now().Add(streamTimeout)); err != nil {
		return false, err
	}
	if t.inbound != nil {
		if hasConsulPackets(c) {
			return true, nil
		}
		var first [1]byte
		if _, err := io.ReadFull(c.Conn, first[:]); err != nil {
			return false, err
		}
		if first[0] == packetStream {
			return true, nil
		}
		c.head = first[:]
	}
	head, err := t.validator.Stream(c)
	if head != nil {
		c.head = head
	}
	return false, err
}

// track registers c so that Shutdown closes it. It reports false after Shutdown.
func (t *netTransport) track(c *trackedConn) bool {
	c.owner = t
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conns == nil {
		return false
	}
	t.conns[c] = struct{}{}
	return true
}

// trackedConn is a connection registered with its transport. It replays the bytes in head, which the validator consumed.
type trackedConn struct {
	net.Conn
	owner     *netTransport
	release   func()
	once      sync.Once
	head      []byte
	validator *validate.Validator // outbound only: validates the response on the first Read

	// The peer of a connection through mesh gateways. node and member are those of the route, and set only for outbound packets.
	datacenter, node string
	member           bool
}

// Read returns the validated bytes first, then reads from the connection.
func (c *trackedConn) Read(b []byte) (int, error) {
	if s := c.validator; s != nil {
		c.validator = nil
		head, err := s.Stream(c.Conn)
		if err != nil {
			return 0, fmt.Errorf("read member response: %w", err)
		}
		c.head = head
	}
	if len(c.head) > 0 {
		n := copy(b, c.head)
		c.head = c.head[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// releaseSlot releases the connection's stream slot, at most once.
func (c *trackedConn) releaseSlot() {
	if c.release != nil {
		c.once.Do(c.release)
	}
}

// Close closes the connection and releases its stream slot. It may be called repeatedly.
func (c *trackedConn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.conns, c)
	c.owner.mu.Unlock()
	c.releaseSlot()
	return c.Conn.Close()
}
