package fakenet

import (
	"context"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
)

const (
	// An unanswered SYN is retransmitted after synTimeout, which doubles with each attempt.
	synTimeout  = time.Second
	synAttempts = 7
)

// Dial opens a connection to an IP address and port. Names are not resolved.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	c, err := h.dial(ctx, netip.AddrPortFrom(to.Addr().Unmap(), to.Port()))
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: err}
	}
	return c, nil
}

func (h *Host) dial(ctx context.Context, to netip.AddrPort) (*Conn, error) {
	wait := synTimeout
	for range synAttempts {
		start := time.Now()
		if rtt, ok := h.sendSYN(to); ok {
			if err := h.sleep(ctx, rtt); err != nil {
				return nil, err
			}
			c, err := h.connect(to)
			if c != nil || err != nil {
				return c, err
			}
		}
		if err := h.sleep(ctx, wait-time.Since(start)); err != nil {
			return nil, err
		}
		wait *= 2
	}
	return nil, os.NewSyscallError("connect", syscall.ETIMEDOUT)
}

// sendSYN draws the round-trip time of a handshake and reports whether it succeeds. A paused host sends nothing.
func (h *Host) sendSYN(to netip.AddrPort) (time.Duration, bool) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	peer := h.peer(to)
	if peer == nil || h.machine.paused || !n.reaches(h.machine, peer) || !n.reaches(peer, h.machine) || portBlocked(h.machine, peer, to.Port()) {
		return 0, false
	}
	forward, lost := n.sampleTransit(h.machine, peer)
	back, replyLost := n.sampleTransit(peer, h.machine)
	return forward + back, !lost && !replyLost
}

// peer returns the machine at an address, or nil. The caller holds mu.
func (h *Host) peer(to netip.AddrPort) *machine {
	if a := to.Addr(); a.IsLoopback() || a.IsUnspecified() {
		return h.machine
	}
	return h.net.machines[to.Addr()]
}

// sleep waits for d. It returns an error if the process is killed or ctx ends first.
func (h *Host) sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-h.done:
		return net.ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	default:
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-h.done:
		return net.ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// connect completes a handshake. It returns nil, nil if the peer has become unreachable or its accept queue is full.
func (h *Host) connect(to netip.AddrPort) (*Conn, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	peer := h.peer(to)
	if h.dead {
		return nil, net.ErrClosed
	}
	if !n.reaches(h.machine, peer) {
		return nil, nil
	}
	if peer.host == nil || peer.host.listeners[to.Port()] == nil {
		return nil, os.NewSyscallError("connect", syscall.ECONNREFUSED)
	}
	l := peer.host.listeners[to.Port()]
	if len(l.queue) >= backlog {
		return nil, nil
	}
	from := netip.AddrPortFrom(h.machine.addr, ephemeral(h, h.listeners))
	near, far := newLink(h, peer.host, from, netip.AddrPortFrom(peer.addr, to.Port()))
	l.queue = append(l.queue, far)
	l.ready.Signal()
	return near, nil
}
