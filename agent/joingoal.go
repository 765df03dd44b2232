package agent

import (
	"cmp"
	"fmt"
	"slices"

	"lictor/agent/config"
	"lictor/agent/server"
	"lictor/gossip"
)

// A joinGoal is the membership that a joiner maintains.
type joinGoal interface {
	// unmet returns the reason to join again, or "".
	unmet() string
	// check returns an error if only an operator may join a pool with these live members. Calls may overlap each other, but
	// not unmet.
	check(remote []gossip.Member) error
}

// lanGoal is to see another server. A server also needs a leader, or a group without a quorum would stop looking for the rest.
type lanGoal struct {
	pool   *gossip.Pool
	server *server.Server // nil on client agents
}

func (g lanGoal) unmet() string {
	if _, servers := g.pool.Live(); servers == 0 {
		return "no other server is alive"
	}
	if g.server != nil {
		if address, _ := g.server.Raft.Leader(); address == "" {
			return "no cluster leader"
		}
	}
	return ""
}

// check accepts every pool, because member admission compares the cluster IDs.
func (lanGoal) check([]gossip.Member) error { return nil }

// wanGoal is to see a server of another datacenter, of each replication source, and of each datacenter with failed servers.
type wanGoal struct {
	pool   *gossip.Pool
	config func() *config.Config // with reloads applied
	// sources has an entry for each datacenter that this one replicates from: its identities when it was last alive.
	sources map[string][]string
}

// replicationSources returns the primary datacenter and the sources of KV replication.
func replicationSources(c *config.Config) (datacenters []string) {
	if primary := c.Primary(); primary != "" {
		datacenters = append(datacenters, primary)
	}
	for _, kv := range c.Replicate.KV {
		datacenters = append(datacenters, kv.Datacenter)
	}
	return datacenters
}

// unmet also records the identities of the sources.
func (g *wanGoal) unmet() string {
	members := g.pool.Members()
	live := clusterIdentities(members)
	var missing []string
	sources := map[string][]string{}
	for _, dc := range replicationSources(g.config()) {
		if sources[dc] = live[dc]; live[dc] == nil {
			sources[dc], missing = g.sources[dc], append(missing, dc)
		}
	}
	g.sources = sources
	for _, m := range members {
		if m.Status == gossip.StatusFailed && live[m.Meta.Datacenter] == nil {
			missing = append(missing, m.Meta.Datacenter)
		}
	}
	if len(missing) > 0 {
		return "no server is alive in datacenter " + slices.Min(missing)
	}
	if delete(live, g.config().Node.Datacenter); len(live) == 0 {
		return "no server of another datacenter is alive"
	}
	return ""
}

// check refuses a new cluster under the name of a source. Replicating from it before a restore would delete the local replicas.
func (g *wanGoal) check(remote []gossip.Member) error {
	for dc, identities := range clusterIdentities(remote) {
		known := g.sources[dc]
		if known != nil && !slices.ContainsFunc(identities, func(id string) bool { return slices.Contains(known, id) }) {
			return fmt.Errorf("datacenter %q is a new cluster, and replicating from it could delete data here: restore its snapshot, then run lictor join -wan", dc)
		}
	}
	return nil
}

// clusterIdentities returns the cluster IDs of the live servers by datacenter. A server without one, such as a Consul server, is
// identified by its node ID.
func clusterIdentities(members []gossip.Member) map[string][]string {
	identities := map[string][]string{}
	for _, m := range members {
		if m.Status == gossip.StatusAlive && m.Meta.Server {
			identities[m.Meta.Datacenter] = append(identities[m.Meta.Datacenter], cmp.Or(m.Meta.ClusterID, m.Meta.ID))
		}
	}
	return identities
}
