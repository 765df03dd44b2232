package join

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/agent/config"
	"lictor/gossip"
	"lictor/raftstore"
)

// A Goal is the membership that a Loop maintains.
type Goal interface {
	// Unmet returns the reason to join again, or "".
	Unmet() string
	// check returns an error if only an operator may join a pool with these live members. Calls may overlap each other, but
	// not Unmet.
	check(remote []gossip.Member) error
}

// LANGoal is to see a server. A server needs a leader, or a group without a quorum would stop looking for the rest. It needs
// another server only if it has Raft peers.
type LANGoal struct {
	Pool *gossip.Pool
	Raft *raftstore.Node // nil on client agents
}

func (g LANGoal) Unmet() string {
	if g.isAlone() {
		return "no other server is alive"
	}
	if g.Raft != nil {
		if address, _ := g.Raft.Leader(); address == "" {
			return "no cluster leader"
		}
	}
	return ""
}

func (g LANGoal) isAlone() bool {
	_, servers := g.Pool.Live()
	return servers == 0 && !g.isSingleServer()
}

// lacksQuorum reports whether this server has Raft peers, but no leader.
func (g LANGoal) lacksQuorum() bool {
	if g.Raft == nil {
		return false
	}
	peers, _, err := g.Raft.Servers()
	leader, _ := g.Raft.Leader()
	return err == nil && len(peers) > 1 && leader == ""
}

func (g LANGoal) isSingleServer() bool {
	if g.Raft == nil {
		return false
	}
	peers, _, err := g.Raft.Servers()
	return err == nil && len(peers) == 1 && peers[0].ID == g.Raft.ID
}

// check keeps a server that has a cluster away from unknown servers that have none yet, because its leader would make them voters.
// Member admission refuses those of another cluster.
func (g LANGoal) check(remote []gossip.Member) error {
	i := slices.IndexFunc(remote, gossip.Member.IsServer)
	if g.Raft == nil || i < 0 {
		return nil
	}
	peers, _, err := g.Raft.Servers()
	if err != nil || len(peers) == 0 {
		return err
	}
	for _, m := range remote {
		if m.Meta.ClusterID != "" || slices.ContainsFunc(peers, func(peer raftstore.Server) bool { return peer.ID == m.Meta.ID }) {
			return nil
		}
	}
	return fmt.Errorf("server %q is not a Raft peer of this cluster: to add it, set its retry_join or run lictor join", remote[i].Name)
}

// WANGoal is to see a server of another datacenter, of each replication source, and of each datacenter with failed servers.
type WANGoal struct {
	Pool   *gossip.Pool
	Config func() *config.Config // with reloads applied
	// HasReplicas reports whether replication from a datacenter could delete local data.
	HasReplicas func(source string) bool
	// known has the identities of each datacenter when it was last alive. An entry ends when its members are reaped.
	known map[string][]string
	// sources has the same for each replication source, also after its failed members are reaped.
	sources   map[string][]string
	federated federatedDatacenters
}

// ReplicationSources returns the primary datacenter and the sources of KV replication.
func ReplicationSources(c *config.Config) (datacenters []string) {
	if primary := c.Primary(); primary != "" {
		datacenters = append(datacenters, primary)
	}
	for _, rule := range c.Replicate.KV {
		datacenters = append(datacenters, rule.Datacenter)
	}
	return datacenters
}

// Unmet also records the identities of the datacenters.
func (g *WANGoal) Unmet() string {
	members := g.Pool.Servers()
	live := ClusterIdentities(members)
	g.federated.update(members, g.Config().Node.Datacenter, g.Pool.HasLeft)
	var missing []string
	sources := map[string][]string{}
	for _, dc := range ReplicationSources(g.Config()) {
		if sources[dc] = live[dc]; live[dc] != nil {
			continue
		}
		missing = append(missing, dc)
		if _, federated := g.federated.servers[dc]; federated {
			sources[dc] = g.sources[dc]
		}
	}
	g.sources = sources
	previous := g.known
	g.known = maps.Clone(live)
	for _, m := range members {
		if dc := m.Meta.Datacenter; live[dc] == nil {
			g.known[dc] = previous[dc]
		}
		if m.Status == gossip.StatusFailed && live[m.Meta.Datacenter] == nil {
			missing = append(missing, m.Meta.Datacenter)
		}
	}
	if len(missing) > 0 {
		return "no server is alive in datacenter " + slices.Min(missing)
	}
	if delete(live, g.Config().Node.Datacenter); len(live) == 0 {
		return "no server of another datacenter is alive"
	}
	return ""
}

// check refuses to connect a datacenter on either side to a replication source that may have been rebuilt. Replicating from it before
// a restore would delete the replicas. It also refuses an unrelated federation.
func (g *WANGoal) check(remote []gossip.Member) error {
	local, own := g.Pool.Servers(), g.Config().Node.Datacenter
	here, there := ClusterIdentities(local), ClusterIdentities(remote)
	for name := range g.Pool.Missing() { // members from before a restart, whose sources are unknown
		local = append(local, gossip.Member{Meta: gossip.Tags{Datacenter: name[strings.LastIndexByte(name, '.')+1:]}})
	}
	for source, identities := range there {
		if here[source] != nil || g.recognizes(source, identities) {
			continue
		}
		if there[own] == nil && slices.Contains(ReplicationSources(g.Config()), source) && (g.known[source] != nil || g.HasReplicas(source)) {
			return unconfirmedSource(source, own)
		}
		for _, m := range local {
			if dc := m.Meta.Datacenter; dc != own && there[dc] == nil && m.Status != gossip.StatusLeft && m.Meta.Sources.MayInclude(source) {
				return unconfirmedSource(source, dc)
			}
		}
	}
	for source := range here {
		for _, m := range remote {
			dc := m.Meta.Datacenter
			federated := here[dc] != nil || there[source] != nil || (source == own && (g.known[dc] != nil || g.recognizes(dc, there[dc])))
			if !federated && m.Meta.Sources.MayInclude(source) {
				return unconfirmedSource(source, dc)
			}
		}
	}
	return g.federated.check(there, append(ReplicationSources(g.Config()), own))
}

// recognizes reports whether a datacenter is still the cluster that this server last saw alive.
func (g *WANGoal) recognizes(dc string, identities []string) bool {
	return slices.ContainsFunc(identities, func(id string) bool { return slices.Contains(g.known[dc], id) || slices.Contains(g.sources[dc], id) })
}

func unconfirmedSource(source, replica string) error {
	return fmt.Errorf("if datacenter %q is a new cluster, replicating from it could delete data in %q: "+
		"check its data or restore its snapshot, then run lictor join -wan", source, replica)
}

// ClusterIdentities returns the cluster IDs of the live servers by datacenter. A server without one, such as a Consul server, is
// identified by its node ID.
func ClusterIdentities(members []gossip.Member) map[string][]string {
	identities := map[string][]string{}
	for _, m := range members {
		if m.Status == gossip.StatusAlive && m.Meta.Server {
			identities[m.Meta.Datacenter] = append(identities[m.Meta.Datacenter], cmp.Or(m.Meta.ClusterID, m.Meta.ID))
		}
	}
	return identities
}
