package simulation

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"
)

// watchKeys follows one key after the other, each at a random agent and in a random mode.
func (c *client) watchKeys() {
	for c.pause(0, time.Second) {
		c.watchKey(fmt.Sprintf("many/%03d-%s", c.rng.IntN(1000), c.unique()))
	}
}

// watchKey starts a watcher of a missing key, and writes that key a few times. Between the writes, it fills the store with keys
// that sort beside it, and with large values.
func (c *client) watchKey(key string) {
	w := &watcher{node: c.anyLocalAgent(), dc: primary, mode: pick(c.rng, watchModes), subject: key}
	var following sync.WaitGroup
	defer following.Wait()
	ctx, cancel := context.WithCancel(c.workload)
	defer cancel()
	following.Go(func() { c.follow(ctx, w) })

	for range 3 {
		if !c.pause(time.Second, 10*time.Second) {
			return
		}
		if c.oneIn(2) {
			c.writeNeighbors(key)
		}
		value, failures := c.unique(), w.failures.Load()
		if !c.anyLocalAgent().request("PUT", "/v1/kv/"+key, value).ok() {
			return // a late write would make the next one ambiguous
		}
		e := &expectation{guarantee: watcherIsTold, subject: key, want: value, since: time.Now(), bound: propagationBound, irreversible: true}
		for c.sleep(500*time.Millisecond) && time.Since(e.since) < 3*propagationBound {
			got, _, _ := strings.Cut(w.get()[key], "@")
			if got == value || w.failures.Load() != failures {
				c.require(watcherIsTold, true, "")
				break
			}
			c.observe(e, w.node, time.Now(), fmt.Sprintf("a watcher in mode %q", w.mode), got)
		}
	}
}

// writeNeighbors writes many small keys at once, one large value, or long keys one by one. Between the single writes, the watcher has
// time to wait again, so that no earlier write of the same transaction wakes it.
func (c *client) writeNeighbors(key string) {
	writes, count, padding, size := 1, 1+c.rng.IntN(100), 0, 8
	switch {
	case c.oneIn(8):
		count, size = 1, 1+c.rng.IntN(200<<10)
	case c.oneIn(2):
		writes, count, padding = 6, 1, c.rng.IntN(2<<10)
	}
	for range writes {
		var neighbors []string
		for range count {
			neighbors = append(neighbors, key[:len("many/000")+c.rng.IntN(2)]+c.unique()+strings.Repeat("n", 1+padding))
		}
		if !c.anyLocalAgent().request("PUT", "/v1/txn", setKeys(neighbors, strings.Repeat("x", size))).ok() || !c.pause(0, 200*time.Millisecond) {
			return
		}
	}
}
