package gossip

import (
	"maps"
	"slices"
)

// Servers advertise their cluster ID in a tag. An agent without that tag (a client, or a server that is still joining) adopts the
// ID of most live LAN servers, and then rejects agents of other clusters. Without live servers it admits any cluster; see
// FormerClusters for the way back.
//
// In the WAN pool, a datacenter name belongs to the cluster whose live members were seen first; the local name belongs to the local
// cluster. Other clusters with that name are rejected, or RPCs would reach either at random. A rebuilt datacenter is admitted once
// its old members have failed or been replaced.

// ClusterID returns the cluster ID in this agent's tags, or else the one that most live LAN servers advertise. A tie keeps the
// current ID, or else picks the lowest. The result is empty if no server has an ID, and in the WAN pool.
func (p *Pool) ClusterID() string {
	p.admission.mu.Lock()
	defer p.admission.mu.Unlock()
	return p.admission.cluster
}

// clusterServers returns the LAN pool's cluster ID, and the sorted addresses of the live servers that advertise it.
func (a *admission) clusterServers() (id string, addresses []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.alive {
		if p.server && p.cluster == a.cluster {
			addresses = append(addresses, p.addr.String())
		}
	}
	slices.Sort(addresses)
	return a.cluster, addresses
}

// clusterOf returns the cluster ID of a datacenter, or "" if it is unknown.
func (a *admission) clusterOf(datacenter string) string {
	if a.kind == LAN {
		return a.cluster
	}
	return a.clusters[datacenter]
}

// isForeign reports whether id conflicts with the known cluster ID of the datacenter.
func (a *admission) isForeign(datacenter, id string) bool {
	known := a.clusterOf(datacenter)
	return id != "" && known != "" && id != known
}

// updateClusters recomputes the cluster IDs and the set of isolated members. The caller holds mu.
func (a *admission) updateClusters() {
	if a.kind == LAN {
		a.cluster = a.lanCluster()
	} else {
		a.clusters = a.wanClusters()
	}
	var isolated map[endpoint]bool
	for name, p := range a.alive {
		if name != a.name && a.isForeign(p.datacenter, p.cluster) {
			if isolated == nil {
				isolated = map[endpoint]bool{}
			}
			for _, key := range a.endpointOf(name, p.addr).keys() {
				isolated[key] = true
			}
			if !a.isIsolated(a.keyOf(name, p.addr)) {
				a.log.Error("isolating member that belongs to another cluster", "name", name, "holder", p.String(),
					"datacenter", p.datacenter, "cluster", p.cluster, "known_cluster", a.clusterOf(p.datacenter))
			}
		}
	}
	a.isolated.Store(&isolated)
}

func (a *admission) lanCluster() string {
	if a.tags.ClusterID != "" {
		return a.tags.ClusterID
	}
	votes := map[string]int{}
	for _, p := range a.alive {
		if p.server && p.cluster != "" {
			votes[p.cluster]++
		}
	}
	return plurality(votes, a.cluster)
}

// wanClusters returns the cluster ID of each datacenter. An ID stays in effect while any of its members is alive, even in a
// minority.
func (a *admission) wanClusters() map[string]string {
	votes := map[string]map[string]int{}
	for name, p := range a.alive {
		if p.cluster == "" || name == a.name {
			continue
		}
		if votes[p.datacenter] == nil {
			votes[p.datacenter] = map[string]int{}
		}
		votes[p.datacenter][p.cluster]++
	}
	clusters := map[string]string{}
	for datacenter, ids := range votes {
		clusters[datacenter] = a.clusters[datacenter]
		if ids[clusters[datacenter]] == 0 {
			clusters[datacenter] = plurality(ids, "")
		}
	}
	if a.tags.ClusterID != "" {
		clusters[a.tags.Datacenter] = a.tags.ClusterID
	}
	return clusters
}

// plurality returns the ID with the most votes. A tie goes to current, or else to the lowest ID.
func plurality(votes map[string]int, current string) string {
	best := ""
	for _, id := range slices.Sorted(maps.Keys(votes)) {
		if n := votes[id]; n > votes[best] || n == votes[best] && id == current {
			best = id
		}
	}
	return best
}

// isolateIfForeign isolates a live member that now advertises another cluster's ID. It receives no more traffic, so each side soon
// marks the other as failed.
func (a *admission) isolateIfForeign(name string, claim peer) {
	current, ok := a.alive[name]
	if !ok || name == a.name || current.addr != claim.addr || current.cluster == claim.cluster || !a.isForeign(claim.datacenter, claim.cluster) {
		return
	}
	current.cluster = claim.cluster
	a.alive[name] = current
	a.updateClusters()
}

// isIsolated reports whether traffic to key is blocked. It runs for every packet and takes no lock.
func (a *admission) isIsolated(key endpoint) bool {
	isolated := a.isolated.Load()
	return isolated != nil && len(*isolated) > 0 && (*isolated)[key]
}
