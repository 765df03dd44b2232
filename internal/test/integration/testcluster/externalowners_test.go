package testcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
)

const httpProbe = `"HTTP": "http://` + targetAddress + `", "Interval": "2s"`

// registerDatabases registers count external instances of "db".
func (c *Cluster) registerDatabases(count int, definition string) {
	c.Helper()
	for i := range count {
		c.Leader().registerExternal(fmt.Sprint("db", i), definition)
	}
}

// expectChecks fails unless "db" has count checks, all with this status.
func (c *Cluster) expectChecks(when, status string, count int) {
	c.Helper()
	if !c.allChecks("db", status, count) {
		var got []string
		for _, check := range c.checksOf("db") {
			got = append(got, check.Status)
		}
		c.Fatalf("%s: want %d %s checks, got %v", when, count, status, got)
	}
}

// expectWarning waits until the leader's log and the status of the server checks both contain text.
func (c *Cluster) expectWarning(text string) {
	c.Helper()
	c.Eventually("the leader warns: "+text, func() bool {
		return strings.Contains(c.Leader().log.String(), text) && strings.Contains(c.Leader().Get("/v1/operator/server-checks"), text)
	})
}

func TestServerThatDoesNotFollowTheLogGivesUpItsChecks(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(d *Disk, on bool){"full": (*Disk).SetFull, "hung": (*Disk).SetHung} {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 0, externalConfig, func(c *Cluster) {
				target := c.startCheckTarget()
				defer target.Close()
				const count = 40 // node IDs are random, and a server owns no check with a probability of (2/3)^count
				c.registerDatabases(count, httpProbe)
				c.Sleep(10 * time.Second)
				victim := c.Follower()
				fault(&victim.Disk, true)
				defer fault(&victim.Disk, false)
				target.setStatus(500)
				c.Sleep(4 * time.Second)
				target.setStatus(200)
				c.Sleep(11 * time.Second)
				c.expectChecks("15 s after the fault", catalog.Passing, count)
				target.setStatus(500)
				c.Sleep(4 * time.Second)
				c.expectChecks("after the target failed", catalog.Critical, count)
				fault(&victim.Disk, false)
				c.Eventually("the server has checks again", func() bool { return target.takeCallers()["/"][victim.Addr] > 0 })
			})
		})
	}
}

func TestChecksGoToAServerThatMayReachTheirTarget(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, `external_checks { enabled = true allowed_cidrs = ["198.51.100.0/24"] } `+shortDeregisterMin, func(c *Cluster) {
		target := c.startCheckTarget()
		defer target.Close()
		allowed := c.Add("s4", true, externalConfig+"\n"+shortDeregisterMin)
		c.WaitStable()
		c.Sleep(5 * time.Second)
		c.registerDatabases(12, httpProbe+`, "DeregisterCriticalServiceAfter": "10s"`)
		c.Sleep(20 * time.Second)
		c.expectChecks("with one server that may connect", catalog.Passing, 12)
		target.setStatus(500)
		c.Sleep(4 * time.Second)
		c.expectChecks("after the target failed", catalog.Critical, 12)
		target.setStatus(200)
		c.Sleep(4 * time.Second)

		allowed.Kill()
		c.Sleep(40 * time.Second)
		c.expectChecks("while that server could be restarting", catalog.Passing, 12)
		c.expectWarning("no server's external_checks.allowed_cidrs")
		c.Sleep(60 * time.Second)
		c.expectChecks("when no server may connect", catalog.Critical, 12)
		allowed.Start()
		c.Eventually("the checks pass again", func() bool { return c.allChecks("db", catalog.Passing, 12) })
	})
}

func TestShortOutageOfAServerFailsNoCheck(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, externalConfig, func(c *Cluster) {
		target := c.startCheckTarget()
		defer target.Close()
		c.registerDatabases(24, `"TCP": "`+targetAddress+`", "Interval": "3s", "Timeout": "200ms"`)
		c.Sleep(10 * time.Second)
		index := c.checksIndex()
		for _, outage := range []time.Duration{600 * time.Millisecond, 2 * time.Second} {
			for _, victim := range []func() *Node{c.Follower, c.Leader} {
				address := victim().Addr
				c.Net.Isolate(address)
				c.Sleep(outage)
				c.Net.Rejoin(address)
				c.Sleep(10 * time.Second)
			}
		}
		if now := c.checksIndex(); now != index {
			t.Errorf("checks changed between the indexes %d and %d", index, now)
		}
		target.Close()
		c.Sleep(6 * time.Second)
		c.expectChecks("after the target stopped", catalog.Critical, 24)
	})
}

func TestWarningsAboutChecksThatNothingRuns(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		n := c.Leader()
		n.registerExternal("db0", httpProbe)
		n.putOK("/v1/catalog/register", `{"Node": "printer", "Address": "192.0.2.8", "NodeMeta": {"external-node": "true", "external-probe": "true"}}`)
		n.putOK("/v1/catalog/register", `{"Node": "db0", "SkipNodeUpdate": true, "Check": {"CheckID": "externalNodeHealth", "Name": "esm"}}`)
		for _, text := range []string{"no server runs external checks", "printer", "externalNodeHealth"} {
			c.expectWarning(text)
		}
		if metrics := n.Get("/v1/agent/metrics"); !strings.Contains(metrics, `external_checks.unassigned","Value":1`) {
			t.Errorf("the gauge does not count the check: %s", metrics)
		}
		n.putOK("/v1/catalog/register", `{"Node": "esm", "Address": "192.0.2.9", "Service": {"Service": "consul-esm"}}`)
		if status := n.Get("/v1/operator/server-checks"); !strings.Contains(status, `"Warnings":[]`) {
			t.Errorf("with consul-esm: %s", status)
		}
	})
}
