package proxystate

import (
	"context"
	"errors"
	"time"

	"lictor/internal/acl"
)

const (
	// retainFor is how long the inputs of a disconnected proxy stay subscribed. An outage extends it.
	retainFor = 10 * time.Minute
	// maxRetainedBytes limits all retained watches, by the estimates below. Inputs that they share count for each.
	maxRetainedBytes = 256 << 20
	inputBytes       = 32 << 10
	instanceBytes    = 2 << 10
)

// A retention is the goroutine that owns the watch of a disconnected proxy, so that the proxy can restart while no server answers.
// It only keeps sources alive: the next stream has its own watch, and is authorized like any other.
type retention struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// retain takes over a closed watch in place of the proxy's previous one, and reports whether it did.
func (m *Manager) retain(w *Watch) bool {
	if w.served == nil || w.InCatalog() { // a proxy from the catalog may never return, or return to another server
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stopped {
		return false
	}
	previous := m.retained[w.id.ID]
	ctx, cancel := context.WithCancel(context.Background())
	r := &retention{cancel, make(chan struct{})}
	m.retained[w.id.ID] = r
	m.running.Go(func() {
		defer close(r.done)
		defer cancel()
		if previous != nil {
			previous.cancel()
			<-previous.done
		}
		w.keepCurrent(ctx)
		w.releaseAll()
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.retained[w.id.ID] == r {
			delete(m.retained, w.id.ID)
		}
	})
	return true
}

// keepCurrent follows the inputs of a retained watch until it expires, does not fit, or its proxy is deregistered.
func (w *Watch) keepCurrent(ctx context.Context) {
	m, size := w.manager, int64(0)
	defer func() { m.retainedBytes.Add(-size) }()
	expiry := time.NewTicker(retainFor)
	defer expiry.Stop()
	for {
		w.releaseRevoked()
		if _, err := w.Snapshot(w.served); w.served == nil || (err != nil && !errors.Is(err, ErrRegistrationToken)) {
			return
		}
		growth := int64(len(w.inputs)*inputBytes+w.instances*instanceBytes) - size
		if size += growth; m.retainedBytes.Add(growth) > maxRetainedBytes && growth > 0 {
			m.Log.Warn("too many disconnected proxies to retain this one's configuration: it needs a server to restart", "proxy", w.id.ID)
			return
		}
		select {
		case <-w.changed:
		case <-expiry.C:
			if !w.inOutage() {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// releaseRevoked drops the values that an existing token may no longer read, so that the next stream does not get them.
func (w *Watch) releaseRevoked() {
	for key, in := range w.inputs {
		if value, err := in.get(); value != nil && denied(err) && !acl.IsUnknownToken(err) {
			w.manager.release(w, key)
			delete(w.inputs, key)
		}
	}
}

// inOutage reports whether the local datacenter has stopped answering for an input.
func (w *Watch) inOutage() bool {
	for key, in := range w.inputs {
		if _, err := in.get(); err != nil && unanswered(err) && key.datacenter == w.manager.Datacenter {
			return true
		}
	}
	return false
}
