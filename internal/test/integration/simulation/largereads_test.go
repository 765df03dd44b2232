package simulation

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/fairqueue"
)

const (
	largePrefix = "large/"
	// largeKeys is enough for a list to pass through the fair queue.
	largeKeys = fairqueue.FreeCost/fairqueue.RowCost + 16
)

func (s *simulation) setUpLargePrefix() {
	names := make([]string, largeKeys)
	for i := range names {
		names[i] = fmt.Sprint(largePrefix, i)
	}
	for batch := range slices.Chunk(names, 128) {
		s.mustRequest(s.nodes[0], "PUT", "/v1/txn", setKeys(batch, ""))
	}
}

// listLargePrefix sends two uncached queries at once. Each has a second caller that leaves early, which must not truncate the result.
func (c *client) listLargePrefix(p *process, _ string) bool {
	var reads sync.WaitGroup
	var succeeded atomic.Bool
	for range 2 {
		path := "/v1/kv/" + largePrefix + "?keys&dc=" + primary + "&separator=unused-" + c.unique()
		for _, timeout := range []time.Duration{between(c.rng, 0, 5*time.Millisecond), requestTimeout} {
			reads.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), timeout)
				defer cancel()
				var names []string
				if !p.requestContext(ctx, "GET", path, "").decode(&names) {
					return
				}
				succeeded.Store(true)
				if len(names) != largeKeys {
					c.Errorf("violated: a large list is complete: %s returned %d of %d keys", p.node.Name, len(names), largeKeys)
				}
			})
		}
	}
	reads.Wait()
	return succeeded.Load()
}
