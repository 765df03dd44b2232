//go:build e2e && linux

package envoy

import (
	"testing"

	"lictor/internal/test/kit/proccluster"
)

func TestDataplaneServerIsCutOff(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	victim := c.Follower()
	api, web := c.startPair(victim)
	direct := c.startDirectEnvoy(victim)
	streams := c.streamsOf(direct)
	c.cutOff(victim)
	c.denialArrives(c.other(victim), web)
	c.awaitFailure("this server is outdated", api, web)
	c.requireSameStream(direct, streams)
}

// cutOff drops all packets between a server and the other servers. Pods and the test connect from 127.0.0.1, and still reach it.
func (c *podCluster) cutOff(server *proccluster.Agent) {
	c.t.Helper()
	for _, s := range c.Servers {
		if s == server {
			continue
		}
		for _, ends := range [][2]string{{hostOf(s), hostOf(server)}, {hostOf(server), hostOf(s)}} {
			_, err := proccluster.Command{Path: "iptables", Args: []string{"-w", "-A", "INPUT", "-s", ends[0], "-d", ends[1], "-j", "DROP"}}.Run()
			must(c.t, err)
		}
	}
}
