package simulation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// healthSteps change the cluster and the model. A step does nothing if it does not apply to the instance that was drawn, or to its host.
var healthSteps = []struct {
	weight int
	run    func(r *healthRun, i *modelInstance)
}{
	{4, (*healthRun).register},
	{3, (*healthRun).registerAgain},
	{1, (*healthRun).deregister},
	{1, (*healthRun).reload},
	{5, (*healthRun).toggleApplication},
	{2, (*healthRun).toggleProxy},
	{2, (*healthRun).toggleMaintenance},
	{1, (*healthRun).drainNode},
	{1, (*healthRun).toggleNodeCheck},
	{1, (*healthRun).failDisk},
	{2, (*healthRun).deleteServiceToken},
	{1, (*healthRun).deleteNodeCheckToken},
	{1, (*healthRun).restartAgent},
	{2, (*healthRun).forceLeaveAndReturn},
	{1, (*healthRun).changeLeader},
}

// register registers an instance with a new definition.
func (r *healthRun) register(i *modelInstance) {
	d := i.randomDefinition(r.rng)
	r.note("register %s with %s", i.id, d)
	if d != i.modelDefinition && i.registered.verdict(i.host.reported()) != mustBeAbsent {
		i.redefined = time.Now().Add(i.host.checkLag())
	}
	r.endHeartbeats(i)
	i.modelDefinition = d
	r.sendRegistration(i)
}

// registerAgain repeats a registration, which must not disturb any instance.
func (r *healthRun) registerAgain(i *modelInstance) {
	if i.registered.holds {
		r.note("register %s again", i.id)
		r.sendRegistration(i)
	}
}

func (r *healthRun) sendRegistration(i *modelInstance) {
	h := i.host
	// While the node has checks that the servers run, a request need not repeat its metadata.
	markNode := r.rng.IntN(2) == 0 || !slices.ContainsFunc(h.instances, func(other *modelInstance) bool { return other.registered.holds })
	if i.token.refused {
		i.redefined = time.Now().Add(h.checkLag())
	}
	if i.token.deleted {
		i.token = r.newToken(serviceTokenBody)
	}
	i.registered.set(true, h.checkLag())
	h.noteDisplacements(i)
	switch {
	case h.agent == nil:
		r.put(r.observer(), "/v1/catalog/register", i.catalogRegistration(markNode).String())
	case i.inFile:
		r.loadFile(h)
	default:
		r.put(h.agent, "/v1/agent/service/register?replace-existing-checks", i.agentDefinition().String())
	}
	r.updateHeartbeats(i)
}

// noteDisplacements excuses the instances whose check may get another ID because of i, which the servers refuse to a deleted token.
func (h *modelHost) noteDisplacements(i *modelInstance) {
	for _, other := range h.instances {
		if other != i && other.token.deleted && strings.EqualFold(other.checkID, i.checkID) {
			other.token.refused = true
		}
	}
}

func (r *healthRun) deregister(i *modelInstance) {
	if !i.registered.holds {
		return
	}
	r.note("deregister %s", i.id)
	i.registered.set(false, propagationBound)
	i.inService.set(true, propagationBound)
	r.updateHeartbeats(i)
	switch h := i.host; {
	case h.agent == nil:
		r.put(r.observer(), "/v1/catalog/deregister", jsonObject{"Node": h.name, "ServiceID": i.id}.String())
	case i.inFile:
		r.loadFile(h)
	default:
		r.put(h.agent, "/v1/agent/service/deregister/"+i.id, "")
	}
}

func (r *healthRun) reload(i *modelInstance) {
	if i.host.agent != nil {
		r.note("reload %s", i.host.name)
		r.loadFile(i.host)
	}
}

func (r *healthRun) loadFile(h *modelHost) {
	h.agent.Settings = h.configFile()
	r.put(h.agent, "/v1/agent/reload", "")
}

// toggle stops or starts a target. It spares one in three that are up, so that most instances are listed.
func (r *healthRun) toggle(name string, t *modelTarget, bound time.Duration) {
	if t.up.holds && r.rng.IntN(3) == 0 {
		return
	}
	r.note("%s is up: %t", name, !t.up.holds)
	r.setTarget(t, !t.up.holds, bound)
}

func (r *healthRun) setTarget(t *modelTarget, up bool, bound time.Duration) {
	t.up.set(up, bound)
	if t.listener != nil {
		t.listener.Close()
		t.listener = nil
	}
	if up {
		t.listener = r.listen(t.address)
	}
}

func (r *healthRun) toggleApplication(i *modelInstance) {
	r.toggle(i.id, &i.application, i.host.checkLag())
	r.updateHeartbeats(i)
}

func (r *healthRun) toggleProxy(i *modelInstance) {
	const defaultInterval = 10 * time.Second
	if i.sidecar != noSidecar {
		r.toggle("the proxy of "+i.id, &i.proxy, defaultInterval+propagationBound)
	}
}

// updateHeartbeats makes an instance send heartbeats exactly while it is registered with a TTL check, and up.
func (r *healthRun) updateHeartbeats(i *modelInstance) {
	if !i.ttl || !i.registered.holds || !i.application.up.holds {
		r.endHeartbeats(i)
		return
	}
	if i.stopHeartbeats != nil {
		return
	}
	ctx, cancel := context.WithCancel(r.workload)
	i.stopHeartbeats = cancel
	path := withToken("/v1/agent/check/pass/"+i.checkID, managementToken)
	r.clients.Go(func() {
		for ctx.Err() == nil {
			i.host.agent.request("PUT", path, "") // a failure shows in discovery
			time.Sleep(modelInterval)
		}
	})
}

func (r *healthRun) endHeartbeats(i *modelInstance) {
	if i.stopHeartbeats != nil {
		i.stopHeartbeats()
		i.stopHeartbeats = nil
		i.host.heartbeatsEnded[strings.ToLower(i.checkID)] = time.Now()
	}
}

func (r *healthRun) toggleMaintenance(i *modelInstance) {
	enable := i.inService.holds
	if !i.registered.holds || (enable && r.rng.IntN(2) == 0) {
		return
	}
	r.note("%s is in maintenance: %t", i.id, enable)
	i.inService.set(!enable, propagationBound)
	if h := i.host; h.agent == nil {
		r.put(r.observer(), fmt.Sprintf("/v1/catalog/maintenance/%s?service=%s&enable=%t", h.name, i.id, enable), "")
	} else {
		r.put(h.agent, fmt.Sprintf("/v1/agent/service/maintenance/%s?enable=%t", i.id, enable), "")
	}
}

func (r *healthRun) drainNode(i *modelInstance) {
	h := i.host
	if h.agent == nil {
		return
	}
	for _, enable := range []bool{true, false} {
		r.note("%s is in maintenance: %t", h.name, enable)
		h.inService.set(!enable, propagationBound)
		r.put(h.agent, fmt.Sprint("/v1/agent/maintenance?enable=", enable), "")
		r.watch(r.randomPause())
	}
}

// toggleNodeCheck registers the node check with a token of its own, or deregisters it.
func (r *healthRun) toggleNodeCheck(i *modelInstance) {
	h := i.host
	switch {
	case h.agent == nil:
	case h.diskToken == nil:
		r.addNodeCheck(h)
	default:
		r.note("deregister the node check of %s", h.name)
		h.diskToken = nil
		h.diskOK.set(true, propagationBound)
		r.put(h.agent, "/v1/agent/check/deregister/disk", "")
	}
}

func (r *healthRun) addNodeCheck(h *modelHost) {
	r.note("register the node check of %s", h.name)
	h.diskToken = r.newToken(nodeTokenBody(h.name))
	h.diskOK = condition{h.disk.up.holds, time.Now().Add(agentCheckLag)} // a new check is critical at first
	check := tcpCheckOf(&h.disk)
	check["name"] = "disk"
	r.mustRequest(h.agent, "PUT", withToken("/v1/agent/check/register", h.diskToken.SecretID), check.String())
}

// failDisk fails the node check for a while. It affects all instances of the host, so it does not stay that way.
func (r *healthRun) failDisk(i *modelInstance) {
	h := i.host
	if h.diskToken == nil {
		return
	}
	for _, up := range []bool{false, true} {
		r.note("the disk of %s is up: %t", h.name, up)
		r.setTarget(&h.disk, up, agentCheckLag)
		h.diskOK.set(up, agentCheckLag)
		r.watch(r.randomPause())
	}
}

func (r *healthRun) deleteServiceToken(i *modelInstance) {
	if i.host.agent != nil && i.registered.holds {
		r.deleteToken(i.id, i.token)
		r.toggleApplication(i)
	}
}

func (r *healthRun) deleteNodeCheckToken(i *modelInstance) {
	if h := i.host; h.diskToken != nil {
		r.deleteToken("the node check of "+h.name, h.diskToken)
		r.failDisk(i)
	}
}

// deleteToken first lets the registrations reach the catalog, because the servers would refuse them afterwards.
func (r *healthRun) deleteToken(owner string, t *modelToken) {
	if t.deleted {
		return
	}
	r.watch(propagationBound)
	r.note("delete the token of %s", owner)
	t.deleted = true
	r.mustRequest(r.observer(), "DELETE", "/v1/acl/token/"+t.AccessorID, "")
}

// restartAgent stops a client agent in one of four ways. It is down for a moment, or until gossip has noticed.
func (r *healthRun) restartAgent(i *modelInstance) {
	h := i.host
	if h.agent == nil {
		return
	}
	ways := map[string]func(){"crash": h.agent.Crash, "power failure": h.agent.Kill, "shutdown": h.agent.Shutdown, "leave": h.agent.Quit}
	way := pick(r.rng, []string{"crash", "power failure", "shutdown", "leave"})
	r.note("stop %s by a %s", h.name, way)
	h.noteFailure()
	if way == "leave" {
		h.noteRemoval()
	}
	h.agent.stop(ways[way])
	r.watch(pick(r.rng, []time.Duration{0, time.Second, 10 * time.Second, deadAgentLag + 5*time.Second}))
	r.startAgent(h)
}

// forceLeaveAndReturn restarts a host at about the time at which the leader removes its node.
func (r *healthRun) forceLeaveAndReturn(i *modelInstance) {
	h := i.host
	if h.agent == nil {
		return
	}
	r.note("crash %s, and force it to leave", h.name)
	h.noteFailure()
	h.noteRemoval()
	h.agent.stop(h.agent.Crash)
	path := "/v1/agent/force-leave/" + h.name + pick(r.rng, []string{"", "", "?prune"})
	forceLeave := func() { r.put(r.observer(), path, "") }
	awaitFailure := func() {
		r.DC(1).Eventually("the leader notices the failure", func() bool { return !r.leaderSeesAlive(h) })
	}
	switch r.rng.IntN(3) {
	case 0: // it takes effect when gossip notices the failure
		forceLeave()
		awaitFailure()
	case 1:
		awaitFailure()
		forceLeave()
	default:
		awaitFailure()
		r.startWithLostPackets(h, forceLeave)
	}
	time.Sleep(between(r.rng, 0, 2*time.Second))
	r.startAgent(h)
}

// startWithLostPackets widens the time in which an agent has synced, but gossip does not list it as alive yet. It calls meanwhile then.
func (r *healthRun) startWithLostPackets(h *modelHost, meanwhile func()) {
	r.note("start %s, and drop its UDP packets for a moment", h.name)
	time.Sleep(2 * time.Second) // for the leader to confirm the failure
	for _, n := range r.nodes {
		r.Net.BlockUDP(h.agent.Addr, n.Addr)
	}
	defer r.Net.HealAll()
	h.agent.start()
	time.Sleep(500 * time.Millisecond)
	meanwhile()
	time.Sleep(500 * time.Millisecond)
}

func (r *healthRun) leaderSeesAlive(h *modelHost) bool {
	const alive, leaving = 1, 2
	var members []struct {
		Name   string
		Status int
	}
	leader := r.DC(1).Leader().Request("GET", "/v1/agent/members", "")
	if !(response{status: leader.Status, body: leader.Body}).decode(&members) {
		return true
	}
	for _, m := range members {
		if m.Name == h.name {
			return m.Status == alive || m.Status == leaving
		}
	}
	return false
}

func (h *modelHost) noteFailure() {
	h.failed = h.reported()
	h.running.set(false, deadAgentLag)
}

// noteRemoval excuses the registrations that a deleted token cannot put back into the catalog.
func (h *modelHost) noteRemoval() {
	for _, i := range h.instances {
		i.token.refused = i.token.deleted
	}
	if t := h.diskToken; t != nil {
		t.refused = t.deleted
	}
}

func (r *healthRun) startAgent(h *modelHost) {
	r.note("start %s", h.name)
	h.agent.start()
	h.running.set(true, propagationBound)
	r.watch(r.randomPause())
}

// changeLeader transfers the leadership, or crashes the leader. The bounds leave room for only one election.
func (r *healthRun) changeLeader(*modelInstance) {
	if time.Since(r.elected) < 2*serverCheckLag {
		return
	}
	r.elected = time.Now()
	for _, i := range r.instances {
		if i.host.agent == nil {
			i.application.up.restartBound(serverCheckLag + propagationBound)
			i.registered.restartBound(serverCheckLag + propagationBound)
		}
	}
	current := r.DC(1).Leader()
	leader := r.nodesWhere(func(n *node) bool { return n.Node == current })[0]
	if r.rng.IntN(2) == 0 {
		r.note("transfer the leadership of %s", leader.Name)
		r.mustRequest(leader, "POST", "/v1/operator/raft/transfer-leader", "")
		return
	}
	r.note("crash the leader %s", leader.Name)
	leader.stop(leader.Crash)
	r.watch(between(r.rng, 0, 15*time.Second))
	leader.start()
}
