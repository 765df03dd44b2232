package storage

import (
	"context"
	"sync"
	"sync/atomic"
)

// Progress is a log index that callers can wait for.
type Progress struct {
	at atomic.Uint64

	mu      sync.Mutex    // guards changed
	changed chan struct{} // closed at the next change of at; nil without waiters
}

// Set updates the index and wakes waiters.
func (p *Progress) Set(index uint64) {
	p.at.Store(index)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

// Await blocks until an index is reached.
func (p *Progress) Await(ctx context.Context, index uint64) error {
	for {
		reached, changed := p.Poll(index)
		if reached {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Poll reports whether an index is reached. If not, changed is closed at the next update.
func (p *Progress) Poll(index uint64) (reached bool, changed <-chan struct{}) {
	if p.at.Load() >= index {
		return true, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.changed == nil {
		p.changed = make(chan struct{})
	}
	return p.at.Load() >= index, p.changed // Set may have run since the first check
}

// Index returns the current index.
func (p *Progress) Index() uint64 { return p.at.Load() }
