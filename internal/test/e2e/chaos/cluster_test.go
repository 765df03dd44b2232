//go:build e2e

package chaos

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// A cluster is three servers and a client agent.
type cluster struct {
	network *network
	dir     string // holds data, configuration and logs
	servers []*agent
	client  *agent
	http    *http.Client // for the test's own requests
}

// newCluster starts a cluster and waits until every agent accepts a write.
func newCluster(t *testing.T, dir string) *cluster {
	t.Helper()
	return startCluster(t, dir, clusterOptions{multiplier: 1})
}

type clusterOptions struct {
	multiplier int // raft_multiplier
	proxied    int // how many servers are behind a TCP proxy
}

func startCluster(t *testing.T, dir string, options clusterOptions) *cluster {
	t.Helper()
	n := newNetwork(t)
	c := &cluster{network: n, dir: dir, http: n.http(2 * time.Second)}
	var hosts []*host
	var join []string
	for i := range 3 {
		hosts = append(hosts, n.addHost(t, fmt.Sprintf("s%d", i+1)))
		join = append(join, hosts[i].address)
	}
	for i, h := range hosts {
		config := map[string]any{"server": true, "bootstrap_expect": 3, "retry_join": join,
			"performance": map[string]any{"raft_multiplier": options.multiplier, "rpc_hold_timeout": "2s"}}
		var p *proxy
		if i < options.proxied {
			p = newProxy(t, h, config)
		}
		server := c.newAgent(t, h, config)
		server.proxy = p
		c.servers = append(c.servers, server)
	}
	c.client = c.newAgent(t, n.addHost(t, "c1"), map[string]any{"retry_join": join})
	c.start(t)
	proccluster.Must(t, c.ready(30*time.Second))
	return c
}

func (c *cluster) start(t *testing.T) {
	t.Helper()
	for _, a := range c.all() {
		proccluster.Must(t, a.Start())
	}
}

func (c *cluster) all() []*agent { return append(c.servers[:len(c.servers):len(c.servers)], c.client) }

// ready waits until every agent accepts a write.
func (c *cluster) ready(timeout time.Duration) error {
	end := time.Now().Add(timeout)
	for _, a := range c.all() {
		if err := a.Await(time.Until(end), func() error { return a.Put("ready", "1") }); err != nil {
			return err
		}
	}
	return nil
}

// leader returns the first server that reports itself as the leader, or nil if none does. It does not wait long for a paused server.
func (c *cluster) leader() *agent {
	for _, a := range c.servers {
		ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
		leader, _ := a.stat(ctx, "consul", "leader")
		cancel()
		if leader == "true" {
			return a
		}
	}
	return nil
}

// within fails the test unless condition returns nil within limit, and logs the time taken.
func within(t *testing.T, description string, limit time.Duration, condition func() error) {
	t.Helper()
	start := time.Now()
	var last error
	if err := proccluster.Poll(limit, func() error {
		err := condition()
		last = cmp.Or(err, last)
		return err
	}); err != nil {
		t.Fatalf("waiting until %s: %v", description, err)
	}
	t.Logf("%s: after %s (last error: %v)", description, time.Since(start).Round(time.Millisecond), last)
}
