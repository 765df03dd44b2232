package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/sys/socket"
)

// A Target identifies a node to call.
type Target struct {
	ID         string // "" matches any node at the address
	Address    string // host:port
	Datacenter string // "" is the caller's datacenter
	Node       string // the name by which mesh gateways route; set only for servers of other datacenters
	// ConsulVersion is set for a server that speaks only Consul's protocol. A Pool cannot call it.
	ConsulVersion string
}

// IsConsul reports whether the node is a Consul server.
func (t Target) IsConsul() bool { return t.ConsulVersion != "" }

// PoolConfig configures a Pool. Zero values select the defaults.
type PoolConfig struct {
	Dial        func(ctx context.Context, t Target) (net.Conn, error) // opens a connection; the pool writes the preamble
	OnDial      func(t Target, err error)                             // observes each attempt to open a shared connection; optional
	Log         *slog.Logger
	ClientName  string        // the node name of a client agent; see Peer
	Sentinels   []error       // a remote error with the same code and reason matches these with errors.Is
	DialTimeout time.Duration // includes the handshake; default 3 s
	Keepalive   time.Duration // interval between pings on a silent connection with calls in flight; default 2 s
	Idle        time.Duration // a connection without calls is closed after this time; default 2 min
	Window      int           // bytes of stream messages buffered before the server must wait; default 256 KiB
	MaxReply    int           // size limit in bytes for a response or stream message; default 256 MiB
	Tick        retry.Tick    // aligns the keepalives
}

const (
	defaultDialTimeout = 3 * time.Second
	defaultIdle        = 2 * time.Minute
	defaultWindow      = 256 << 10
	defaultMaxReply    = 256 << 20
	dialErrorTTL       = 50 * time.Millisecond // how long a dial error is returned without dialing again
)

// A Pool calls other nodes, over one shared connection per Target.
type Pool struct {
	config    PoolConfig
	buffers   *sync.Pool
	freeCalls sync.Pool // of *pendingCall
	ctx       context.Context
	cancel    context.CancelFunc // cancels dials and transfers

	mu      sync.RWMutex // guards the fields below
	entries map[Target]*poolEntry
	retired map[*poolEntry]bool // connections that take no new calls and are finishing those in flight
	stopped bool
	running sync.WaitGroup // connections and transfers; none is added once stopped
}

// A poolEntry is one attempt to connect to a target, and its result. One goroutine dials and then becomes the connection's reader.
type poolEntry struct {
	target Target
	cancel context.CancelFunc // cancels the dial
	ready  chan struct{}      // closed once conn and err are final
	conn   *clientConn
	err    error
}

// NewPool returns a Pool that connects on demand. The caller must call Stop.
func NewPool(c PoolConfig) *Pool {
	c.Log = orDiscard(c.Log)
	setDefault(&c.DialTimeout, defaultDialTimeout)
	setDefault(&c.Keepalive, defaultKeepalive)
	setDefault(&c.Idle, defaultIdle)
	setDefault(&c.Window, defaultWindow)
	setDefault(&c.MaxReply, defaultMaxReply)
	c.Window, c.MaxReply = min(c.Window, maxCredit/2), min(c.MaxReply, maxCredit/2)
	p := &Pool{config: c, buffers: newBuffers(), entries: map[Target]*poolEntry{}, retired: map[*poolEntry]bool{}}
	p.freeCalls.New = func() any { return &pendingCall{done: make(chan struct{}, 1)} }
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Call sends a request and blocks until the response arrives. If ctx is done first, Call cancels the request on the server and
// returns ctx.Err(). The caller owns the response and must not modify args until Call returns.
func (p *Pool) Call(ctx context.Context, t Target, h Header, method string, args []byte) ([]byte, error) {
	header := requestHeader{Header: h, method: method}
	if err := header.prepare(ctx); err != nil {
		return nil, err
	}
	for {
		entry, err := p.get(ctx, t)
		if err != nil {
			return nil, err
		}
		reply, err := entry.conn.call(ctx, &header, args)
		if errors.Is(err, errConnUnusable) {
			p.retire(entry)
			continue
		}
		return reply, err
	}
}

// CallUnpooled is like Call on a new connection, which it closes afterwards.
func (p *Pool) CallUnpooled(ctx context.Context, t Target, h Header, method string, args []byte) ([]byte, error) {
	single := NewPool(p.config)
	single.buffers, single.config.OnDial = p.buffers, nil
	defer single.Stop()
	return single.Call(ctx, t, h, method, args)
}

// Stream opens a server stream without waiting for its first message. The stream ends when ctx is done.
func (p *Pool) Stream(ctx context.Context, t Target, h Header, method string, args []byte) (*Stream, error) {
	header := requestHeader{Header: h, method: method, window: uint32(p.config.Window)}
	if err := header.prepare(ctx); err != nil {
		return nil, err
	}
	for {
		entry, err := p.get(ctx, t)
		if err != nil {
			return nil, err
		}
		s, err := entry.conn.stream(ctx, &header, args)
		if errors.Is(err, errConnUnusable) {
			p.retire(entry)
			continue
		}
		return s, err
	}
}

// Ping blocks until t proves to be alive, by any data on the existing connection or by the handshake of a new one. It returns a
// ConnError if connecting fails, and ctx.Err() if ctx is done first. A live node may still be slow to respond to calls.
func (p *Pool) Ping(ctx context.Context, t Target) error {
	for {
		entry, err := p.get(ctx, t)
		if err != nil {
			return err
		}
		err = entry.conn.link.ping(ctx)
		if errors.Is(err, errConnUnusable) {
			p.retire(entry)
			continue
		}
		return err
	}
}

// get returns the connected entry for t, dialing if necessary.
func (p *Pool) get(ctx context.Context, t Target) (*poolEntry, error) {
	p.mu.RLock()
	entry := p.entries[t]
	p.mu.RUnlock()
	if entry == nil {
		var err error
		if entry, err = p.getOrDial(t); err != nil {
			return nil, err
		}
	}
	select {
	case <-entry.ready:
	default:
		select {
		case <-entry.ready:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if entry.err != nil {
		return nil, &ConnError{Target: t, Err: entry.err}
	}
	return entry, nil
}

// getOrDial returns the entry for t. If there is none, it adds one and dials in the background.
func (p *Pool) getOrDial(t Target) (*poolEntry, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped {
		return nil, &ConnError{Target: t, Err: errStopped}
	}
	if entry := p.entries[t]; entry != nil {
		return entry, nil
	}
	ctx, cancel := context.WithTimeout(p.ctx, p.config.DialTimeout)
	entry := &poolEntry{target: t, cancel: cancel, ready: make(chan struct{})}
	p.entries[t] = entry
	p.running.Add(1)
	go func() {
		defer p.running.Done()
		p.connect(ctx, entry)
	}()
	return entry, nil
}

// connect dials the entry's target and serves the connection until it is closed.
func (p *Pool) connect(ctx context.Context, entry *poolEntry) {
	defer entry.cancel()
	conn, frames, err := p.dial(ctx, entry.target, ProtocolCalls)
	if err == nil {
		if p.config.OnDial != nil {
			p.config.OnDial(entry.target, nil)
		}
		configureSocket(conn)
		entry.conn = newClientConn(p, entry, conn, frames)
	}
	entry.err = err
	current := p.publish(entry)
	if err != nil && p.config.OnDial != nil { // it may log, so the callers get the failure first
		p.config.OnDial(entry.target, err)
	}
	if !current {
		if err == nil {
			conn.Close()
		}
		return
	}
	if err == nil {
		entry.conn.link.run(p.config.Keepalive)
		return
	}
	retry.Wait(p.ctx, nil, dialErrorTTL)
	p.remove(entry)
}

// configureSocket limits the kernel's unsent data, and makes it discard that when conn is closed. Otherwise a request abandoned
// during a partition could be delivered and executed when the partition heals.
func configureSocket(conn net.Conn) {
	if c, ok := conn.(*tls.Conn); ok {
		conn = c.NetConn()
	}
	socket.LimitUnsent(conn, maxUnsent)
	if c, ok := conn.(interface{ SetLinger(seconds int) error }); ok {
		_ = c.SetLinger(0) // best effort
	}
}

// publish wakes the callers that wait for the dial. It returns false if the entry was removed in the meantime.
func (p *Pool) publish(entry *poolEntry) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer close(entry.ready)
	current := p.entries[entry.target] == entry
	if !current {
		entry.conn, entry.err = nil, errNodeLeft
	}
	return current
}

// dial opens a connection and exchanges hellos.
func (p *Pool) dial(ctx context.Context, t Target, protocol byte) (net.Conn, *frameReader, error) {
	conn, err := p.config.Dial(ctx, t)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	frames, err := clientHandshake(ctx, conn, protocol, t.ID, p.config.ClientName)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	return conn, frames, nil
}

// clientHandshake writes the preamble and exchanges hello frames.
func clientHandshake(ctx context.Context, conn net.Conn, protocol byte, id, clientName string) (*frameReader, error) {
	if deadline, ok := ctx.Deadline(); ok {
		if err := conn.SetDeadline(deadline); err != nil {
			return nil, err
		}
	}
	if err := WritePreamble(conn, protocol, id); err != nil {
		return nil, err
	}
	if _, err := conn.Write(hello(clientName)); err != nil {
		return nil, err
	}
	frames := newFrameReader(conn)
	f, err := frames.next()
	if err != nil {
		return nil, fmt.Errorf("RPC handshake refused: %w", unexpectedEOF(err))
	}
	if err := checkHello(f); err != nil {
		return nil, err
	}
	return frames, conn.SetDeadline(time.Time{})
}

// remove removes a closed or failed entry, so that the next call dials again.
func (p *Pool) remove(entry *poolEntry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.entries[entry.target] == entry {
		delete(p.entries, entry.target)
	}
	delete(p.retired, entry)
}

// removeMatching removes and returns the active and retired entries that match.
func (p *Pool) removeMatching(match func(*poolEntry) bool) (removed []*poolEntry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for t, entry := range p.entries {
		if match(entry) {
			removed = append(removed, entry)
			delete(p.entries, t)
		}
	}
	for entry := range p.retired {
		if match(entry) {
			removed = append(removed, entry)
			delete(p.retired, entry)
		}
	}
	return removed
}

// close closes the connection or cancels the dial. The entry must already be removed from the pool.
func (e *poolEntry) close(err error) {
	e.cancel()
	select {
	case <-e.ready:
		if e.conn != nil {
			e.conn.link.fail(err)
		}
	default: // publish will see that the entry was removed.
	}
}

// Stop fails all calls, streams and transfers, and waits for the pool's goroutines.
func (p *Pool) Stop() {
	p.mu.Lock()
	p.stopped = true
	p.mu.Unlock()
	p.cancel()
	for _, entry := range p.removeMatching(func(*poolEntry) bool { return true }) {
		entry.close(errStopped)
	}
	p.running.Wait()
}
