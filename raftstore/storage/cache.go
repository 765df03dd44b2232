package storage

import (
	"sync"

	"github.com/hashicorp/raft"
)

// The cache is also limited by size, because one entry can be half a megabyte.
const (
	cachedEntries = 512
	cachedBytes   = 1 << 20
)

// A cache is a raft.LogStore that keeps the newest entries of another one in memory.
type cache struct {
	raft.LogStore
	mu    sync.RWMutex // guards the fields below
	ring  [cachedEntries]raft.Log
	first uint64 // of the entries in the ring; it is empty if first == next
	next  uint64
	bytes int
}

func newCache(store raft.LogStore) *cache { return &cache{LogStore: store} }

// GetLog reads from the cache, then from the store.
func (c *cache) GetLog(index uint64, into *raft.Log) error {
	c.mu.RLock()
	hit := index >= c.first && index < c.next
	if hit {
		*into = c.ring[index%cachedEntries]
	}
	c.mu.RUnlock()
	if hit {
		return nil
	}
	return c.LogStore.GetLog(index, into)
}

// StoreLog stores one entry.
func (c *cache) StoreLog(entry *raft.Log) error { return c.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores entries and caches copies. The originals would keep their Raft futures in memory.
func (c *cache) StoreLogs(entries []*raft.Log) error {
	if err := c.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range entries {
		if e.Index != c.next {
			c.clear()
			c.first, c.next = e.Index, e.Index
		}
		if c.next-c.first == cachedEntries {
			c.dropOldest()
		}
		c.ring[e.Index%cachedEntries] = *e
		c.bytes += len(e.Data)
		c.next++
		for c.bytes > cachedBytes {
			c.dropOldest()
		}
	}
	return nil
}

// DeleteRange deletes entries and clears the cache.
func (c *cache) DeleteRange(from, to uint64) error {
	c.mu.Lock()
	c.clear()
	c.mu.Unlock()
	return c.LogStore.DeleteRange(from, to)
}

func (c *cache) dropOldest() {
	oldest := &c.ring[c.first%cachedEntries]
	c.bytes -= len(oldest.Data)
	*oldest = raft.Log{}
	c.first++
}

func (c *cache) clear() {
	for c.first < c.next {
		c.dropOldest()
	}
}
