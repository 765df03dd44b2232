package testcluster

import (
	"strings"
	"testing"
	"time"
)

const runningLine = "Consul agent running!"

// addDev starts a -dev server whose join address leads nowhere, as the agent command does.
func (c *Cluster) addDev(hcl ...string) *Node {
	n := c.newNode("dev", true, hcl...)
	n.dev, n.RetryJoin = true, []string{"10.0.0.9"}
	n.Start()
	n.LogStartup()
	return n
}

func TestLoneDevServerServesOnceItSaysThatItRuns(t *testing.T) {
	const token = "11111111-2222-3333-4444-555555555555"
	Run(t, 0, 0, "", func(c *Cluster) {
		n := c.addDev(`acl { enabled = true default_policy = "deny" tokens { initial_management = "` + token + `" } }`)
		for start := time.Now(); !strings.Contains(n.log.String(), runningLine); time.Sleep(time.Millisecond) {
			if time.Since(start) > 9*time.Second {
				c.Fatal("the agent does not say that it runs")
			}
		}
		if r := n.Request("GET", "/v1/acl/token/self?token="+token, ""); !r.OK() {
			c.Errorf("read: %+v", r)
		}
		if r := n.Request("PUT", "/v1/agent/service/register?token="+token, `{"Name": "web"}`); !r.OK() {
			c.Errorf("registration: %+v", r)
		}
	})
}

func TestDevServerStopsAtOnceWhileItLooksForACluster(t *testing.T) {
	Run(t, 0, 0, "", func(c *Cluster) {
		start := time.Now()
		n := c.addDev()
		n.Shutdown()
		if time.Since(start) > time.Second || strings.Contains(n.log.String(), runningLine) {
			c.Errorf("stopped after %s:\n%s", time.Since(start), n.log)
		}
	})
}
