// Package testcluster runs clusters of real agents in one process, on a fake network and in fake time. Tests can find the leader,
// partition the network, and kill or restart agents. Raft logs are on disk. The HTTP and DNS handlers are called directly, without
// sockets.
package testcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/internal/test/kit/fakenet"
	"lictor/internal/test/kit/ready"
	"lictor/internal/test/kit/tier"
)

// A Cluster is the agents of one datacenter.
type Cluster struct {
	testing.TB
	Net *fakenet.Network
	// LogDir, if set, receives the agents' logs after a failure, instead of the test output.
	LogDir string

	dir   string
	all   []*Node
	extra string   // HCL for every agent
	site  int      // third octet of the agents' addresses
	wan   []string // addresses of servers of other datacenters

	prepare func(*Node) // unless nil, Add calls it before it starts an agent
}

// A Node is one agent, running or not.
type Node struct {
	*agent.Agent
	Name    string
	Addr    string // the agent's IP address; may be changed before a restart
	Server  bool
	cluster *Cluster
	hcl     []string
	log     *logTail
	running bool
	dev     bool // as with -dev

	validations atomic.Int32 // counts the restart requests that the new release has validated

	// Settings is HCL that overrides the rest of the configuration from the next start or reload.
	Settings string
	// RetryJoin, unless nil, replaces the addresses of all other agents in retry_join from the next start.
	RetryJoin []string
	// Disk injects faults into a server's Raft log, also across restarts.
	Disk Disk
	// NewRelease lets the running agent accept a restart, after which the test stops it and starts it again. Only that release can load
	// the configuration, so the agent does not try its addresses on the real network, and cannot reload. Start resets the field.
	NewRelease atomic.Bool
}

// Run starts servers s1, s2, ... and client agents c1, c2, ..., waits until the cluster is stable, and runs scenario in fake time.
// It then heals the network and checks that all servers have the same state. extra is HCL for every agent. With zero servers, Run
// neither waits nor checks.
func Run(t *testing.T, servers, clients int, extra string, scenario func(c *Cluster)) {
	t.Helper()
	tier.Slow(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c := &Cluster{TB: t, Net: fakenet.New(uint64(len(t.Name()))), dir: dir, extra: extra}
		defer c.stop()
		for i := range servers {
			c.Add(fmt.Sprintf("s%d", i+1), true, fmt.Sprintf("bootstrap_expect = %d", servers))
		}
		for i := range clients {
			c.Add(fmt.Sprintf("c%d", i+1), false)
		}
		if servers == 0 {
			scenario(c)
			return
		}
		c.WaitStable()
		scenario(c)
		c.Net.HealAll()
		c.WaitStable()
		c.checkReplicas()
	})
}

// Add starts another agent, which joins the cluster.
func (c *Cluster) Add(name string, server bool, hcl ...string) *Node {
	c.Helper()
	n := c.newNode(name, server, hcl...)
	if c.prepare != nil {
		c.prepare(n)
	}
	n.Start()
	return n
}

// newNode adds an agent without starting it.
func (c *Cluster) newNode(name string, server bool, hcl ...string) *Node {
	n := &Node{Name: name, Addr: fmt.Sprintf("10.0.%d.%d", c.site, len(c.all)+1), Server: server, cluster: c, hcl: hcl, log: new(logTail)}
	c.all = append(c.all, n)
	return n
}

// Start starts a stopped agent on its existing data directory.
func (n *Node) Start() {
	n.cluster.Helper()
	if err := n.tryStart(); err != nil {
		n.cluster.Fatalf("start %s: %v", n.Name, err)
	}
}

// tryStart is like Start but returns the error.
func (n *Node) tryStart() error {
	n.NewRelease.Store(false)
	host := n.cluster.Net.Host(n.Addr)
	a, err := agent.New(agent.Config{Output: n.log, Build: agent.Build{Version: "1.21.4", LictorVersion: "0"}, Network: host,
		DialCheck:    func(ctx context.Context, _, address string) (net.Conn, error) { return host.Dial(ctx, address) },
		Disk:         n.Disk.fault,
		CheckRestart: n.checkRestart,
		Load:         n.load})
	if err != nil {
		return err
	}
	n.Agent = a
	err = a.Start()
	n.running = err == nil
	return err
}

func (n *Node) checkRestart(context.Context, *config.Loaded, *agent.Handoff) error {
	if !n.NewRelease.Load() {
		return errors.New("no new release is installed")
	}
	n.validations.Add(1)
	return nil
}

func (n *Node) load() (*config.Loaded, error) {
	if n.NewRelease.Load() {
		return nil, errors.New("only the new release can load the configuration")
	}
	return config.Load(config.Options{Dev: n.dev, Fragments: slices.Concat([]string{n.baseConfig(), n.cluster.extra}, n.hcl, []string{n.Settings})})
}

func (n *Node) baseConfig() string {
	text := fmt.Sprintf(`node_name = %q server = %t bind_addr = %q client_addr = %[3]q data_dir = %q log_level = "debug"
		ports { http = -1 dns = -1 grpc = -1 grpc_tls = -1 } retry_interval = "1s"
		performance { raft_multiplier = 1 leave_drain_time = "1s" }
		raft_logstore { wal { segment_size_mb = 1 } }`, n.Name, n.Server, n.Addr, filepath.Join(n.cluster.dir, n.Name))
	for _, other := range n.cluster.wan {
		if n.Server {
			text += fmt.Sprintf("\nretry_join_wan = [%q] retry_interval_wan = \"1s\"", other)
		}
	}
	for _, address := range n.RetryJoin {
		text += fmt.Sprintf("\nretry_join = [%q]", address)
	}
	for _, other := range n.cluster.all {
		if other != n && n.RetryJoin == nil {
			text += fmt.Sprintf("\nretry_join = [%q]", other.Addr)
		}
	}
	return text
}

// RemoveRejoinList deletes the members that a stopped agent has persisted for a pool: "local" (LAN) or "remote" (WAN).
func (n *Node) RemoveRejoinList(pool string) {
	n.cluster.Helper()
	for _, suffix := range []string{".snapshot", ".members"} {
		if err := os.RemoveAll(filepath.Join(n.Cfg.DataDir(), "serf", pool+suffix)); err != nil {
			n.cluster.Fatal(err)
		}
	}
}

// Kill stops an agent like a power failure: its peers are not notified.
func (n *Node) Kill() {
	n.cluster.Helper()
	n.cluster.Net.PowerOff(n.Addr)
	n.stop()
}

// Crash stops an agent like kill -9: its connections are reset.
func (n *Node) Crash() {
	n.cluster.Helper()
	n.cluster.Net.Kill(n.Addr)
	n.stop()
}

// Shutdown stops an agent gracefully, without leaving the cluster.
func (n *Node) Shutdown() {
	n.cluster.Helper()
	n.stop()
}

// Quit makes an agent leave the cluster, then stops it.
func (n *Node) Quit() {
	n.cluster.Helper()
	if err := n.Leave(context.Background()); err != nil {
		n.cluster.Errorf("leave %s: %v", n.Name, err)
	}
	n.stop()
}

func (n *Node) stop() {
	n.running = false
	_ = n.Stop() // a graceful stop can fail without a network
}

// WaitStable waits until a leader has initialized the cluster and every running agent sees exactly the running agents as alive.
func (c *Cluster) WaitStable() {
	c.Helper()
	c.Eventually("every agent sees the others and the leader", func() bool {
		for _, n := range c.Running() {
			if !n.seesAlive(c.Running()) {
				return false
			}
		}
		leader := c.leader()
		return leader != nil && ready.Check(ready.InProcess(c, leader.Handler())) == nil
	})
}

// Running returns the running agents.
func (c *Cluster) Running() []*Node {
	var out []*Node
	for _, n := range c.all {
		if n.running {
			out = append(out, n)
		}
	}
	return out
}

// Node returns the agent with the given name.
func (c *Cluster) Node(name string) *Node {
	c.Helper()
	for _, n := range c.all {
		if n.Name == name {
			return n
		}
	}
	c.Fatalf("no agent named %s", name)
	return nil
}

// Leader waits until a running server is the leader and returns it.
func (c *Cluster) Leader() *Node {
	c.Helper()
	var leader *Node
	c.Eventually("there is a leader", func() bool { leader = c.leader(); return leader != nil })
	return leader
}

func (c *Cluster) leader() *Node {
	for _, n := range c.Running() {
		if n.Server && n.IsLeader() {
			return n
		}
	}
	return nil
}

// Follower returns a running server that is not the leader.
func (c *Cluster) Follower() *Node {
	c.Helper()
	leader := c.Leader()
	for _, n := range c.Running() {
		if n.Server && n != leader {
			return n
		}
	}
	c.Fatal("no follower is running")
	return nil
}

// Cut isolates an agent from all others until Heal.
func (c *Cluster) Cut(n *Node) { c.Net.Isolate(n.Addr) }

// cutFromServers cuts a server's links to the other servers only.
func (c *Cluster) cutFromServers(n *Node) {
	for _, other := range c.servers() {
		if other != n {
			c.Net.Cut(n.Addr, other.Addr)
		}
	}
}

// Heal undoes all cuts.
func (c *Cluster) Heal() { c.Net.HealAll() }

// Sleep advances fake time.
func (c *Cluster) Sleep(d time.Duration) { time.Sleep(d) }

// waitTimeout limits Eventually, in fake time.
const waitTimeout = 2 * time.Minute

// Eventually polls cond until it is true, and fails the test after waitTimeout.
func (c *Cluster) Eventually(description string, cond func() bool) {
	c.Helper()
	for deadline := time.Now().Add(waitTimeout); !cond(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.Fatalf("timed out waiting until %s\n%s", description, c.logs())
		}
	}
}

// probeDrainTime lets memberlist's probe goroutines exit. A probe takes up to 8 s on an agent with a poor health score, and
// memberlist may start further probes after shutdown.
const probeDrainTime = 5 * time.Minute

func (c *Cluster) stop() {
	defer time.Sleep(probeDrainTime)
	c.stopAgents()
}

func (c *Cluster) stopAgents() {
	for _, n := range c.Running() {
		if err := n.Stop(); err != nil {
			c.Errorf("stop %s: %v", n.Name, err)
		}
	}
	if c.Failed() {
		c.Log(c.logs())
	}
}

func (c *Cluster) logs() string {
	var out bytes.Buffer
	for _, n := range c.all {
		fmt.Fprintf(&out, "--- %s\n%s\n", n.Name, n.log)
	}
	if c.LogDir != "" {
		path := filepath.Join(c.LogDir, fmt.Sprintf("dc%d.log", c.site))
		if os.MkdirAll(c.LogDir, 0o700) == nil && os.WriteFile(path, out.Bytes(), 0o600) == nil {
			return "agent logs: " + path
		}
	}
	return out.String()
}

// A logTail retains the last logTailSize bytes of a log.
type logTail struct {
	mu   sync.Mutex // guards text
	text []byte
}

const logTailSize = 64 << 10

// Write implements io.Writer.
func (j *logTail) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.text = append(j.text, p...)
	if over := len(j.text) - logTailSize; over > 0 {
		j.text = j.text[over:]
	}
	return len(p), nil
}

// String returns the retained text.
func (j *logTail) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return string(j.text)
}
