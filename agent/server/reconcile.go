package server

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/agent/federation"
	"lictor/agent/router"
	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/state"
	"lictor/internal/txn"
	"lictor/raftstore"
)

// reconciler keeps the catalog consistent with LAN gossip membership.
type reconciler struct {
	nodeName, datacenter string
	advertise            netip.Addr
	started              time.Time            // when the agent started
	catalogNode          func() *catalog.Node // this agent's node
	tags                 func() gossip.Tags
	lan                  *gossip.Pool
	log                  *slog.Logger
	metrics              *telemetry.Registry

	node        raftNode
	route       *router.Router
	federation  *federation.Federation
	removePeer  func(ctx context.Context, id string) error
	forceLeave  func(raftstore.Member)
	events      chan gossip.Event
	grace       rejoinGrace     // used only by run
	returned    map[string]bool // see awaitsReturn; used only by run
	disputed    map[string]bool // members that gossip reports as failed, without confirmation; used only by run
	removed     removals        // used only by run
	steppedDown time.Time       // the last attempt; used only by run
}

func (s *Server) newReconciler() *reconciler {
	return &reconciler{nodeName: s.Settings.Node.Name, datacenter: s.Settings.Node.Datacenter, advertise: s.Settings.Network.Endpoints.Advertise,
		started: s.Started, catalogNode: s.CatalogNode, tags: s.Tags, lan: s.LAN, log: s.Log, metrics: s.Metrics,
		node: s.Raft, route: s.Router, federation: s.Federation, events: make(chan gossip.Event, 1024),
		removePeer: s.Raft.Remove, forceLeave: s.forceLeaveServer}
}

// raftNode is the part of raftstore.Node that the reconciler uses.
type raftNode interface {
	state.Log
	Servers() ([]raftstore.Server, uint64, error)
	StepDown(ctx context.Context) error
}

// The check and service texts match Consul.
const (
	serfCheckID    = "serfHealth"
	serfCheckName  = "Serf Health Status"
	serfAlive      = "Agent alive and reachable"
	serfFailed     = "Agent not live or unreachable"
	consulService  = "consul"
	reconcileEvery = time.Minute
	// disputeInterval is how often a member that gossip wrongly reports as failed is pinged again.
	disputeInterval = time.Second
	// maxBatchDelay limits the wait after a pass, which seems to have taken very long if the server was paused during it.
	maxBatchDelay = 10 * time.Second
)

// run reconciles changed members immediately and all members every minute. Events only identify members, because they may
// predate this server's leadership.
func (rc *reconciler) run(ctx context.Context) {
	rc.removed = newRemovals()
	rc.schedulePasses(ctx, rc.reconcile)
}

// schedulePasses calls reconcile whenever a pass is due, until ctx is done.
func (rc *reconciler) schedulePasses(ctx context.Context, reconcile func(ctx context.Context, changed map[string]bool, all bool)) {
	tick := time.NewTicker(reconcileEvery)
	defer tick.Stop()
	reconcile(ctx, nil, true)
	for {
		var recheck <-chan time.Time
		if len(rc.disputed) > 0 || len(rc.removed.returned) > 0 {
			recheck = time.After(disputeInterval)
		}
		select {
		case <-recheck:
			reconcile(ctx, nil, false)
		case e := <-rc.events:
			start := time.Now()
			names, lost := rc.drainEvents(e)
			reconcile(ctx, names, lost)
			_ = retry.Sleep(ctx, min(time.Since(start), maxBatchDelay)) // batch events: a pass over thousands of members is slow
		case <-tick.C:
			rc.removed.expire()
			reconcile(ctx, nil, true)
		case <-ctx.Done():
			return
		}
	}
}

// drainEvents returns the members named by e and all queued events, and whether events were lost.
func (rc *reconciler) drainEvents(e gossip.Event) (names map[string]bool, lost bool) {
	names = map[string]bool{}
	for {
		lost = lost || e.Type == gossip.EventsLost
		names[e.Member.Name] = true
		select {
		case e = <-rc.events:
		default:
			return names, lost
		}
	}
}

// reconcile updates the catalog for the changed and the disputed members, or for all, and removes those that gossip has reaped.
func (rc *reconciler) reconcile(ctx context.Context, changed map[string]bool, all bool) {
	defer rc.metrics.Sample("leader.reconcile").Since(time.Now())
	if rc.lan.NumMembers() == 0 { // gossip has not started
		return
	}
	members := rc.membersToReconcile(changed, all)
	known := map[string]bool{}
	holders := map[string]string{} // current member names by node ID
	for _, m := range rc.lan.OnePerID(members) {
		if m.Meta.ID != "" && m.Status != gossip.StatusLeft {
			holders[m.Meta.ID] = m.Name
		}
	}
	var newlyFailed, awaited []gossip.Member
	for _, m := range members {
		known[m.Name] = true
		name, held := holders[m.Meta.ID]
		switch renamed := held && name != m.Name; {
		case renamed, rc.evictMember(ctx, m):
		case m.Status != gossip.StatusLeft && rc.awaitsReturn(m.Name):
			awaited = append(awaited, m)
		case m.Status == gossip.StatusFailed && rc.isPassing(m.Name):
			newlyFailed = append(newlyFailed, m)
		default:
			rc.reconcileMember(ctx, m)
		}
	}
	rc.confirmFailures(ctx, newlyFailed)
	rc.confirmReturns(awaited)
	rc.recallAgents()
	missing := rc.lan.Missing()
	isMember := func(name string) bool {
		if !known[name] {
			_, known[name] = rc.lan.Member(name)
		}
		return known[name]
	}
	tx := rc.node.DB().ReadUnwatched()
	if rc.grace.update(tx, func(name string) bool { return missing[name] || isMember(name) || rc.hasLeft(name) }) {
		rc.log.Info("waiting for restored nodes to rejoin", "nodes", len(rc.grace.waiting), "grace_period", rejoinGracePeriod)
	}
	for n := range nodesToReconcile(tx, changed, all) {
		switch check := catalog.FindCheck(tx, n.Node, serfCheckID); {
		case check == nil || check.ServiceID != "" || isMember(n.Node) || (missing[n.Node] && rc.awaitsReturn(n.Node)):
		case rc.hasLeft(n.Node):
			rc.deregister(ctx, n.Node, memberLeft)
		case rc.grace.waiting[n.Node]:
			rc.dropLostServer(ctx, n)
		case time.Since(rc.started) < reconcileEvery && (missing[n.Node] || !changed[n.Node]): // it may not have found this server yet
		case !missing[n.Node]:
			rc.deregister(ctx, n.Node, memberUnknown)
		case check.Status != catalog.Critical:
			rc.log.Info("marking a node as failed", "node", n.Node, "reason", "its agent has not rejoined since this server started")
			if err := rc.markFailed(ctx, n); err != nil && ctx.Err() == nil {
				rc.log.Warn("failed to mark missing node as failed", "node", n.Node, "error", err)
			}
		}
	}
}

// hasLeft reports whether a node that is not a member has left and was reaped early.
func (rc *reconciler) hasLeft(node string) bool {
	m := rc.lan.RecentlyLeft(node)
	return m != nil && m.Name == node
}

// membersToReconcile returns all members, or the changed and disputed ones and those that share their node IDs, sorted by name.
func (rc *reconciler) membersToReconcile(changed map[string]bool, all bool) []gossip.Member {
	if all {
		return rc.lan.Members()
	}
	selected := map[string]gossip.Member{}
	for _, names := range []map[string]bool{changed, rc.disputed} {
		for name := range names {
			m, ok := rc.lan.Member(name)
			if !ok {
				continue
			}
			selected[name] = m
			for _, other := range rc.lan.MembersWithID(m.Meta.ID) {
				selected[other.Name] = other
			}
		}
	}
	return slices.SortedFunc(maps.Values(selected), func(a, b gossip.Member) int { return cmp.Compare(a.Name, b.Name) })
}

// nodesToReconcile yields all catalog nodes, or those with exactly one of the changed names.
func nodesToReconcile(tx *state.Tx, changed map[string]bool, all bool) iter.Seq[*catalog.Node] {
	if all {
		return catalog.AllNodes(tx)
	}
	return func(yield func(*catalog.Node) bool) {
		for _, name := range slices.Sorted(maps.Keys(changed)) {
			if n := catalog.FindNode(tx, name); n != nil && n.Node == name && !yield(n) {
				return
			}
		}
	}
}

func (rc *reconciler) isPassing(node string) bool {
	check := catalog.FindCheck(rc.node.DB().ReadUnwatched(), node, serfCheckID)
	return check != nil && check.Status == catalog.Passing
}

// confirmFailures marks members as failed unless they respond to a ping. An agent that was cut off declares healthy members
// failed, and spreads that when it returns. They refute it within moments, but a critical serfHealth would have ended their sessions.
func (rc *reconciler) confirmFailures(ctx context.Context, failed []gossip.Member) {
	before := rc.disputed
	rc.disputed = map[string]bool{}
	if len(failed) == 0 {
		return
	}
	voters := rc.otherVoters(rc.lan.OnePerID(rc.lan.Servers()))
	responding := rc.lan.Responding(slices.Concat(failed, voters))
	canJudge := rc.canJudgeMembers(ctx, voters, responding)
	for _, m := range failed {
		if canJudge && !responding[m.Name] {
			rc.reconcileMember(ctx, m)
			continue
		}
		rc.disputed[m.Name] = true
		if responding[m.Name] && !before[m.Name] {
			rc.log.Info("gossip reports a member as failed, but it responds: leaving it passing", "node", m.Name)
		}
	}
}

// reconcileMember updates the catalog for one member. It ignores members that are neither Lictor nor Consul agents.
func (rc *reconciler) reconcileMember(ctx context.Context, m gossip.Member) {
	if m.ConsulServer {
		m.Meta.Server = false
		rc.deregisterConsulService(ctx, m)
	} else if !m.Recognized {
		return
	}
	defer rc.metrics.Sample("leader.reconcileMember").Since(time.Now())
	rc.dropUnadoptable(ctx, m)
	var err error
	switch m.Status {
	case gossip.StatusLeft:
		if m.Name != rc.nodeName {
			rc.deregister(ctx, m.Name, memberLeft)
			rc.federation.RemoveLeftServer(m)
		}
	case gossip.StatusAlive, gossip.StatusLeaving: // a rejoined member shows as leaving while its old leave message circulates
		err = rc.register(ctx, m, catalog.Passing, serfAlive)
		rc.removed.noteAlive(m.Name)
	case gossip.StatusFailed:
		err = rc.register(ctx, m, catalog.Critical, serfFailed)
	}
	if err != nil && ctx.Err() == nil {
		rc.log.Warn("failed to register member in the catalog", "node", m.Name, "error", err)
	}
}

// deregisterConsulService removes a Consul server from the consul service, where a restored snapshot lists it. A Raft peer
// stays: it is a Lictor server that gossip has not identified yet.
func (rc *reconciler) deregisterConsulService(ctx context.Context, m gossip.Member) {
	peers, _, err := rc.node.Servers()
	if err != nil || slices.ContainsFunc(peers, func(p raftstore.Server) bool { return p.ID == m.Meta.ID }) ||
		catalog.FindInstance(rc.node.DB().ReadUnwatched(), m.Name, consulService) == nil {
		return
	}
	rc.log.Info("removing a former server from the consul service", "node", m.Name, "reason", "it is not a Raft peer")
	if _, err := rc.node.Apply(ctx, &catalog.Deregister{Node: m.Name, ServiceID: consulService}); err != nil && ctx.Err() == nil {
		rc.log.Warn("failed to remove a former server from the consul service", "node", m.Name, "error", err)
	}
}

// The reasons for deregistering a member.
const (
	memberLeft    = "its agent left the cluster, or was forced to leave"
	memberUnknown = "gossip does not list it: it was failed for longer than reconnect_timeout, was pruned, or did not rejoin after a restore"
)

func (rc *reconciler) deregister(ctx context.Context, node, reason string) {
	tx := rc.node.DB().ReadUnwatched()
	if catalog.FindNode(tx, node) == nil {
		return
	}
	rc.log.Info("member left, deregistering it from the catalog", "node", node, "reason", reason, "instances", count(catalog.InstancesOn(tx, node)))
	rc.removed.add(tx, node)
	if _, err := rc.node.Apply(ctx, &catalog.Deregister{Node: node}); err != nil && ctx.Err() == nil {
		rc.log.Warn("failed to remove a member from the catalog", "node", node, "error", err)
	}
}

// registerSelf registers this server's node before its leadership is announced.
func (rc *reconciler) registerSelf(ctx context.Context) error {
	r := rc.selfRegistration()
	m := gossip.Member{Name: rc.nodeName, Addr: rc.advertise, Meta: rc.tags(), Recognized: true,
		Versions: gossip.MemberVersions{ProtocolMin: 1, ProtocolMax: 5, ProtocolCur: 2}}
	r.Checks = []*catalog.Check{serfCheck(m.Name, catalog.Passing, serfAlive)}
	r.Service = serverInstance(m)
	return rc.writeMember(ctx, r)
}

// register writes a member's node, serfHealth check and, for a server, consul service, if they changed.
func (rc *reconciler) register(ctx context.Context, m gossip.Member, status, output string) error {
	tx := rc.node.DB().ReadUnwatched()
	node := catalog.FindNode(tx, m.Name)
	r := &catalog.Register{Node: m.Name, ID: m.Meta.ID, Address: m.Addr.String(), Datacenter: m.Meta.Datacenter,
		Checks: []*catalog.Check{serfCheck(m.Name, status, output)}}
	if status == catalog.Passing && m.Meta.Server {
		r.Service = serverInstance(m)
	}
	if node != nil {
		existing := catalog.FindCheck(tx, m.Name, serfCheckID)
		same := node.Address == r.Address && node.ID == r.ID && existing != nil && existing.Status == status
		if same && (r.Service == nil || sameServer(tx, m, r.Service)) {
			return nil
		}
	}
	if m.Name == rc.nodeName {
		return rc.registerSelf(ctx)
	}
	if status == catalog.Passing {
		return rc.writeMember(ctx, r)
	}
	return rc.writeNode(ctx, r)
}

// writeMember registers a live member. Gossip decides who owns a name, so a catalog node with that name and another ID is stale
// even if it is passing, as after restoring another cluster's snapshot.
func (rc *reconciler) writeMember(ctx context.Context, r *catalog.Register) error {
	tx := rc.node.DB().ReadUnwatched()
	n := catalog.FindNode(tx, r.Node)
	if n != nil && n.ID != "" && !strings.EqualFold(n.ID, r.ID) && catalog.FindCheck(tx, n.Node, serfCheckID) != nil {
		rc.log.Warn("replacing stale catalog node: a live member has the same name and a different ID", "node", n.Node, "id", r.ID, "old_id", n.ID)
		if err := rc.markFailed(ctx, n); err != nil {
			return err
		}
	}
	return rc.writeNode(ctx, r)
}

// writeNode applies a registration without undoing a concurrent anti-entropy sync of the node's tagged addresses, metadata or
// locality. The registration only creates a missing node; updateNode changes an existing one.
func (rc *reconciler) writeNode(ctx context.Context, r *catalog.Register) error {
	if err := rc.updateNode(ctx, r); err != nil {
		return err
	}
	r.SkipNodeUpdate = true
	return rc.write(ctx, r)
}

// updateNode sets an existing node's name, ID, address and datacenter with check-and-set. For this server's own node it also
// sets the fields that belong to the agent.
func (rc *reconciler) updateNode(ctx context.Context, r *catalog.Register) error {
	find := func() *catalog.Node { return catalog.FindNode(rc.node.DB().ReadUnwatched(), r.Node) }
	for {
		old := find()
		if old == nil {
			return nil
		}
		n := *old
		n.Node, n.ID, n.Address, n.Datacenter = r.Node, r.ID, r.Address, cmp.Or(r.Datacenter, rc.datacenter)
		if r.Node == rc.nodeName {
			own := rc.catalogNode() // read after old, so that it is at least as recent
			n.TaggedAddresses, n.Meta, n.Locality = own.TaggedAddresses, own.Meta, own.Locality
		}
		if reflect.DeepEqual(&n, old) {
			return nil
		}
		_, err := rc.node.Apply(ctx, &txn.Apply{Ops: txn.Ops{{Node: &txn.NodeOp{Verb: txn.CAS, Node: n}}}})
		var failure *txn.Failure
		if !errors.As(err, &failure) {
			return err
		}
		if now := find(); now != nil && now.ModifyIndex == old.ModifyIndex { // not a lost race
			return errors.New(failure.Errors[0].What)
		}
	}
}

// markFailed sets a node's serfHealth check to critical.
func (rc *reconciler) markFailed(ctx context.Context, n *catalog.Node) error {
	return rc.write(ctx, &catalog.Register{Node: n.Node, ID: n.ID, Address: n.Address, Datacenter: n.Datacenter, SkipNodeUpdate: true,
		Checks: []*catalog.Check{serfCheck(n.Node, catalog.Critical, serfFailed)}})
}

func sameServer(tx *state.Tx, m gossip.Member, want *catalog.Instance) bool {
	existing := catalog.FindInstance(tx, m.Name, consulService)
	if existing == nil || existing.Port != want.Port || len(existing.Meta) != len(want.Meta) {
		return false
	}
	for k, v := range want.Meta {
		if existing.Meta[k] != v {
			return false
		}
	}
	return true
}

// write applies a registration directly to Raft.
func (rc *reconciler) write(ctx context.Context, r *catalog.Register) error {
	if r.Datacenter == "" {
		r.Datacenter = rc.datacenter
	}
	_, err := rc.node.Apply(ctx, r)
	return err
}

func serfCheck(node, status, output string) *catalog.Check {
	return &catalog.Check{Node: node, CheckID: serfCheckID, Name: serfCheckName, Status: status, Output: output}
}

// serverInstance returns a server's instance of the consul service.
func serverInstance(m gossip.Member) *catalog.Instance {
	replica := strconv.FormatBool(m.Meta.ReadReplica)
	version, _, _ := cutBuild(m.Meta.Build)
	return &catalog.Instance{
		ID: consulService, Service: consulService, Port: m.Meta.Ports.Server, Weights: &catalog.Weights{Passing: 1, Warning: 1},
		Meta: map[string]string{
			"grpc_port": strconv.Itoa(m.Meta.Ports.GRPC), "grpc_tls_port": strconv.Itoa(m.Meta.Ports.GRPCTLS),
			"non_voter": replica, "read_replica": replica, "raft_version": "3", "version": version,
			"serf_protocol_current": strconv.Itoa(int(m.Versions.ProtocolCur)),
			"serf_protocol_min":     strconv.Itoa(int(m.Versions.ProtocolMin)),
			"serf_protocol_max":     strconv.Itoa(int(m.Versions.ProtocolMax)),
		},
	}
}

// selfRegistration returns the catalog registration of this agent's node.
func (rc *reconciler) selfRegistration() *catalog.Register {
	n := rc.catalogNode()
	return &catalog.Register{Datacenter: n.Datacenter, ID: n.ID, Node: n.Node, Address: n.Address,
		TaggedAddresses: n.TaggedAddresses, NodeMeta: n.Meta, Locality: n.Locality}
}

// cutBuild splits a "version:revision" build tag.
func cutBuild(build string) (version, revision string, ok bool) { return strings.Cut(build, ":") }
