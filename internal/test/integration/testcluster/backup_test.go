package testcluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// A leader change neither repeats nor skips a backup, moves the consul-snapshot service, and expires no key early.
func TestBackupScheduleAndKeyTTLSurviveLeaderChange(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	hcl := fmt.Sprintf(`snapshot_agent { snapshot { interval = "10m" } local_storage { path = %q } }`, dir)
	count := func() int {
		found, err := filepath.Glob(filepath.Join(dir, "*.snap"))
		if err != nil {
			t.Fatal(err)
		}
		return len(found)
	}
	Run(t, 3, 0, hcl, func(c *Cluster) {
		old := c.Leader()
		registeredOn := func(n *Node) bool {
			got := n.Get("/v1/health/service/consul-snapshot?passing")
			return strings.Count(got, `"service:consul-snapshot"`) == 1 && strings.Contains(got, fmt.Sprintf(`"Node":%q`, n.Name))
		}
		c.Eventually("a backup is saved and reported", func() bool { return count() == 1 && registeredOn(old) })
		if a := old.Request("PUT", "/v1/kv/mortal?ttl=60s", "v"); !a.OK() {
			t.Fatal(a.Body)
		}
		c.Sleep(50 * time.Second)
		old.Kill()
		next := c.Leader()
		c.Eventually("the service has moved", func() bool { return registeredOn(next) })
		c.Sleep(30 * time.Second)
		if got := next.Get("/v1/kv/mortal?raw"); got != "v" {
			t.Errorf("the key expired early: %q", got)
		}
		c.Eventually("the key expires", func() bool { return !next.Request("GET", "/v1/kv/mortal", "").OK() })
		c.Sleep(5 * time.Minute)
		if n := count(); n != 1 {
			t.Errorf("%d backups before the interval is over", n)
		}
		c.Sleep(5 * time.Minute)
		if n := count(); n != 2 {
			t.Errorf("%d backups after the interval", n)
		}
		old.Start()
	})
}

// A new leader keeps reporting backup failures, and retries immediately.
func TestNewLeaderReportsFailingBackups(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "backups")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	hcl := fmt.Sprintf(`snapshot_agent { snapshot { interval = "24h" max_failures = 2 } local_storage { path = %q } }`, dir)
	Run(t, 3, 0, hcl, func(c *Cluster) {
		reports := func(status, text string) func() bool {
			return func() bool {
				n := c.Leader()
				got := n.Get("/v1/health/state/" + status)
				return strings.Contains(got, "consul-snapshot") && strings.Contains(got, text) && strings.Contains(got, fmt.Sprintf(`"Node":%q`, n.Name))
			}
		}
		c.Eventually("there is a backup", reports("passing", "The last good snapshot"))
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		first := c.Leader()
		first.Kill()
		c.Eventually("the second leader reports the failures", reports("critical", "Consecutive failures: 2, "))
		first.Start()
		c.WaitStable()
		c.Leader().Kill()
		c.Eventually("the third leader reports the failures", reports("critical", "Consecutive failures: "))
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		c.Eventually("backups succeed again", reports("passing", "The last good snapshot"))
	})
}

// snapshotOfOtherCluster runs a separate cluster until it has saved a backup, and returns its snapshot.
func snapshotOfOtherCluster(t *testing.T, hcl string) (snapshot string) {
	Run(t, 1, 0, hcl, func(c *Cluster) {
		n := c.Leader()
		n.Put("k", "saved")
		c.Eventually("a backup is saved", func() bool { return strings.Contains(n.Get("/v1/health/state/passing"), "The last good snapshot") })
		a := n.Request("GET", "/v1/snapshot", "")
		if !a.OK() {
			t.Fatal(a.Body)
		}
		snapshot = a.Body
	})
	return snapshot
}

// A cluster that restores another cluster's snapshot keeps its own identity, even with the same server names. Its agents stay
// members, and neither this leader nor the next deletes the other cluster's backups.
func TestRestoredClusterKeepsItsIdentity(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	hcl := fmt.Sprintf(`snapshot_agent { snapshot { interval = "10m" retain = 1 } local_storage { path = %q } }`, dir)
	backups := func() []string {
		found, err := filepath.Glob(filepath.Join(dir, "*.snap"))
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	snapshot := snapshotOfOtherCluster(t, hcl)
	others := backups()
	Run(t, 3, 1, hcl, func(c *Cluster) {
		c.Eventually("both have a backup", func() bool {
			return len(backups()) == 2 && strings.Contains(c.Leader().Get("/v1/health/state/passing"), "The last good snapshot")
		})
		before := backups()
		if a := c.Node("c1").Request("PUT", "/v1/snapshot", snapshot); !a.OK() {
			t.Fatal(a.Body)
		}
		c.Sleep(5 * time.Minute)
		if now := backups(); !slices.Equal(now, before) {
			t.Errorf("a backup was saved early: %q, then %q", before, now)
		}
		c.WaitStable()
		c.Add("c2", false)
		c.Leader().Kill()
		c.WaitStable()
		c.Sleep(5 * time.Minute)
		c.Eventually("the next backup replaces this cluster's previous one", func() bool {
			now := backups()
			return len(now) == 2 && slices.Contains(now, others[0]) && !slices.Equal(now, before)
		})
		if got := c.Node("c2").Get("/v1/kv/k?raw"); got != "saved" {
			t.Errorf("restored: %q", got)
		}
	})
}

// After all servers are lost, the remaining clients use a new server that was restored from a snapshot.
func TestRestoredClusterReplacesLostCluster(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, "", func(c *Cluster) {
		lost, client := c.Leader(), c.Node("c1")
		client.Put("k", "saved")
		snapshot := client.Request("GET", "/v1/snapshot", "")
		if !snapshot.OK() {
			t.Fatal(snapshot.Body)
		}
		lost.Kill()
		next := c.Add("s2", true, "bootstrap_expect = 1")
		c.Eventually("the new server leads", next.IsLeader)
		if a := next.Request("PUT", "/v1/snapshot", snapshot.Body); !a.OK() {
			t.Fatal(a.Body)
		}
		c.WaitStable()
		if got := client.Get("/v1/kv/k?raw"); got != "saved" {
			t.Errorf("restored: %q", got)
		}
		c.Sleep(10 * time.Minute)
		c.WaitStable()
		client.Put("k", "changed")
	})
}

// increase() and rate() miss the first event of a series that starts at 1.
func TestAlertCountersStartAtZero(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		metrics := c.Leader().Get("/v1/agent/metrics?format=prometheus")
		for _, name := range []string{"snapshot_agent_failures", "kv_replication_failures", "fsm_panics", "client_rpc_failed", "audit_lost"} {
			if !strings.Contains(metrics, "\nconsul_"+name+" ") {
				c.Errorf("consul_%s is not exported before its first event", name)
			}
		}
	})
}
