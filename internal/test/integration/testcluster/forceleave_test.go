package testcluster

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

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
