package simulation

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"
)

// faults are injected one or two at a time. Each gets a random node, often a leader, and acts on it or on its datacenter.
// A fault lasts until heal, which undoes everything that a fault can do to the network, disks and processes.
var faults = []fault{
	{name: "kill -9", inject: func(_ *simulation, n *node) { n.stop(n.Crash) }},
	{name: "cut the power of", inject: func(_ *simulation, n *node) { n.stop(n.Kill) }},
	{name: "stop gracefully", inject: func(_ *simulation, n *node) { n.stop(n.Shutdown) }},
	{name: "kill all servers and restart only", server: true, inject: (*simulation).restartWithoutQuorum},
	{name: "cut the power of all servers in the datacenter of", inject: (*simulation).powerOffServers},
	{name: "isolate", inject: func(s *simulation, n *node) { s.Net.Isolate(n.Addr) }},
	{name: "cut the other servers off from", server: true, inject: (*simulation).cutFromServers},
	{name: "cut random links one way in the datacenter of", inject: (*simulation).cutOneWay},
	{name: "cut the WAN of", inject: func(s *simulation, _ *node) { s.Partition(1, 2) }},
	{name: "reset the connections of", inject: (*simulation).resetConnections},
	{name: "pause", inject: func(s *simulation, n *node) { s.Net.Pause(n.Addr) }},
	{name: "delay and drop packets of", inject: func(s *simulation, n *node) { s.Net.Delay(n.Addr, 80*time.Millisecond); s.Net.Loss(n.Addr, 0.1) }},
	{name: "slow the disk of", server: true, inject: func(s *simulation, n *node) { n.Disk.SetDelay(between(s.rng, 0, 7*time.Second)) }},
	{name: "fill the disk of", server: true, inject: func(_ *simulation, n *node) { n.diskFailed = true; n.Disk.SetFull(true) }},
	{name: "transfer leadership in the datacenter of", inject: func(_ *simulation, n *node) { n.request("POST", "/v1/operator/raft/transfer-leader", "") }},
	{name: "reload", inject: func(_ *simulation, n *node) { n.request("PUT", "/v1/agent/reload", "") }},
	{name: "rotate the registration token of", alone: true, inject: (*simulation).rotateToken},
	{name: "save and restore a snapshot through", alone: true, inject: (*simulation).restoreSnapshot},
	{name: "leave and rejoin with", alone: true, inject: (*simulation).leave},
	{name: "replace", server: true, alone: true, inject: (*simulation).replaceServer},
}

type fault struct {
	name   string
	server bool // needs a server
	alone  bool // an operator's action, which needs a healthy cluster
	inject func(s *simulation, n *node)
}

// groupSize consecutive seeds, starting at a multiple of it, share out all faults between them.
const groupSize = 4

// injectFaults runs one round for each fault in the seed's share.
func (s *simulation) injectFaults(seed uint64) {
	for i, row := range rand.New(rand.NewPCG(seed/groupSize, 0)).Perm(len(faults)) {
		if uint64(i%groupSize) != seed%groupSize {
			continue
		}
		first, second := faults[row], pick(s.rng, faults)
		if first.alone {
			s.await("the cluster is healthy", s.healthy)
		}
		s.inject(first)
		if !first.alone {
			if !second.alone && s.rng.IntN(2) == 0 {
				s.inject(second)
			}
			time.Sleep(between(s.rng, 0, 14*time.Second))
		}
		s.heal()
		time.Sleep(between(s.rng, 0, 5*time.Second))
	}
}

func (s *simulation) inject(f fault) {
	time.Sleep(between(s.rng, 0, 3*time.Second))
	n := pick(s.rng, s.nodesWhere(func(n *node) bool { return n.Server || !f.server }))
	if s.rng.IntN(2) == 0 && n.Server {
		for _, server := range s.servers(n.dc) {
			if server.running() && server.IsLeader() {
				n = server
			}
		}
	}
	s.history.note("%s %s", f.name, n.Name)
	f.inject(s, n)
}

func (s *simulation) heal() {
	s.history.note("heal")
	s.Net.HealAll()
	for _, n := range s.nodes {
		s.Net.Resume(n.Addr)
		s.Net.Delay(n.Addr, 0)
		s.Net.Loss(n.Addr, 0)
		n.Disk.SetDelay(0)
		n.Disk.SetFull(false)
	}
	s.restartExited()
}

// restartExited starts the agents that are down, as a supervisor does. Only a failed disk justifies a fatal error.
func (s *simulation) restartExited() {
	for _, n := range s.nodes {
		select {
		case err := <-n.Agent.Failed():
			if !n.diskFailed && n.running() {
				s.Errorf("%s exited: %v", n.Name, err)
			}
			s.history.note("%s exited: %v", n.Name, err)
			n.stop(n.Crash)
		default:
		}
		n.start()
	}
}

// stopServers stops the servers of a datacenter at the same instant.
func (s *simulation) stopServers(dc string, unplug func(addr string)) {
	for _, n := range s.servers(dc) {
		unplug(n.Addr)
	}
	for _, n := range s.servers(dc) {
		n.stop(n.Shutdown)
	}
}

func (s *simulation) powerOffServers(n *node) { s.stopServers(n.dc, s.Net.PowerOff) }

func (s *simulation) restartWithoutQuorum(n *node) {
	s.stopServers(n.dc, s.Net.Kill)
	n.start()
}

func (s *simulation) cutFromServers(n *node) {
	for _, other := range s.servers(n.dc) {
		s.Net.Cut(n.Addr, other.Addr)
	}
}

func (s *simulation) cutOneWay(n *node) {
	local := s.nodesWhere(func(other *node) bool { return other.dc == n.dc })
	for range 4 {
		from, to := pick(s.rng, local), pick(s.rng, local)
		s.history.note("  no traffic from %s to %s", from.Name, to.Name)
		s.Net.CutOneWay(from.Addr, to.Addr)
	}
}

func (s *simulation) resetConnections(n *node) {
	for range 20 {
		s.Net.Reset(n.Addr)
		time.Sleep(between(s.rng, 0, 200*time.Millisecond))
	}
}

// rotateToken gives the agent a new token, by a reload or through the API, and revokes the old one.
func (s *simulation) rotateToken(n *node) {
	old, reload := n.tokenAccessor, s.rng.IntN(3) == 0
	secret, ok := s.configureNewToken(n)
	if !ok {
		return
	}
	if reload {
		s.mustRequest(n, "PUT", "/v1/agent/reload", "")
	} else {
		s.mustRequest(n, "PUT", "/v1/agent/token/config_file_service_registration", fmt.Sprintf(`{"Token": %q}`, secret))
	}
	n.request("DELETE", "/v1/acl/token/"+old+"?dc="+primary, "")
}

// restoreSnapshot runs at most once in a seed, because the model holds one snapshot.
func (s *simulation) restoreSnapshot(n *node) {
	p := n.process.Load()
	saved := s.history.begin(p, event{action: save, dc: n.dc})
	snapshot := p.request("GET", "/v1/snapshot", "")
	if !snapshot.ok() {
		return
	}
	s.history.end(saved, succeeded)
	time.Sleep(between(s.rng, 0, 5*time.Second))
	s.restored.Store(true)
	s.change(p, event{action: restore, dc: n.dc}, "PUT /v1/snapshot", snapshot.body)
}

func (s *simulation) leave(n *node) {
	if n.Name == n.dc+"-c1" { // lookUpHTTP expects this agent's service
		n = s.nodes[slices.IndexFunc(s.nodes, func(n *node) bool { return n.Name == "dc1-c2" })]
		s.history.note("  %s leaves instead", n.Name)
	}
	n.stop(n.Quit)
	time.Sleep(between(s.rng, 0, 5*time.Second))
}

// replaceServer makes a server leave and deletes its data, so that it returns with a new node ID.
func (s *simulation) replaceServer(n *node) {
	s.leave(n)
	wipe := s.history.begin(n.process.Load(), event{action: write, dc: n.Name, key: "api"})
	if err := os.RemoveAll(n.Cfg.DataDir()); err != nil {
		s.Fatal(err)
	}
	s.history.end(wipe, succeeded)
}
