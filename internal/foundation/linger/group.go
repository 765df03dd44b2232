package linger

import "sync"

// Limits for one source address. All addresses together get sourceShares times as much.
const (
	maxReads     = 256
	maxExtended  = 8
	sourceShares = 4
)

// A Group limits the reads that continue at one agent after their clients have closed. The zero value is ready for use.
type Group struct{ reads, extended counter }

// Reads returns the number of such reads from an address.
func (g *Group) Reads(source string) int {
	g.reads.mu.Lock()
	defer g.reads.mu.Unlock()
	return g.reads.bySource[source]
}

type counter struct {
	mu       sync.Mutex // guards the fields below
	total    int
	bySource map[string]int
}

func (c *counter) acquire(source string, limit int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bySource[source] >= limit || c.total >= sourceShares*limit {
		return false
	}
	if c.bySource == nil {
		c.bySource = map[string]int{}
	}
	c.bySource[source]++
	c.total++
	return true
}

func (c *counter) release(source string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total--
	if c.bySource[source]--; c.bySource[source] == 0 {
		delete(c.bySource, source)
	}
}
