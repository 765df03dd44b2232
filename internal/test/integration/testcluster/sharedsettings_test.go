package testcluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lictor/httpapi"
)

// restartWith restarts a server with other settings.
func (n *Node) restartWith(settings string) {
	n.Shutdown()
	n.Settings = settings
	n.Start()
	n.cluster.WaitStable()
}

// takeLeadership makes a server the leader, and gives its leader tasks some time.
func (n *Node) takeLeadership() {
	c := n.cluster
	c.Eventually(n.Name+" leads", func() bool {
		for id, server := range n.autopilotState().Servers {
			if server.Name == n.Name && c.Leader() != n {
				n.Request("POST", "/v1/operator/raft/transfer-leader?id="+id, "")
			}
		}
		return c.Leader() == n
	})
	c.Sleep(10 * time.Second)
}

func (n *Node) autopilotState() httpapi.AutopilotState {
	return decodeJSON[httpapi.AutopilotState](n.cluster, n.Get("/v1/operator/autopilot/state"))
}

func TestOneServersSettingsDeleteNoHealthHistory(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, "", func(c *Cluster) {
		const settings = `health_history { enabled = false max_age = "1s" max_bytes = 65536 }`
		s1, s2, s3 := c.Node("s1"), c.Node("s2"), c.Node("s3")
		for i := range 120 {
			s1.mustChange("/v1/catalog/register", fmt.Sprintf(`{"Node": "n%d", "Address": "192.0.2.1"}`, i))
		}
		s3.restartWith(settings)
		s3.takeLeadership()
		s1.expectHealthHistory("node=n0", "register")
		got := fmt.Sprint(s1.autopilotState().DifferingSettings)
		if want := `["false" on s3; "true" on s1, s2 "168h0m0s" on s1, s2; "1s" on s3 "33554432" on s1, s2; "65536" on s3]`; got != want {
			c.Errorf("differing settings: %s", got)
		}
		if !strings.Contains(s3.log.String(), "setting=health_history.enabled") {
			c.Errorf("the leader does not log the difference")
		}

		s2.restartWith(settings)
		s1.Crash()
		c.Sleep(10 * time.Second)
		s3.expectHealthHistory("node=n0", "register")
		if state := s3.autopilotState(); len(state.DifferingSettings) != 0 || fmt.Sprint(state.SettingsUnknown) != "[s1]" {
			c.Errorf("while s1 is down: %+v", state)
		}
		s1.Settings = settings
		s1.Start()
		c.Eventually("the history is disabled", func() bool { return s3.Request("GET", "/v1/health/history", "").Status == 400 })
	})
}

func TestOneServersSettingsPruneNoBackups(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	Run(t, 3, 0, fmt.Sprintf(`snapshot_agent { snapshot { interval = "5s" } local_storage { path = %q } }`, dir), func(c *Cluster) {
		s3 := c.Node("s3")
		s3.restartWith(`snapshot_agent { snapshot { retain = 1 } }`)
		s3.takeLeadership()
		if found, err := filepath.Glob(filepath.Join(dir, "*.snap")); err != nil || len(found) < 2 {
			c.Errorf("backups %v, error %v", found, err)
		}
	})
}

func TestOneServersSettingsStartNoReplication(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 3, 0, "", func(f *Federation) {
		c := f.DC(2)
		odd := c.Follower()
		odd.Put("app/local", "v")
		odd.mustChange("/v1/config", `{"Kind": "service-defaults", "Name": "web"}`)
		odd.restartWith(`primary_datacenter = "dc1" ` + kvReplicationConfig(1, "app/", "app/"))
		odd.takeLeadership()
		if got := odd.Get("/v1/kv/app/local?raw"); got != "v" {
			c.Errorf("the local key is %q", got)
		}
		if got := odd.Get("/v1/config/service-defaults"); !strings.Contains(got, `"web"`) {
			c.Errorf("the local config entries are %s", got)
		}
	})
}
