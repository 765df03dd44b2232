package simulation

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"
)

// faults are injected one or two at a time. Each gets a random node, often a leader, and acts on it or on its datacenter.
// A fault lasts until heal, which undoes everything that a fault can do to the network, disks and processes.
var faults = []fault{
	{name: "kill -9", scope: silentAgent, inject: func(_ *simulation, n *node) { n.stop(n.Crash) }},
	{name: "cut the power of", scope: silentAgent, inject: func(_ *simulation, n *node) { n.stop(n.Kill) }},
	{name: "stop gracefully", scope: silentAgent, inject: func(_ *simulation, n *node) { n.stop(n.Shutdown) }},
	{name: "isolate", scope: silentAgent, inject: func(s *simulation, n *node) { s.Net.Isolate(n.Addr) }},
	{name: "pause", scope: silentAgent, inject: func(s *simulation, n *node) { s.Net.Pause(n.Addr) }},
	{name: "pause repeatedly", scope: oneAgent, server: true, inject: (*simulation).pauseRepeatedly},
	{name: "cut the servers off from", scope: oneAgent, inject: (*simulation).cutFromServers},
	{name: "reset the connections of", scope: oneAgent, inject: (*simulation).resetConnections},
	{name: "delay and drop packets of", scope: oneAgent, inject: (*simulation).degradeLink},
	{name: "hang the disk of", scope: oneAgent, server: true, inject: func(_ *simulation, n *node) { n.Disk.SetHung(true) }},
	{name: "fill the disk of", scope: oneAgent, server: true, inject: func(_ *simulation, n *node) { n.diskFailed = true; n.Disk.SetFull(true) }},
	{name: "slow the disk of", scope: oneAgent, server: true, partial: true, inject: (*simulation).slowDisk},
	{name: "slow the link of", scope: oneAgent, server: true, partial: true, inject: (*simulation).slowLink},
	{name: "cut one direction of", scope: oneAgent, server: true, partial: true, inject: (*simulation).cutOneDirection},
	{name: "block the server port of", scope: oneAgent, server: true, partial: true, inject: blockPort(serverPort)},
	{name: "block the gossip port of", scope: oneAgent, server: true, partial: true, inject: blockPort(gossipPort)},
	{name: "cut the servers off from all client agents beside", scope: allClients, inject: (*simulation).cutClientsFromServers},
	{name: "drop packets of all client agents beside", scope: allClients, inject: (*simulation).reorderResponses},
	{name: "kill all servers and restart only", scope: quorum, server: true, inject: (*simulation).restartWithoutQuorum},
	{name: "cut the power of all servers in the datacenter of", scope: quorum, inject: (*simulation).powerOffServers},
	{name: "cut random links one way in the datacenter of", scope: quorum, inject: (*simulation).cutOneWay},
	{name: "cut the WAN of", needs: federation, inject: func(s *simulation, _ *node) { s.Partition(1, 2) }},
	{name: "transfer leadership in the datacenter of", inject: (*simulation).transferLeadership},
	{name: "reload", inject: func(_ *simulation, n *node) { n.request("PUT", "/v1/agent/reload", "") }},
	{name: "rotate the registration token of", alone: true, inject: (*simulation).rotateToken},
	{name: "save and restore a snapshot through", alone: true, inject: (*simulation).restoreSnapshot},
	{name: "leave and rejoin with", alone: true, inject: (*simulation).leave},
	{name: "replace", server: true, alone: true, inject: (*simulation).replaceServer},
	{name: "change the address of", alone: true, inject: (*simulation).changeAddress},
	{name: "delay the network at the boot of", server: true, alone: true, inject: (*simulation).startBeforeNetwork},
	{name: "replace the hosts of all servers beside", server: true, alone: true, inject: (*simulation).replaceServerHosts},
	{name: "restart all servers at once beside", server: true, alone: true, inject: (*simulation).restartAllServers},
}

type fault struct {
	name    string
	scope   scope
	server  bool   // needs a server
	alone   bool   // an operator's action, which needs a healthy cluster
	partial bool   // leaves a server working a little, which shows only in a long round
	needs   string // a feature
	inject  func(s *simulation, n *node)
}

// A scope says for whom a fault suspends the guarantees. The zero value is nobody.
type scope int

const (
	oneAgent    scope = iota + 1
	silentAgent       // as oneAgent, and gossip must declare it failed
	allClients
	quorum
)

// groupSize consecutive seeds, starting at a multiple of it, share out all faults between them.
const groupSize = 6

func shareOfFaults(seed uint64) (share []fault) {
	for i, row := range rand.New(rand.NewPCG(seed/groupSize, 0)).Perm(len(faults)) {
		if uint64(i%groupSize) == seed%groupSize {
			share = append(share, faults[row])
		}
	}
	return share
}

// injectFaults runs a short round for each fault in the seed's share. Among them is a round that lasts longer than the bounds: that of
// the first partial fault, or else an additional one with any fault under which the guarantees hold.
func (s *simulation) injectFaults() {
	long := s.firstPartialFault()
	if long < 0 {
		long = s.rng.IntN(len(s.faults))
	}
	for i, f := range s.faults {
		if i == long && f.partial {
			s.runLongRound(f)
			continue
		}
		if i == long {
			s.runLongRound(s.pickFault(func(f fault) bool { return f.scope != 0 && f.scope != quorum && !f.partial }))
		}
		if f.alone || s.rng.IntN(2) == 0 {
			s.recover()
		}
		s.runRound(f, between(s.rng, 0, 14*time.Second))
	}
	s.recover()
}

// firstPartialFault returns an index of p.faults, or -1.
func (p *plan) firstPartialFault() int {
	return slices.IndexFunc(p.faults, func(f fault) bool { return f.partial })
}

// runLongRound revokes a token and fails an application early in the round, so that their bounds can pass while the fault lasts.
func (s *simulation) runLongRound(f fault) {
	s.recover()
	c := s.newClient()
	s.clients.Go(func() { c.revokeInOneMode("cached") })
	other := &client{s, rand.New(rand.NewPCG(s.seed, 2))}
	s.clients.Go(func() { other.revokeInOneMode("stale") })
	victim, round := pick(s.rng, s.applications), s.heals.Load()
	s.clients.Go(func() {
		c.sleep(5 * time.Second)
		victim.incidentDue.Store(true)
		for c.sleep(5*time.Second) && s.heals.Load() == round {
			for _, n := range s.localAgents() {
				s.clients.Go(func() { s.lookUpName(n, victim.registry, string(victim.registry)+".service.consul.") })
			}
		}
	})
	shortest := 45 * time.Second
	if f.partial {
		shortest = backlogTime
	}
	s.runRound(f, between(s.rng, shortest, 100*time.Second))
	s.recover()
}

func (s *simulation) pickFault(match func(fault) bool) fault {
	return pick(s.rng, slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return !s.allows(f) || !match(f) }))
}

// runRound injects a fault, often with a second one, and heals them. In a long round, the second keeps the quorum.
func (s *simulation) runRound(first fault, length time.Duration) {
	n := s.pickNode(first)
	s.inject(first, n)
	if !first.alone {
		if s.rng.IntN(2) == 0 && (!first.partial || s.rng.IntN(2) == 0) { // a second fault often hides a partial one
			isLong := length > propagationBound
			second := s.pickFault(func(f fault) bool { return !f.alone && (!isLong || f.scope != quorum) })
			other := s.pickNode(second)
			if n.Server && other.Server && (isLong || s.rng.IntN(2) == 0) {
				other = n
			}
			s.inject(second, other)
		}
		time.Sleep(length)
	}
	s.heal()
	time.Sleep(between(s.rng, 0, 4*time.Second))
}

// pickNode prefers the primary datacenter, in which the bounds are checked, and leaders, except for a partial fault.
func (s *simulation) pickNode(f fault) *node {
	dc := pick(s.rng, append([]string{primary}, s.datacenters()...))
	n := pick(s.rng, s.nodesWhere(func(n *node) bool { return n.dc == dc && (n.Server || !f.server) }))
	if leader := s.leader(dc); leader != nil && n.Server && !f.partial && s.rng.IntN(3) == 0 {
		return leader
	}
	return n
}

// leader returns nil if the datacenter has none.
func (s *simulation) leader(dc string) *node {
	for _, n := range s.servers(dc) {
		if n.process.Load().isLeader() {
			return n
		}
	}
	return nil
}

func (s *simulation) inject(f fault, n *node) {
	time.Sleep(between(s.rng, 0, 2*time.Second))
	role := ""
	if n == s.leader(n.dc) {
		role = ", the leader"
	}
	s.history.note("%s %s%s", f.name, n.Name, role)
	s.faulty.Store(true)
	switch f.scope {
	case oneAgent, silentAgent:
		s.beginOutage(n)
	case quorum:
		s.outages.begin(n.dc)
	}
	f.inject(s, n)
	if f.scope == silentAgent {
		n.silence.CompareAndSwap(nil,
			&expectation{guarantee: deadAgentLeaves, subject: "the instances of " + n.Name, since: time.Now(), bound: gossipBound + propagationBound})
	}
}

// beginOutage suspends the guarantees for an agent, and for its datacenter if it is the second server.
func (s *simulation) beginOutage(n *node) {
	for _, other := range s.servers(n.dc) {
		if n.Server && other != n && s.outages.affected(other.Name, time.Now()) {
			s.outages.begin(n.dc)
		}
	}
	s.outages.begin(n.Name)
}

// recover waits until the cluster is healthy, which ends all outages.
func (s *simulation) recover() {
	s.await("the cluster is healthy", s.healthy)
	if s.outages.anyOpen() {
		s.history.remark("the cluster is healthy")
		s.outages.endAll()
	}
}

func (s *simulation) heal() {
	s.history.note("heal")
	s.faulty.Store(false)
	s.heals.Add(1)
	s.Net.HealAll()
	for _, n := range s.nodes {
		n.silence.Store(nil)
		s.Net.Resume(n.Addr)
		s.Net.Delay(n.Addr, 0)
		s.Net.Loss(n.Addr, 0)
		s.Net.Throttle(n.Addr, 0)
		n.Disk.SetDelay(0)
		n.Disk.SetHung(false)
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
			s.beginOutage(n)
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

func (s *simulation) cutClientsFromServers(n *node) {
	for _, client := range s.nodesWhere(func(other *node) bool { return other.dc == n.dc && !other.Server }) {
		s.beginOutage(client)
		s.cutFromServers(client)
	}
}

// pauseRepeatedly stops a server for a moment every few seconds, like a busy hypervisor.
func (s *simulation) pauseRepeatedly(n *node) {
	s.outages.begin(checkRunners.Name)
	round, addr := s.heals.Load(), n.Addr
	length, interval := between(s.rng, 200*time.Millisecond, 2*time.Second), between(s.rng, 4*time.Second, 20*time.Second)
	s.clients.Go(func() {
		for s.heals.Load() == round && s.workload.Err() == nil && n.silence.Load() == nil {
			s.Net.Pause(addr)
			time.Sleep(length)
			if n.silence.Load() == nil {
				s.Net.Resume(addr)
			}
			time.Sleep(interval)
		}
	})
}

func (s *simulation) degradeLink(n *node) {
	if n.Server {
		s.outages.begin(checkRunners.Name)
	}
	s.Net.Delay(n.Addr, 80*time.Millisecond)
	s.Net.Loss(n.Addr, 0.1)
}

// transferLeadership delays the old leader's traffic, so that it learns late of its successor. Clients write and read meanwhile.
func (s *simulation) transferLeadership(n *node) {
	leader := s.leader(n.dc)
	if leader == nil {
		return
	}
	s.Net.Delay(leader.Addr, 50*time.Millisecond)
	var clients sync.WaitGroup
	for i := range 12 {
		c := s.newClient()
		clients.Go(func() {
			time.Sleep(time.Duration(i) * 25 * time.Millisecond)
			c.writeAndReadEverywhere(pick(c.rng, c.servers(n.dc)).process.Load(), n.dc)
		})
	}
	leader.request("POST", "/v1/operator/raft/transfer-leader", "")
	clients.Wait()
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
	time.Sleep(between(s.rng, 0, 20*time.Second))
	s.outages.begin(n.dc)
	s.restores.Add(1)
	defer s.restores.Add(1)
	s.change(p, event{action: restore, dc: n.dc}, "PUT /v1/snapshot", snapshot.body)
}

func (s *simulation) leave(n *node) {
	if n.Name == n.dc+"-c1" { // lookUpHTTP expects this agent's service
		n = s.nodes[slices.IndexFunc(s.nodes, func(n *node) bool { return n.Name == "dc1-c2" })]
		s.history.note("  %s leaves instead", n.Name)
	}
	s.beginOutage(n)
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
	if s.has(enrolled.name) {
		s.prepareReplacement(n)
	}
}
