package testcluster

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// A prune that arrives before gossip has noticed the failure removes the node afterwards, in any letter case.
func TestEarlyPruneRemovesTheNode(t *testing.T) {
	t.Parallel()
	Run(t, 1, 2, "", func(c *Cluster) {
		c.Node("c1").Crash()
		if a := c.Node("c2").Request("PUT", "/v1/agent/force-leave/C1?prune", ""); !a.OK() {
			t.Fatalf("force-leave: %d %s", a.Status, a.Body)
		}
		c.Eventually("no agent lists the node", func() bool {
			return !slices.ContainsFunc(c.Running(), func(n *Node) bool {
				return strings.Contains(n.Get("/v1/agent/members")+n.Get("/v1/catalog/nodes"), `"c1"`)
			})
		})
	})
}

// A server that restarts under a new name is healthy, and keeps its vote when the old name is forced to leave.
func TestRenamedServerKeepsItsVote(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"a1", "z1"} { // on both sides of the old name
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 0, `autopilot { cleanup_dead_servers = false }`, func(c *Cluster) {
				leader, old := c.Leader(), c.Follower()
				awaitFailure := func(node string) {
					c.Eventually(node+" has failed", func() bool { return strings.Contains(leader.Get("/v1/health/node/"+node), `"critical"`) })
				}
				expectVote := func(when string) {
					t.Helper()
					c.Sleep(15 * time.Second)
					if voters := leader.voters(); len(voters) != 3 || !slices.Contains(voters, name) {
						t.Fatalf("%s, the voters are %v", when, voters)
					}
				}
				old.Crash()
				awaitFailure(old.Name)
				renamed := c.Add(name, true, fmt.Sprintf("data_dir = %q", filepath.Join(c.dir, old.Name)))
				c.Eventually("the cluster is healthy", func() bool {
					state := leader.autopilotState()
					return state.Healthy && state.FailureTolerance == 1
				})
				expectVote("after the rename")
				if a := leader.Request("PUT", "/v1/agent/force-leave/"+old.Name, ""); !a.OK() {
					t.Fatalf("force-leave: %d %s", a.Status, a.Body)
				}
				expectVote("after the force-leave")
				renamed.Put("k", "v")
				renamed.Crash()
				awaitFailure(name)
				expectVote("after a crash")
				renamed.Start()
				c.WaitStable()
			})
		})
	}
}
