package socket

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"
)

// LookupTimeout limits the lookup of a host name. It allows for two name servers that do not respond.
const LookupTimeout = 15 * time.Second

const (
	// maxPatience limits how long a dial waits for a lookup if it has an earlier result.
	maxPatience = 2 * time.Second
	// slowLookup is that wait if the earlier lookup took longer than the dial can afford.
	slowLookup = 250 * time.Millisecond
	// maxResultAge is how long such a result may be used. It exceeds the callers' delays between two attempts.
	maxResultAge = 2 * time.Minute
	// maxHosts limits the cache, which starts again empty when it is full.
	maxHosts = 1024
)

// A hostCache stands in for a slow resolver. While the resolver is fast, every result is fresh.
type hostCache struct {
	mu     sync.Mutex // guards latest
	latest map[string]*hostLookup
}

// A hostLookup is one lookup. Its goroutine ends within LookupTimeout, and nothing waits for that at a stop.
type hostLookup struct {
	started     time.Time
	earlier     []netip.Addr // of the lookup before; nil if that failed
	earlierAt   time.Time
	earlierTook time.Duration
	done        chan struct{}

	// hostCache.mu guards the fields below, which are final once done is closed.
	addrs []netip.Addr
	err   error
	ended time.Time
}

// lookup returns the addresses of a host, which the caller must not modify.
func (c *hostCache) lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	l := c.start(host)
	var slow <-chan time.Time
	if l.earlier != nil && time.Since(l.earlierAt) < maxResultAge {
		slow = time.After(l.patience(ctx) - time.Since(l.started))
	}
	select {
	case <-l.done:
		return l.addrs, l.err
	case <-slow:
		return l.earlier, nil
	case <-ctx.Done():
		err := ctx.Err()
		return nil, &net.DNSError{UnwrapErr: err, Err: err.Error(), Name: host, IsTimeout: errors.Is(err, context.DeadlineExceeded)}
	}
}

// patience returns how long the lookup may take before a dial uses the earlier result, which is wrong if the host has moved. It
// leaves half of the dial's time for connecting.
func (l *hostLookup) patience(ctx context.Context) time.Duration {
	wait := maxPatience
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	if l.earlierTook > wait {
		return min(wait, slowLookup)
	}
	return wait
}

// start returns the host's lookup in flight, or starts one.
func (c *hostCache) start(host string) *hostLookup {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.latest[host]
	if last != nil && last.ended.IsZero() {
		return last
	}
	l := &hostLookup{started: time.Now(), done: make(chan struct{})}
	if last != nil {
		l.earlier, l.earlierAt, l.earlierTook = last.addrs, last.ended, last.ended.Sub(last.started)
	} else if c.latest == nil || len(c.latest) >= maxHosts {
		c.latest = map[string]*hostLookup{}
	}
	c.latest[host] = l
	resolver := net.DefaultResolver
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), LookupTimeout)
		defer cancel()
		addrs, err := resolver.LookupNetIP(ctx, "ip", host)
		c.mu.Lock()
		defer c.mu.Unlock()
		l.addrs, l.err, l.ended = addrs, err, time.Now()
		close(l.done)
	}()
	return l
}
