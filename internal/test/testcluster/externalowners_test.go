package testcluster

import (
	"fmt"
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

func TestServerThatDoesNotFollowTheLogGivesUpItsChecks(t *testing.T) {
	for name, fault := range map[string]func(d *Disk, on bool){"full": (*Disk).SetFull, "hung": (*Disk).SetHung} {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 0, externalConfig, func(c *Cluster) {
				target := c.startCheckTarget()
				defer target.Close()
				c.registerDatabases(24, httpProbe)
				c.Sleep(10 * time.Second)
				victim := c.Follower()
				fault(&victim.Disk, true)
				defer fault(&victim.Disk, false)
				target.setStatus(500)
				c.Sleep(4 * time.Second)
				target.setStatus(200)
				c.Sleep(11 * time.Second)
				c.expectChecks("15 s after the fault", catalog.Passing, 24)
				target.setStatus(500)
				c.Sleep(4 * time.Second)
				c.expectChecks("after the target failed", catalog.Critical, 24)
				fault(&victim.Disk, false)
				c.Eventually("the server has checks again", func() bool { return target.takeCallers()["/"][victim.Addr] > 0 })
			})
		})
	}
}

func TestChecksGoToAServerThatMayReachTheirTarget(t *testing.T) {
	Run(t, 3, 0, `external_checks { enabled = true allowed_cidrs = ["198.51.100.0/24"] }`, func(c *Cluster) {
		target := c.startCheckTarget()
		defer target.Close()
		allowed := c.Add("s4", true, externalConfig)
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
		c.Sleep(60 * time.Second)
		c.expectChecks("when no server may connect", catalog.Critical, 12)
		allowed.Start()
		c.Eventually("the checks pass again", func() bool { return c.allChecks("db", catalog.Passing, 12) })
	})
}

func TestShortOutageOfAServerFailsNoCheck(t *testing.T) {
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
