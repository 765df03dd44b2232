package testcluster

import (
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/problem"
)

// The survivor's peers are missing from gossip too, which must not hide the lost quorum.
func TestLostQuorumIsNoFailedJoin(t *testing.T) {
	for name, row := range map[string]struct {
		restart   bool
		retryJoin []string
	}{
		"running":                      {false, []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}},
		"restarted":                    {true, []string{"10.0.0.2", "10.0.0.3"}},
		"restarted without retry_join": {true, []string{}},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 0, "", func(c *Cluster) {
				survivor := c.Node("s1")
				survivor.RetryJoin = row.retryJoin
				if survivor.Shutdown(); !row.restart {
					survivor.Start()
					c.WaitStable()
				}
				c.Node("s2").Kill()
				if c.Node("s3").Kill(); row.restart {
					survivor.Start()
				}
				c.Sleep(3 * time.Minute)
				survivor.awaitRootCause(problem.NoLeader, "is unreachable")
				survivor.awaitRootCause(problem.JoinIncomplete, "failed to join 10.0.0.") // a rejoin keeps the error of either peer
				if text := survivor.Problems.LastError(problem.JoinFailed); text != "" {
					c.Errorf("the survivor reports join_failed: %s", text)
				}
				c.Node("s2").Start()
				c.Node("s3").Start()
				c.WaitStable()
				c.Sleep(30 * time.Second)
				c.wantNoProblems()
			})
		})
	}
}

func TestRestartedServerReportsItsWrongGossipKey(t *testing.T) {
	key := func(letter string) string { return `encrypt = "` + strings.Repeat(letter, 42) + `A="` }
	Run(t, 3, 0, key("A")+" disable_keyring_file = true", func(c *Cluster) {
		n := c.Node("s1")
		n.Shutdown()
		n.Settings = key("B")
		n.Start()
		for range 5 {
			c.Sleep(time.Minute)
			shown, alerts := false, false
			for _, p := range n.Problems.List() {
				shown = shown || (p.Persistent && p.CausedBy == "" && strings.Contains(p.Error, "no installed keys"))
			}
			n.Problems.Gauges(func(k problem.Kind, count int) { alerts = alerts || (k.NeedsAction && count > 0) })
			if !shown || !alerts {
				c.Errorf("the error is shown: %t, and a problem alerts: %t, in %+v", shown, alerts, n.Problems.List())
			}
		}
		n.Shutdown()
		n.Settings = ""
		n.Start()
	})
}
