//go:build e2e

package smoke

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
)

func TestClusterSurvivesLeaderKill(t *testing.T) {
	c := proccluster.Start(t, proccluster.Config{Servers: 3, Clients: 1, HCL: "performance { raft_multiplier = 1 }"})
	client := c.Client(0)
	c.Eventually("a write succeeds", func() error { return client.Put("before", "1") })
	_, err := client.CLI("services", "register", "-name=web", "-address=127.0.0.7", "-port=80").Run()
	proccluster.Must(t, err)
	for _, a := range c.Agents() {
		c.Eventually("DNS has the service", func() error { return resolves(a, "web.service.consul.", "127.0.0.7") })
	}

	leader := c.Leader()
	leader.Kill()
	c.Eventually("a write succeeds under a new leader", func() error { return client.Put("after", "2") })
	proccluster.Must(t, leader.Start())
	proccluster.Must(t, leader.WaitReady())

	for _, a := range c.Agents() {
		var keys string
		c.Eventually("a read succeeds", func() (err error) {
			keys, err = a.CLI("kv", "get", "-recurse").Run()
			return err
		})
		if want := "after:2\nbefore:1"; strings.TrimSpace(keys) != want {
			t.Errorf("%s has the keys %q, want %q", a.Name, keys, want)
		}
	}
}

func resolves(a *proccluster.Agent, name, address string) error {
	response, err := dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), a.Addr("dns"))
	if err != nil {
		return err
	}
	if len(response.Answer) != 1 || dns.Field(response.Answer[0], 1) != address {
		return fmt.Errorf("%s answers %v, want %s", a.Name, response.Answer, address)
	}
	return nil
}
