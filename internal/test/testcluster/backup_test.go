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

// A change of leader neither doubles nor skips a backup, and the service moves with the leader. No key with a TTL goes
// early.
func TestBackupsAndDeadlinesMoveWithTheLeader(t *testing.T) {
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
		on := func(n *Node) bool {
			got := n.Get("/v1/health/service/consul-snapshot?passing")
			return strings.Count(got, `"service:consul-snapshot"`) == 1 && strings.Contains(got, fmt.Sprintf(`"Node":%q`, n.Name))
		}
		c.Eventually("a backup is made and told of", func() bool { return count() == 1 && on(old) })
		if a := old.Ask("PUT", "/v1/kv/mortal?ttl=60s", "v"); !a.OK() {
			t.Fatal(a.Body)
		}
		c.Sleep(50 * time.Second)
		old.Kill()
		next := c.Leader()
		c.Eventually("the service has moved", func() bool { return on(next) })
		c.Sleep(30 * time.Second)
		if got := next.Get("/v1/kv/mortal?raw"); got != "v" {
			t.Errorf("the key went early: %q", got)
		}
		c.Eventually("the key ends", func() bool { return !next.Ask("GET", "/v1/kv/mortal", "").OK() })
		c.Sleep(5 * time.Minute)
		if n := count(); n != 1 {
			t.Errorf("%d backups before the interval is over", n)
		}
		c.Sleep(5 * time.Minute)
		if n := count(); n != 2 {
			t.Errorf("%d backups after it", n)
		}
		old.Start()
	})
}

// Who leads next goes on telling that backups fail, and tries at once.
func TestFailingBackupsAreToldOfByTheNextLeader(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "backups")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	hcl := fmt.Sprintf(`snapshot_agent { snapshot { interval = "24h" max_failures = 2 } local_storage { path = %q } }`, dir)
	Run(t, 3, 0, hcl, func(c *Cluster) {
		says := func(status, text string) func() bool {
			return func() bool {
				n := c.Leader()
				got := n.Get("/v1/health/state/" + status)
				return strings.Contains(got, "consul-snapshot") && strings.Contains(got, text) && strings.Contains(got, fmt.Sprintf(`"Node":%q`, n.Name))
			}
		}
		c.Eventually("there is a backup", says("passing", "The last good snapshot"))
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		first := c.Leader()
		first.Kill()
		c.Eventually("the next leader misses it", says("critical", "Consecutive failures: 2, "))
		first.Start()
		c.Settled()
		c.Leader().Kill()
		c.Eventually("the one after it knows", says("critical", "Consecutive failures: "))
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		c.Eventually("all is well again", says("passing", "The last good snapshot"))
	})
}

// saved is an archive of a cluster of its own, which backs up to a directory, as does who restores it.
func saved(t *testing.T, hcl string) (archive string) {
	Run(t, 1, 0, hcl, func(c *Cluster) {
		n := c.Leader()
		n.Put("k", "saved")
		c.Eventually("it has a backup", func() bool { return strings.Contains(n.Get("/v1/health/state/passing"), "The last good snapshot") })
		a := n.Ask("GET", "/v1/snapshot", "")
		if !a.OK() {
			t.Fatal(a.Body)
		}
		archive = a.Body
	})
	return archive
}

// A cluster that restores what another one has saved stays itself, though its servers have the same names: neither do its agents
// part, nor does it remove the other one's backups, and whoever leads next has his name.
func TestARestoredClusterKeepsItsIdentity(t *testing.T) {
	dir := t.TempDir()
	hcl := fmt.Sprintf(`snapshot_agent { snapshot { interval = "10m" retain = 1 } local_storage { path = %q } }`, dir)
	archives := func() []string {
		found, err := filepath.Glob(filepath.Join(dir, "*.snap"))
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	archive := saved(t, hcl)
	others := archives()
	Run(t, 3, 1, hcl, func(c *Cluster) {
		c.Eventually("both have a backup", func() bool {
			return len(archives()) == 2 && strings.Contains(c.Leader().Get("/v1/health/state/passing"), "The last good snapshot")
		})
		before := archives()
		if a := c.Node("c1").Ask("PUT", "/v1/snapshot", archive); !a.OK() {
			t.Fatal(a.Body)
		}
		c.Sleep(5 * time.Minute)
		if now := archives(); !slices.Equal(now, before) {
			t.Errorf("a backup before its time: %q, then %q", before, now)
		}
		c.Settled()
		c.Add("c2", false)
		c.Leader().Kill()
		c.Settled()
		c.Sleep(5 * time.Minute)
		c.Eventually("the next backup takes the place of its own last one", func() bool {
			now := archives()
			return len(now) == 2 && slices.Contains(now, others[0]) && !slices.Equal(now, before)
		})
		if got := c.Node("c2").Get("/v1/kv/k?raw"); got != "saved" {
			t.Errorf("restored: %q", got)
		}
	})
}

// The servers are lost, and a new one takes their place with an archive: the clients that remain follow it.
func TestARestoredClusterReplacesALostOne(t *testing.T) {
	Run(t, 1, 1, "", func(c *Cluster) {
		lost, client := c.Leader(), c.Node("c1")
		client.Put("k", "saved")
		archive := client.Ask("GET", "/v1/snapshot", "")
		if !archive.OK() {
			t.Fatal(archive.Body)
		}
		lost.Kill()
		next := c.Add("s2", true, "bootstrap_expect = 1")
		c.Eventually("the new server leads", next.Leads)
		if a := next.Ask("PUT", "/v1/snapshot", archive.Body); !a.OK() {
			t.Fatal(a.Body)
		}
		c.Settled()
		if got := client.Get("/v1/kv/k?raw"); got != "saved" {
			t.Errorf("restored: %q", got)
		}
		c.Sleep(10 * time.Minute)
		c.Settled()
		client.Put("k", "changed")
	})
}
