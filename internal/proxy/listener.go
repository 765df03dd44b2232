package proxy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/retry"
	"lictor/internal/proxy/forward"
)

// A listenerGroup is the public listener or all upstream listeners. Each group drains separately.
type listenerGroup struct {
	http        *forward.Server
	connections sync.WaitGroup // accept loops and connections
}

type listener struct {
	net.Listener
	group    *listenerGroup
	addr     address
	open     atomic.Int64  // connections
	logLimit *rate.Limiter // keeps clients from flooding the log
}

// syncListeners opens and closes listeners to match a snapshot. Closing a listener leaves its connections open.
func (p *proxy) syncListeners(ctx context.Context, s *snapshot) []error {
	wanted := map[address]string{}
	for addr, r := range s.upstreams {
		wanted[addr] = "upstream " + r.DestinationName
	}
	if s.public != (address{}) {
		if name := wanted[s.public]; name != "" {
			return []error{fmt.Errorf("%s and the public listener both use %s", name, s.public.name)}
		}
		wanted[s.public] = "public listener"
	}
	group := func(addr address) *listenerGroup {
		if addr == s.public {
			return &p.public
		}
		return &p.upstream
	}
	for addr, l := range p.listeners {
		if wanted[addr] == "" || l.group != group(addr) {
			l.Close()
			delete(p.listeners, addr)
			p.Log.Info("closed listener", "address", addr.name)
		}
	}
	var errs []error
	for addr, name := range wanted {
		if p.listeners[addr] != nil {
			continue
		}
		socket, err := addr.listen()
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
			continue
		}
		l := &listener{Listener: socket, group: group(addr), addr: addr, logLimit: rate.NewLimiter(10, 100)}
		p.listeners[addr] = l
		l.group.connections.Go(func() { p.accept(ctx, l) })
		p.Log.Info("listening", "name", name, "address", addr.name)
	}
	return errs
}

func (p *proxy) closeListeners(g *listenerGroup) {
	for addr, l := range p.listeners {
		if l.group == g {
			l.Close()
			delete(p.listeners, addr)
		}
	}
}

func (a address) listen() (net.Listener, error) {
	if a.network == "unix" {
		removeStaleSocket(a.name)
	}
	l, err := net.Listen(a.network, a.name)
	if err != nil || a.mode == "" {
		return l, err
	}
	mode, err := strconv.ParseUint(a.mode, 8, 9)
	if err == nil {
		err = os.Chmod(a.name, fs.FileMode(mode))
	}
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("local_bind_socket_mode: %w", err)
	}
	return l, nil
}

// removeStaleSocket removes a socket left by a killed process. Other files and sockets in use stay.
func removeStaleSocket(path string) {
	if info, err := os.Lstat(path); err != nil || info.Mode().Type() != fs.ModeSocket {
		return
	}
	if conn, err := net.DialTimeout("unix", path, time.Second); err == nil {
		conn.Close()
	} else if errors.Is(err, syscall.ECONNREFUSED) {
		os.Remove(path)
	}
}

// accept runs until the listener is closed. Its connections end with ctx at the latest.
func (p *proxy) accept(ctx context.Context, l *listener) {
	failures := ratelimit.NewThrottle(10 * time.Second)
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			if failures.Allow("") {
				p.Log.Error("failed to accept connection", "error", err)
			}
			retry.Wait(ctx, nil, minRetryDelay)
			continue
		}
		l.group.connections.Add(1)
		c := &connection{Conn: conn, proxy: p, listener: l, number: int(l.open.Add(1))}
		go c.serve(ctx)
	}
}
