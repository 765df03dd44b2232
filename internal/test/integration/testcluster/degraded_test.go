package testcluster

import (
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

const defaultRaftTiming = "performance { raft_multiplier = 5 }"

// degradations are faults under which a leader keeps sending heartbeats.
var degradations = map[string]struct {
	reason string
	inject func(*Cluster, *Node)
}{
	"blocked RPC port": {"network", func(c *Cluster, n *Node) { c.Net.BlockIncoming(n.Addr, 8300) }},
	"low bandwidth":    {"network", func(c *Cluster, n *Node) { c.Net.Throttle(n.Addr, 4<<10) }},
	"high latency":     {"network", func(c *Cluster, n *Node) { c.Net.Delay(n.Addr, 600*time.Millisecond) }},
	"slow disk":        {"disk", func(_ *Cluster, n *Node) { n.Disk.SetDelay(4 * time.Second) }},
}

func (c *Cluster) endDegradations() {
	c.Heal()
	c.repairDisks()
	for _, n := range c.Running() {
		c.Net.Throttle(n.Addr, 0)
		c.Net.Delay(n.Addr, 0)
	}
}

// writeFor writes a key repeatedly, and returns how long it took until the last write that failed or was slow had ended.
func (n *Node) writeFor(d time.Duration) (outage time.Duration) {
	for start := time.Now(); time.Since(start) < d; time.Sleep(500 * time.Millisecond) {
		sent := time.Now()
		if !n.Request("PUT", "/v1/kv/key", strings.Repeat("x", 8<<10)).OK() || time.Since(sent) > time.Second {
			outage = time.Since(start)
		}
	}
	return outage
}

func TestDegradedLeaderIsReplaced(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, fault := range degradations {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 0, defaultRaftTiming, func(c *Cluster) {
				defer c.endDegradations()
				old, follower := c.Leader(), c.Follower()
				c.Sleep(10 * time.Second)
				fault.inject(c, old)
				outage := follower.writeFor(time.Minute)
				t.Log("writes recovered after", outage)
				if outage > 30*time.Second {
					c.Error("writes did not recover within 30 s")
				}
				for _, s := range follower.autopilotState().Servers {
					if want := map[bool]string{true: fault.reason}[s.Name == old.Name]; s.Degraded != want {
						c.Errorf("%s is degraded by %q, want %q", s.Name, s.Degraded, want)
					}
				}
				if !strings.Contains(follower.Get("/v1/agent/metrics"), `raft.peer.degraded","Value":1`) {
					c.Error("no gauge reports the server")
				}
				if name == "blocked RPC port" && !strings.Contains(old.Get("/v1/agent/self"), "it is the leader, but its heartbeats do not arrive") {
					c.Error("the server does not explain why it has no leader")
				}
			})
		})
	}
}

func TestLeaderStaysIfNoServerIsBetter(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"low bandwidth", "slow disk"} {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 0, defaultRaftTiming, func(c *Cluster) {
				leader := c.Leader()
				for _, n := range c.Running() {
					degradations[name].inject(c, n)
				}
				leader.writeFor(40 * time.Second)
				c.Sleep(30 * time.Second)
				c.endDegradations()
				leader.writeFor(10 * time.Second)
				if c.Leader() != leader || strings.Contains(c.logs(), "unreachable: starting an election") {
					c.Error("the leader was replaced")
				}
			})
		})
	}
}
