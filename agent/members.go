package agent

import (
	"context"
	"strconv"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/retry"
	"lictor/internal/state"
)

// What the catalog says of members: the texts are Consul's.
const (
	serfCheckID    = "serfHealth"
	serfCheckName  = "Serf Health Status"
	serfAlive      = "Agent alive and reachable"
	serfFailed     = "Agent not live or unreachable"
	consulService  = "consul"
	reconcileEvery = time.Minute
)

// reconcileMembers keeps the catalog in line with the LAN pool: at once on a change, and as a whole every minute. Changes tell
// whom to look at and no more: they may have waited since long before this server led.
func (s *server) reconcileMembers(ctx context.Context) {
	tick := time.NewTicker(reconcileEvery)
	defer tick.Stop()
	all := func(string) bool { return true }
	s.reconcile(ctx, all)
	for {
		select {
		case e := <-s.members:
			begun := time.Now()
			if names, lost := s.concerned(e); lost {
				s.reconcile(ctx, all)
			} else {
				s.reconcile(ctx, func(name string) bool { return names[name] })
			}
			_ = retry.Sleep(ctx, time.Since(begun)) // more changes come together meanwhile: to look at thousands of members takes a while
		case <-tick.C:
			s.reconcile(ctx, all)
		case <-ctx.Done():
			return
		}
	}
}

// concerned is whom this change and those that wait behind it are about, unless some were lost.
func (s *server) concerned(e gossip.Event) (names map[string]bool, lost bool) {
	names = map[string]bool{}
	for {
		lost = lost || e.Type == gossip.EventsLost
		names[e.Member.Name] = true
		select {
		case e = <-s.members:
		default:
			return names, lost
		}
	}
}

// reconcile brings the catalog in line with the members that are looked at, and removes those that gossip has forgotten.
func (s *server) reconcile(ctx context.Context, looked func(name string) bool) {
	defer s.agent.metrics.Sample("leader.reconcile").Since(time.Now())
	members := s.agent.lan.Members()
	if len(members) == 0 { // the pool does not run yet
		return
	}
	known := map[string]bool{}
	holders := map[string]string{} // of node ids: the name that each has among the living
	ids := map[string]bool{}       // of those that are looked at
	for _, m := range members {
		known[m.Name] = true
		if m.Meta.ID != "" && (m.Status == gossip.StatusAlive || m.Status == gossip.StatusLeaving) {
			holders[m.Meta.ID] = m.Name
		}
		if m.Meta.ID != "" && looked(m.Name) {
			ids[m.Meta.ID] = true
		}
	}
	for _, m := range members {
		name, held := holders[m.Meta.ID]
		if renamed := held && name != m.Name; !renamed && (looked(m.Name) || ids[m.Meta.ID]) {
			s.reconcileMember(ctx, m)
		}
	}
	missing := s.agent.lan.Missing()
	tx := s.node.DB().Read().Unwatched()
	for n := range catalog.AllNodes(tx) {
		switch check := catalog.FindCheck(tx, n.Node, serfCheckID); {
		case known[n.Node] || check == nil || !looked(n.Node):
		case !missing[n.Node]:
			s.forget(ctx, n.Node)
		case check.Status != catalog.Critical && time.Since(s.agent.started) >= reconcileEvery:
			if err := s.bury(ctx, n); err != nil && ctx.Err() == nil {
				s.agent.log.Warn("failed to tell that a node is not found", "node", n.Node, "error", err)
			}
		}
	}
}

// reconcileMember brings the catalog in line with one member. Members that are not of this software are none of ours.
func (s *server) reconcileMember(ctx context.Context, m gossip.Member) {
	if !m.Ours {
		return
	}
	defer s.agent.metrics.Sample("leader.reconcileMember").Since(time.Now())
	var err error
	switch m.Status {
	case gossip.StatusLeft:
		if m.Name != s.agent.cfg.Node.Name {
			s.forget(ctx, m.Name)
			s.agent.forgetAfar(m)
		}
	case gossip.StatusAlive, gossip.StatusLeaving: // one that has come back counts as leaving while word of how it left is still about
		err = s.register(ctx, m, catalog.Passing, serfAlive)
	case gossip.StatusFailed:
		err = s.register(ctx, m, catalog.Critical, serfFailed)
	}
	if err != nil && ctx.Err() == nil {
		s.agent.log.Warn("failed to bring a member into the catalog", "node", m.Name, "error", err)
	}
}

func (s *server) forget(ctx context.Context, node string) {
	if catalog.FindNode(s.node.DB().Read().Unwatched(), node) == nil {
		return
	}
	s.agent.log.Info("a member has left and goes from the catalog", "node", node)
	if _, err := s.node.Apply(ctx, &catalog.Deregister{Node: node}); err != nil && ctx.Err() == nil {
		s.agent.log.Warn("failed to remove a member from the catalog", "node", node, "error", err)
	}
}

// registerSelf writes this server's own node, so that it is there before anybody learns who leads.
func (s *server) registerSelf(ctx context.Context) error {
	a := s.agent
	r := a.selfRegistration()
	m := gossip.Member{Name: a.cfg.Node.Name, Addr: a.cfg.Network.Endpoints.Advertise, Meta: a.tags(), Ours: true,
		Versions: gossip.MemberVersions{ProtocolMin: 1, ProtocolMax: 5, ProtocolCur: 2}}
	r.Checks = []*catalog.Check{serfCheck(m.Name, catalog.Passing, serfAlive)}
	r.Service = serverInstance(m)
	return s.writeMember(ctx, r)
}

// register writes a member's node, its serfHealth and, for servers, the service consul, unless that is there already.
func (s *server) register(ctx context.Context, m gossip.Member, status, output string) error {
	tx := s.node.DB().Read().Unwatched()
	node := catalog.FindNode(tx, m.Name)
	r := &catalog.Register{Node: m.Name, ID: m.Meta.ID, Address: m.Addr.String(), Datacenter: m.Meta.Datacenter,
		Checks: []*catalog.Check{serfCheck(m.Name, status, output)}}
	if status == catalog.Passing && m.Meta.Server {
		r.Service = serverInstance(m)
	}
	if node != nil { // what the agent itself has said of its node stays
		r.TaggedAddresses, r.NodeMeta, r.Locality = node.TaggedAddresses, node.Meta, node.Locality
		have := catalog.FindCheck(tx, m.Name, serfCheckID)
		same := node.Address == r.Address && node.ID == r.ID && have != nil && have.Status == status
		if same && (r.Service == nil || sameServer(tx, m, r.Service)) {
			return nil
		}
	}
	if m.Name == s.agent.cfg.Node.Name {
		return s.registerSelf(ctx)
	}
	if status == catalog.Passing {
		return s.writeMember(ctx, r)
	}
	return s.write(ctx, r)
}

// writeMember writes the node of a living member. Gossip has settled whose the name is, so a node of another id that has it in
// the catalog is dead, whatever is said of it there: an archive of a cluster whose servers had the same names tells that they
// are alive.
func (s *server) writeMember(ctx context.Context, r *catalog.Register) error {
	tx := s.node.DB().Read().Unwatched()
	n := catalog.FindNode(tx, r.Node)
	if n != nil && n.ID != "" && !strings.EqualFold(n.ID, r.ID) && catalog.FindCheck(tx, n.Node, serfCheckID) != nil {
		s.agent.log.Warn("a living member takes the name of a node that is none", "node", n.Node, "id", r.ID, "old_id", n.ID)
		if err := s.bury(ctx, n); err != nil {
			return err
		}
	}
	return s.write(ctx, r)
}

// bury says of a node in the catalog that it is dead.
func (s *server) bury(ctx context.Context, n *catalog.Node) error {
	return s.write(ctx, &catalog.Register{Node: n.Node, ID: n.ID, Address: n.Address, Datacenter: n.Datacenter, SkipNodeUpdate: true,
		Checks: []*catalog.Check{serfCheck(n.Node, catalog.Critical, serfFailed)}})
}

func sameServer(tx *state.Tx, m gossip.Member, want *catalog.Instance) bool {
	have := catalog.FindInstance(tx, m.Name, consulService)
	if have == nil || have.Port != want.Port || len(have.Meta) != len(want.Meta) {
		return false
	}
	for k, v := range want.Meta {
		if have.Meta[k] != v {
			return false
		}
	}
	return true
}

// write applies a registration of the leader's own.
func (s *server) write(ctx context.Context, r *catalog.Register) error {
	if r.Datacenter == "" {
		r.Datacenter = s.agent.cfg.Node.Datacenter
	}
	_, err := s.node.Apply(ctx, r)
	return err
}

func serfCheck(node, status, output string) *catalog.Check {
	return &catalog.Check{Node: node, CheckID: serfCheckID, Name: serfCheckName, Status: status, Output: output}
}

// serverInstance is the service consul of a server.
func serverInstance(m gossip.Member) *catalog.Instance {
	replica := strconv.FormatBool(m.Meta.ReadReplica)
	version, _, _ := cutBuild(m.Meta.Build)
	return &catalog.Instance{
		ID: consulService, Service: consulService, Port: m.Meta.Ports.Server, Tags: []string{}, Weights: &catalog.Weights{Passing: 1, Warning: 1},
		Meta: map[string]string{
			"grpc_port": strconv.Itoa(m.Meta.Ports.GRPC), "grpc_tls_port": strconv.Itoa(m.Meta.Ports.GRPCTLS),
			"non_voter": replica, "read_replica": replica, "raft_version": "3", "version": version,
			"serf_protocol_current": strconv.Itoa(int(m.Versions.ProtocolCur)),
			"serf_protocol_min":     strconv.Itoa(int(m.Versions.ProtocolMin)),
			"serf_protocol_max":     strconv.Itoa(int(m.Versions.ProtocolMax)),
		},
	}
}

// selfRegistration is this agent's node as the catalog should have it.
func (a *Agent) selfRegistration() *catalog.Register {
	n := a.node()
	return &catalog.Register{Datacenter: n.Datacenter, ID: n.ID, Node: n.Node, Address: n.Address,
		TaggedAddresses: n.TaggedAddresses, NodeMeta: n.Meta, Locality: n.Locality}
}

// node is this agent's node as the catalog should have it.
func (a *Agent) node() *catalog.Node {
	meta := map[string]string{"consul-network-segment": a.cfg.Paid.Segment, "consul-version": a.Build.Version}
	said := a.described.Load()
	for k, v := range said.Meta {
		meta[k] = v
	}
	ends := &a.cfg.Network.Endpoints
	return &catalog.Node{ID: a.id, Node: a.cfg.Node.Name, Address: ends.Advertise.String(), Datacenter: a.cfg.Node.Datacenter,
		TaggedAddresses: ends.Tagged, Meta: meta, Locality: said.Locality}
}
