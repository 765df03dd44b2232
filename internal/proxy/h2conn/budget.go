package h2conn

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// A Budget limits the data that its connections have received and their handlers have not read. Above the limit, every
// stream gets a small flow control window. Below half of the limit, a connection gets the full window back with its next DATA frame.
type Budget struct {
	limit  int
	window uint32

	exceeded atomic.Bool

	mu    sync.Mutex // acquired after the mutex of a connection
	used  int
	conns map[*conn]struct{}
}

// NewBudget returns a budget of limit bytes. window is the stream window with which net/http is configured.
func NewBudget(limit, window int) *Budget {
	return &Budget{limit: limit, window: uint32(window), conns: map[*conn]struct{}{}}
}

func (b *Budget) register(c *conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.conns[c] = struct{}{}
}

func (b *Budget) unregister(c *conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.conns, c)
}

func (b *Budget) add(n int) {
	if n == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch b.used += n; {
	case b.used < b.limit/2:
		b.exceeded.Store(false)
	case b.used > b.limit && !b.exceeded.Swap(true):
		// Idle connections are told too: their peers could otherwise send full windows before they learn of the limit.
		go throttle(slices.Collect(maps.Keys(b.conns)))
	}
}

func throttle(conns []*conn) {
	for _, c := range conns {
		c.mu.Lock()
		c.updateWindow()
		c.mu.Unlock()
	}
}
