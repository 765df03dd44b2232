//go:build chaos

package chaos

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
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
	if _, err := os.Stat(lictor()); err != nil {
		t.Fatalf("run make build first: %v", err)
	}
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
		server := newAgent(t, h, dir, config)
		server.proxy = p
		c.servers = append(c.servers, server)
	}
	c.client = newAgent(t, n.addHost(t, "c1"), dir, map[string]any{"retry_join": join})
	for _, a := range c.all() {
		if err := a.start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(a.kill)
	}
	if err := c.ready(30 * time.Second); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *cluster) all() []*agent { return append(c.servers[:len(c.servers):len(c.servers)], c.client) }

// ready waits until every agent accepts a write.
func (c *cluster) ready(timeout time.Duration) error {
	end := time.Now().Add(timeout)
	for _, a := range c.all() {
		for {
			status, body, err := c.call("PUT", a.url()+"/v1/kv/ready", "1")
			if err == nil && status == http.StatusOK {
				break
			}
			if time.Now().After(end) {
				return fmt.Errorf("%s accepted no write within %s: %d %s %w", a.name, timeout, status, body, err)
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
	return nil
}

func (c *cluster) call(method, url, body string) (int, []byte, error) {
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	resp, err := c.http.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return resp.StatusCode, b, err
}

// leader returns the first server that reports itself as the leader, or nil if none does.
func (c *cluster) leader() *agent {
	quick := *c.http
	quick.Timeout = 200 * time.Millisecond
	for _, a := range c.servers {
		resp, err := quick.Get(a.url() + "/v1/agent/self")
		if err != nil {
			continue
		}
		var self struct {
			Stats struct{ Consul map[string]string }
		}
		err = json.NewDecoder(resp.Body).Decode(&self)
		_ = resp.Body.Close()
		if err == nil && self.Stats.Consul["leader"] == "true" {
			return a
		}
	}
	return nil
}

// unexpectedExits describes each agent process that exited without being killed by the test.
func (c *cluster) unexpectedExits() (all []string) {
	for _, a := range c.all() {
		all = append(all, a.unexpectedExits()...)
	}
	return all
}

// crashLogLines returns the log lines that indicate a panic, a data race or a stack dump.
func (c *cluster) crashLogLines() (all []string) {
	for _, a := range c.all() {
		content, err := os.ReadFile(a.log)
		if err != nil {
			all = append(all, err.Error())
		}
		for line := range strings.Lines(string(content)) {
			if strings.Contains(line, "panic") || strings.Contains(line, "DATA RACE") || strings.Contains(line, "goroutine 1 [") {
				all = append(all, filepath.Base(a.log)+": "+strings.TrimSpace(line))
			}
		}
	}
	return all
}
