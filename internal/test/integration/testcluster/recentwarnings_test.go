package testcluster

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/logging"
)

func (n *Node) recentWarnings(token string) (warnings []logging.Warning) {
	r := n.Request("GET", "/v1/agent/problems?log&token="+token, "")
	if err := json.Unmarshal([]byte(r.Body), &warnings); err != nil {
		n.cluster.Fatalf("warnings of %s: %d %s", n.Name, r.Status, r.Body)
	}
	return warnings
}

func TestAgentsListTheWarningsAfterTheirStart(t *testing.T) {
	Run(t, 1, 1, "", func(c *Cluster) {
		c.Sleep(time.Minute)
		c.Add("s2", true)
		c.Add("c2", false)
		c.Sleep(time.Minute)
		for _, n := range c.Running() {
			n.Log.Warn("staged warning")
			got := slices.DeleteFunc(n.recentWarnings(""), func(w logging.Warning) bool { return w.Startup })
			if len(got) != 1 || !strings.Contains(got[0].Text, "staged warning") {
				c.Errorf("%s lists %+v", n.Name, got)
			}
		}
	})
}

func TestBlockedMonitorBlocksTheRecentWarnings(t *testing.T) {
	Run(t, 1, 0, `http_config { block_endpoints = ["/v1/agent/monitor"] }`, func(c *Cluster) {
		for path, want := range map[string]int{"/v1/agent/problems": 200, "/v1/agent/problems?log": 403} {
			if r := c.Leader().Request("GET", path, ""); r.Status != want {
				c.Errorf("%s: got %d %s, want %d", path, r.Status, r.Body, want)
			}
		}
	})
}
