package testcluster

import (
	"testing"
	"time"
)

// After a long partition, heartbeats resume at once, but replication only after the leader's backoff.
func TestReturningServerServesNoOldStaleRead(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, "", func(c *Cluster) {
		leader, follower := c.Leader(), c.Follower()
		for _, partition := range []time.Duration{70 * time.Second, 77 * time.Second, 84 * time.Second} {
			leader.Put("key", "old")
			c.Sleep(time.Second)
			c.Cut(follower)
			leader.Put("key", "new")
			c.Sleep(partition)
			c.Heal()
			c.Eventually("the follower hears the leader", func() bool { return follower.Get("/v1/status/leader") != `""` })
			if r := follower.Request("GET", "/v1/kv/key?raw&max_stale=5s", ""); r.OK() && r.Body != "new" {
				c.Errorf("after a partition of %s, max_stale=5s returns %q", partition, r.Body)
			}
			c.WaitStable()
		}
	})
}
