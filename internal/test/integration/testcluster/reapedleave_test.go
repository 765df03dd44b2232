package testcluster

import (
	"strings"
	"testing"
	"time"
)

func TestClientThatLeftIsRememberedAfterItIsReaped(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		s, client := c.Leader(), c.Add("shortlived", false, `advertise_reconnect_timeout = "10s"`)
		lists := func(path string) bool { return strings.Contains(s.Request("GET", path, "").Body, "shortlived") }
		c.Eventually("the client is registered", func() bool { return lists("/v1/health/state/passing") })
		snapshot := s.Request("GET", "/v1/snapshot", "").Body
		client.Quit()
		if c.Sleep(40 * time.Second); lists("/v1/agent/members") {
			t.Error("the client is still a member")
		}
		s.putOK("/v1/snapshot", snapshot)
		if c.Sleep(2 * time.Second); lists("/v1/catalog/nodes") {
			t.Error("the restore has brought the client back")
		}
		s.putOK("/v1/agent/force-leave/shortlived", "")
		s.putOK("/v1/catalog/maintenance/shortlived?enable=true", "")
		client.Start()
		c.Eventually("the client returns drained", func() bool { return lists("/v1/health/state/passing") && lists("/v1/health/state/critical") })
	})
}
