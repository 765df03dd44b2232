//go:build e2e && linux

package envoy

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// pause is the time between the messages of one client.
const pause = 50 * time.Millisecond

// A load has two clients for each protocol: one holds a connection, and the other opens one for each message.
// Any failure fails the test.
type load struct {
	t        *testing.T
	stopped  atomic.Bool
	clients  sync.WaitGroup
	progress []*atomic.Int64 // the number of messages of each client
}

// startLoad waits until the services are reachable, and runs until stop is called or the test ends. No connection may close.
func startLoad(t *testing.T, dial caller, protocols ...protocol) *load {
	t.Helper()
	l := &load{t: t}
	for _, c := range connectAll(t, dial, protocols...) {
		l.repeat("open connection", c.exchange)
		l.repeat("new connection", func() error { return c.once(dial) })
	}
	t.Cleanup(l.stop)
	return l
}

// startRequests is startLoad for a proxy that may close a connection gracefully, after a response that announces it.
func startRequests(t *testing.T, dial caller) *load {
	t.Helper()
	l := &load{t: t}
	awaitAllowed(t, dial, allProtocols()...)
	for _, p := range allProtocols() {
		l.repeat("new connection", func() error { return p.once(dial) })
	}
	c := httpRequests().connect(t, dial)
	l.repeat("keep-alive connection", func() error {
		err := c.exchange()
		if errors.Is(err, errDraining) {
			c.close()
			c, err = c.open(dial)
		}
		return err
	})
	t.Cleanup(l.stop)
	return l
}

func (l *load) repeat(client string, send func() error) {
	count := new(atomic.Int64)
	l.progress = append(l.progress, count)
	l.clients.Go(func() {
		for !l.stopped.Load() {
			if err := send(); err != nil {
				l.t.Errorf("%s, after %d messages: %v", client, count.Load(), err)
				return
			}
			count.Add(1)
			time.Sleep(pause)
		}
	})
}

// runFor waits until every client has sent enough further messages to take at least the duration.
func (l *load) runFor(d time.Duration) {
	l.t.Helper()
	want := make([]int64, len(l.progress))
	for i, count := range l.progress {
		want[i] = count.Load() + int64(d/pause) + 2
	}
	for i, count := range l.progress {
		eventually(l.t, "a client has sent more messages", func() error { return atLeast(count.Load(), want[i]) })
	}
}

// outlastDrain waits until any drain that has begun would have closed its connections, and stops the load.
func (l *load) outlastDrain(m *mesh) {
	l.t.Helper()
	l.runFor(m.drain / 2)
	m.awaitDrained()
	l.runFor(0)
	l.stop()
}

func (l *load) stop() {
	l.stopped.Store(true)
	l.clients.Wait()
}
