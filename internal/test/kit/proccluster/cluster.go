package proccluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Config describes a datacenter on loopback.
type Config struct {
	Servers, Clients int
	Binary           string         // the default is Binary()
	Settings         map[string]any // for every agent
	HCL              string         // for every agent; overrides Settings
	Token            string         // for requests to every agent
}

// A Cluster is a datacenter of servers s1, s2, ... and client agents c1, c2, ... Call its methods from the test's goroutine.
type Cluster struct {
	Servers, Clients []*Agent

	t TB
}

// New configures a cluster and does not start it, so that the caller can change single agents first.
func New(t TB, config Config) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	for i := range config.Servers {
		c.Servers = append(c.Servers, NewAgent(t, fmt.Sprint("s", i+1), map[string]any{"server": true, "bootstrap_expect": config.Servers}))
	}
	for i := range config.Clients {
		c.Clients = append(c.Clients, NewAgent(t, fmt.Sprint("c", i+1)))
	}
	for _, a := range c.Agents() {
		a.Path, a.HCL, a.Token = cmp.Or(config.Binary, a.Path), config.HCL, config.Token
		a.Set(config.Settings)
	}
	return c
}

// Start is New followed by Cluster.Start.
func Start(t TB, config Config) *Cluster {
	t.Helper()
	c := New(t, config)
	c.Start()
	return c
}

// Start starts all agents and waits until each is ready. An agent without retry_join in its Settings joins the servers, unless
// it is the only server.
func (c *Cluster) Start() {
	c.t.Helper()
	for _, a := range c.Agents() {
		if _, ok := a.Settings["retry_join"]; !ok && !slices.Equal(c.Servers, []*Agent{a}) {
			a.Settings["retry_join"] = Addrs("serf_lan", c.Servers...)
		}
		Must(c.t, a.Start())
	}
	for _, a := range c.Agents() {
		Must(c.t, a.WaitReady())
	}
}

// Agents returns the servers, followed by the client agents.
func (c *Cluster) Agents() []*Agent { return slices.Concat(c.Servers, c.Clients) }

// Server returns a server, counting from 0.
func (c *Cluster) Server(i int) *Agent { return c.Servers[i] }

// Client returns a client agent, counting from 0.
func (c *Cluster) Client(i int) *Agent { return c.Clients[i] }

// Leader waits until a running server reports that it is the leader, and returns it.
func (c *Cluster) Leader() *Agent {
	c.t.Helper()
	var leader *Agent
	c.Eventually("a leader is elected", func() error {
		for _, leader = range c.Servers {
			if leader.Running() && leader.IsLeader() {
				return nil
			}
		}
		return errors.New("no server is the leader")
	})
	return leader
}

// Follower returns a running server that is not the leader.
func (c *Cluster) Follower() *Agent {
	c.t.Helper()
	leader := c.Leader()
	for _, s := range c.Servers {
		if s != leader && s.Running() {
			return s
		}
	}
	c.t.Fatalf("no follower is running")
	return nil
}

// Eventually calls the function Eventually with the cluster's test.
func (c *Cluster) Eventually(description string, condition func() error) {
	c.t.Helper()
	Eventually(c.t, description, condition)
}
