package rpc

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/sys/socket"
)

// Limits restricts the resources that unauthenticated clients can hold in a Mux. Zero values select the defaults.
type Limits struct {
	Handshake            time.Duration // timeout for the preamble, including the TLS handshake; default 5 s
	MaxConnsPerClient    int           // RPC and transfer connections per host, or per certificate through mesh gateways; 0 means no limit
	MaxPendingHandshakes int           // connections per host without a complete preamble, beyond which the oldest is closed; default 256
	Security             Security
	Problems             *problem.Tracker // records the refused connections; optional
}

const defaultMaxPendingHandshakes = 256

// defaultHandshake is the default timeout for the preamble and for the hello exchange.
const defaultHandshake = 5 * time.Second

// A Mux shares one listener between several protocols. It closes connections that request an unknown protocol or another node ID.
type Mux struct {
	listener   net.Listener
	id         string
	log        *slog.Logger
	limits     Limits
	listeners  map[byte]*protocolListener
	clients    *socket.ConnCounter
	handshakes *handshakeQueue // nil without QueueHandshakes
	mu         sync.Mutex      // guards pending
	pending    pendingConns
	running    sync.WaitGroup
	closed     chan struct{}
	once       sync.Once
}

// NewMux returns a Mux that owns l and accepts connections for the given node ID. Register all protocols, then call Serve.
func NewMux(l net.Listener, id string, log *slog.Logger, limits Limits) *Mux {
	if limits.Handshake <= 0 {
		limits.Handshake = defaultHandshake
	}
	setDefault(&limits.MaxPendingHandshakes, defaultMaxPendingHandshakes)
	return &Mux{
		listener: l, id: id, log: log, limits: limits, listeners: map[byte]*protocolListener{}, pending: pendingConns{limit: limits.MaxPendingHandshakes},
		clients: socket.NewConnCounter(limits.MaxConnsPerClient), closed: make(chan struct{}),
	}
}

// SetMaxConnsPerClient changes Limits.MaxConnsPerClient. It does not close open connections.
func (m *Mux) SetMaxConnsPerClient(connsPerClient int) { m.clients.SetLimit(connsPerClient) }

// Protocol returns a listener for protocol b. Its Accept returns connections whose preamble has been read.
func (m *Mux) Protocol(b byte) net.Listener {
	l := &protocolListener{mux: m, conns: make(chan net.Conn), closed: make(chan struct{})}
	m.listeners[b] = l
	return l
}

// Serve accepts connections in the background until Close.
func (m *Mux) Serve() {
	m.running.Add(1)
	go func() {
		defer m.running.Done()
		accept(m.listener, m.log, m.closed, func(conn net.Conn) {
			m.running.Add(1)
			go m.route(conn)
		})
	}()
}

// accept passes connections to handle until l is closed. After an error, such as running out of file descriptors, it pauses and
// tries again unless stop is closed.
func accept(l net.Listener, log *slog.Logger, stop <-chan struct{}, handle func(net.Conn)) {
	warnings := ratelimit.NewThrottle(10 * time.Second)
	for {
		conn, err := l.Accept()
		if err == nil {
			handle(conn)
			continue
		}
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if warnings.Allow("") {
			log.Warn("failed to accept RPC connection", "error", err)
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-stop:
			return
		}
	}
}

// route reads the preamble and passes the connection to its protocol's listener.
func (m *Mux) route(conn net.Conn) {
	defer m.running.Done()
	ctx, cancel := context.WithTimeout(context.Background(), m.limits.Handshake)
	defer cancel()
	pending := &cancelingConn{Conn: conn, cancel: cancel}
	if !m.track(pending) {
		return
	}
	conn.SetDeadline(time.Now().Add(m.limits.Handshake))
	a, err := m.negotiate(ctx, pending)
	m.untrack(pending)
	if err != nil {
		m.reportRefusal(conn.RemoteAddr(), err)
		conn.Close()
		return
	}
	if a.id != "" && a.id != m.id {
		m.log.Debug("refused RPC connection addressed to another node ID", "from", conn.RemoteAddr(), "node_id", a.id)
		conn.Close()
		return
	}
	conn.SetDeadline(time.Time{})
	if a.protocol == ProtocolCalls || a.protocol >= ProtocolConsulRPC { // requests share these connections
		socket.LimitUnsent(conn, maxUnsent)
	}
	conn = a.conn
	// The per-client limit covers RPCs, transfers and Consul's protocols, which are numbered last, but not Raft or WAN gossip.
	if a.protocol == ProtocolCalls || a.protocol == ProtocolBulk || a.protocol >= ProtocolConsulRPC {
		admitted := m.clients.Admit(conn)
		if admitted == nil {
			m.refuse(conn.RemoteAddr(), errTooManyConns)
			return
		}
		conn = &peerConn{Conn: admitted, peer: a.peer}
	}
	m.listeners[a.protocol].deliver(conn)
}

func (m *Mux) track(conn net.Conn) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	select {
	case <-m.closed:
		conn.Close()
		return false
	default:
		m.pending.add(conn)
		return true
	}
}

func (m *Mux) untrack(conn net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pending.remove(conn)
}

// Close closes the listener and the connections without a complete preamble, and waits for the Mux's goroutines.
func (m *Mux) Close() error {
	var err error
	m.once.Do(func() {
		m.mu.Lock()
		close(m.closed)
		m.pending.close()
		m.mu.Unlock()
		err = m.listener.Close()
	})
	m.running.Wait()
	return err
}

// A protocolListener is the net.Listener of one protocol.
type protocolListener struct {
	mux    *Mux
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// deliver passes conn to Accept, or closes it if the listener or the Mux is closed.
func (l *protocolListener) deliver(conn net.Conn) {
	select {
	case l.conns <- conn:
	case <-l.closed:
		conn.Close()
	case <-l.mux.closed:
		conn.Close()
	}
}

func (l *protocolListener) Accept() (net.Conn, error) {
	select {
	case <-l.closed:
		return nil, net.ErrClosed
	default:
	}
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
	case <-l.mux.closed:
	}
	return nil, net.ErrClosed
}

// Close unblocks Accept and refuses further connections for this protocol only.
func (l *protocolListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *protocolListener) Addr() net.Addr { return l.mux.listener.Addr() }
