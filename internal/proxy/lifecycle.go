package proxy

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"
)

const (
	// portWaitMargin is added to the drain timeout to limit how long a starting proxy waits for its upstream ports.
	portWaitMargin = 10 * time.Second
	// portRetryDelay is short because the application's connections are refused until the port is open again.
	portRetryDelay = 10 * time.Millisecond
	// socketRetryDelay is longer because each attempt connects to the Unix socket, and so to the upstream.
	socketRetryDelay = 250 * time.Millisecond
	// drainGrace is how long forward.Server.Drain leaves idle connections open, unless half of its timeout is less.
	drainGrace = time.Second

	windowsAddressInUse = syscall.Errno(10048) // WSAEADDRINUSE
)

// startup tracks the opening of the first configuration's listeners.
type startup struct {
	done     bool
	deadline time.Time // set once an upstream port was in use
}

// listen opens a snapshot's listeners, and returns the delay until the next attempt, or 0 if all are open. An error is fatal.
func (p *proxy) listen(ctx context.Context, s *snapshot, start *startup) (time.Duration, error) {
	errs := p.syncListeners(ctx, s)
	err := errors.Join(errs...)
	switch {
	case err == nil:
		if !start.done {
			start.done = true
			p.Log.Info("proxy is ready", "identity", s.credentials.id)
		}
		return 0, nil
	case start.done:
		p.Log.Error("failed to open listener, retrying", "error", err)
		return maxRetryDelay, nil
	case p.listeners[s.public] == nil || slices.ContainsFunc(errs, func(err error) bool { return !addressInUse(err) }):
		return 0, err
	case start.deadline.IsZero():
		// A draining predecessor frees its public port first.
		limit := p.DrainTimeout + portWaitMargin
		start.deadline = time.Now().Add(limit)
		p.Log.Warn("upstream address is in use, waiting for a previous proxy to drain", "timeout", limit, "error", err)
	case time.Now().After(start.deadline):
		return 0, err
	}
	for addr := range s.upstreams {
		if addr.network == "unix" && p.listeners[addr] == nil {
			return socketRetryDelay, nil
		}
	}
	return portRetryDelay, nil
}

func addressInUse(err error) bool {
	return errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, windowsAddressInUse)
}

// drain waits for inbound connections and then for upstream connections, because an inbound request may need an upstream.
// It opens no listener. Changes to intentions and routes still apply.
func (p *proxy) drain() {
	start := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), p.DrainTimeout)
	defer cancel()
	p.closeListeners(&p.public)
	p.observer.StopMetrics()
	inboundDone := p.public.drain(ctx, p.DrainTimeout)
	p.Log.Info("draining connections", "timeout", p.DrainTimeout)

	// Inbound TCP connections and streams may never end. Upstream requests still get time to finish.
	inboundLimit, cancel := context.WithTimeout(inboundDone, p.DrainTimeout-min(drainGrace, p.DrainTimeout/5))
	defer cancel()
	p.refreshUntil(inboundLimit)

	// Idle inbound connections have used up the grace period, and a second one would double the time that a stop takes.
	p.closeListeners(&p.upstream)
	elapsed := time.Since(start)
	grace := max(drainGrace-elapsed, drainGrace/4)
	p.refreshUntil(p.upstream.drain(ctx, min(2*grace, p.DrainTimeout-elapsed)))
	p.refreshUntil(inboundDone)
}

// drain returns a context that ends with ctx, or when the group has no connection left. Its listeners must be closed.
func (g *listenerGroup) drain(ctx context.Context, timeout time.Duration) context.Context {
	ctx, drained := context.WithCancel(ctx)
	go g.http.Drain(ctx, timeout)
	go func() {
		g.connections.Wait()
		drained()
	}()
	return ctx
}

func (p *proxy) refreshUntil(ctx context.Context) {
	for {
		select {
		case <-p.watches.changed:
			p.refresh()
		case <-ctx.Done():
			return
		}
	}
}
