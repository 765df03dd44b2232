package testcluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// An agent that is cut off declares the others failed. If it returns before it has finished gossiping that, everyone believes it
// until the accused agent refutes it.
func TestReturningAgentFailsNoHealthyNode(t *testing.T) {
	t.Parallel()
	Run(t, 3, 3, "", func(c *Cluster) {
		returning := c.Node("c3")
		healthy := slices.DeleteFunc(c.Running(), func(n *Node) bool { return n == returning })
		for _, n := range healthy {
			c.Eventually("a session is created", func() bool {
				return c.Leader().Request("PUT", "/v1/session/create", fmt.Sprintf(`{"Node": %q}`, n.Name)).OK()
			})
		}
		for range 4 {
			c.Cut(returning)
			c.Eventually("the agent declares another failed", func() bool { return strings.Contains(returning.Get("/v1/agent/members"), `"Status":4`) })
			c.Heal()
			c.Sleep(2 * time.Second)
			c.WaitStable()
			c.Sleep(10 * time.Second)
		}
		var sessions []struct{ Node string }
		if err := json.Unmarshal([]byte(c.Leader().Get("/v1/session/list")), &sessions); err != nil || len(sessions) != len(healthy) {
			t.Errorf("got the sessions %v (%v), want one for each of %d healthy nodes", sessions, err, len(healthy))
		}
	})
}
