package top

import (
	"math/rand/v2"
	"sync"
)

const (
	shardCount = 16
	// shardCapacity limits the names per dimension in a shard. It is below sketchCapacity, so a shard never prunes, and the ring's
	// sketches keep their error bound.
	shardCapacity = 32
)

// A shard adds up counts before they go to the ring, so that concurrent requests rarely need the same mutex.
type shard struct {
	mu      sync.Mutex            // guards the fields below
	pending slot                  // exact counts that are not in the ring yet
	waiting map[*Request]struct{} // open blocking queries and streams, assigned by their address
}

// lockAnyShard locks the first shard that is free. A server with little concurrency therefore fills few of them.
func (m *Meter) lockAnyShard() *shard {
	for i := range m.shards {
		if s := &m.shards[i]; s.mu.TryLock() {
			return s
		}
	}
	s := &m.shards[rand.N(shardCount)]
	s.mu.Lock()
	return s
}

// flushShards moves all pending counts to the ring, and returns the open requests.
func (m *Meter) flushShards() (open []*Request) {
	for i := range m.shards {
		s := &m.shards[i]
		s.mu.Lock()
		m.flush(&s.pending)
		for r := range s.waiting {
			open = append(open, r)
		}
		s.mu.Unlock()
	}
	return open
}

// flush moves a shard's counts to the ring. The caller holds the shard's mutex.
func (m *Meter) flush(pending *slot) {
	for d := range dimensions {
		m.flushDimension(pending, d)
	}
}

// flushDimension is flush for the total and one dimension. It drops counts that have left the window.
func (m *Meter) flushDimension(pending *slot, d int) {
	from := &pending.sketches[d]
	m.mu.Lock()
	to := &m.ring[pending.number%slots]
	if to.number < pending.number {
		*to = slot{number: pending.number}
	}
	if to.number == pending.number {
		to.total.add(&pending.total)
		for i := range from.entries {
			e := &from.entries[i]
			to.sketches[d].add(e.name, e.description, &e.counts)
		}
	}
	m.mu.Unlock()
	clear(from.index)
	pending.total, from.entries = counts{}, from.entries[:0]
}
