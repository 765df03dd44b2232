package gossip

import (
	"maps"
	"net/netip"
	"slices"
)

// A cluster has an id, which its servers carry in their tags. An agent that was not told the id of its own, as a client
// or a server that joins, goes by the id that most living servers of the LAN pool carry, and by none while none does. So it
// needs no memory that could outlive its cluster, and once it has joined it refuses agents of any other.
//
// In the WAN pool each datacenter is one cluster: the one whose living members were there first, and this agent's own
// datacenter is its own cluster. Others that call their datacenter the same are refused, or calls to it would end in
// one of them by chance. A datacenter that was made anew comes in once the old members are dead, or have turned into new ones.

// ClusterID returns the id of the cluster that this agent is part of: that of its tags, or else the one that most of
// the living servers in the LAN pool carry (of equals the one it went by before, then the first in order). It is empty while
// no server carries one, and in the WAN pool, which joins clusters.
func (p *Pool) ClusterID() string {
	p.guard.mu.Lock()
	defer p.guard.mu.Unlock()
	return p.guard.cluster
}

// clusterOf is the id of the cluster that a datacenter is here, or "" if none is known.
func (g *guard) clusterOf(datacenter string) string {
	if g.kind == LAN {
		return g.cluster
	}
	return g.clusters[datacenter]
}

// foreign reports whether an id is that of another cluster than the datacenter of who carries it is here.
func (g *guard) foreign(datacenter, id string) bool {
	known := g.clusterOf(datacenter)
	return id != "" && known != "" && id != known
}

// elect settles which cluster this agent is part of, or in the WAN pool which one each datacenter is, and so who is a
// stranger.
func (g *guard) elect() {
	if g.kind == LAN {
		g.cluster = g.elected()
	} else {
		g.clusters = g.incumbents()
	}
	var strangers map[netip.AddrPort]bool
	for name, p := range g.alive {
		if name != g.name && g.foreign(p.datacenter, p.cluster) {
			if strangers == nil {
				strangers = map[netip.AddrPort]bool{}
			}
			strangers[p.addr] = true
			if !g.strange(p.addr) {
				g.log.Error("isolating member that belongs to another cluster", "name", name, "holder", p.String(),
					"datacenter", p.datacenter, "cluster", p.cluster, "known_cluster", g.clusterOf(p.datacenter))
			}
		}
	}
	g.strangers.Store(&strangers)
}

func (g *guard) elected() string {
	if g.tags.ClusterID != "" {
		return g.tags.ClusterID
	}
	votes := map[string]int{}
	for _, p := range g.alive {
		if p.server && p.cluster != "" {
			votes[p.cluster]++
		}
	}
	return most(votes, g.cluster)
}

// incumbents tells which cluster each datacenter of a WAN is. It stays the same one while a member of it lives, however
// many others come.
func (g *guard) incumbents() map[string]string {
	votes := map[string]map[string]int{}
	for name, p := range g.alive {
		if p.cluster == "" || name == g.name {
			continue
		}
		if votes[p.datacenter] == nil {
			votes[p.datacenter] = map[string]int{}
		}
		votes[p.datacenter][p.cluster]++
	}
	clusters := map[string]string{}
	for datacenter, ids := range votes {
		clusters[datacenter] = g.clusters[datacenter]
		if ids[clusters[datacenter]] == 0 {
			clusters[datacenter] = most(ids, "")
		}
	}
	if g.tags.ClusterID != "" {
		clusters[g.tags.Datacenter] = g.tags.ClusterID
	}
	return clusters
}

// most returns the id with the most votes: of equals the one that was chosen before, then the first in order.
func most(votes map[string]int, before string) string {
	best := ""
	for _, id := range slices.Sorted(maps.Keys(votes)) {
		if n := votes[id]; n > votes[best] || n == votes[best] && id == before {
			best = id
		}
	}
	return best
}

// estrange notes that a member of this pool says now that it is of another cluster. Nothing is sent to it any more, so
// that it soon counts as failed, as this agent does there.
func (g *guard) estrange(name string, claim peer) {
	held, ok := g.alive[name]
	if !ok || name == g.name || held.addr != claim.addr || held.cluster == claim.cluster || !g.foreign(claim.datacenter, claim.cluster) {
		return
	}
	held.cluster = claim.cluster
	g.alive[name] = held
	g.elect()
}

// strange reports whether nothing may be sent to an address. It is asked for each packet and takes no lock.
func (g *guard) strange(addr netip.AddrPort) bool {
	strangers := g.strangers.Load()
	return strangers != nil && len(*strangers) > 0 && (*strangers)[addr]
}
