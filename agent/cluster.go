package agent

import (
	"sync"
	"time"
)

// The cluster ID keeps two clusters from merging their LAN pools or appearing as one datacenter in the WAN pool. Servers read
// it from the replicated state. Client agents learn it through gossip from the servers that they join.

// loadClusterID puts a restarted server's cluster ID into its first gossip tags. Without it, another cluster would admit the server.
func (a *Agent) loadClusterID() {
	if a.server == nil {
		return
	}
	if id := a.server.Raft.LogStats().Cluster; id != "" {
		a.pools.cluster.Store(&id)
	}
}

// advertiseClusterID publishes the cluster ID as soon as this server knows it.
func (a *Agent) advertiseClusterID() {
	if a.server != nil {
		a.tasks.Go(func() { a.server.Raft.WatchClusterID(a.ctx, a.pools.setClusterID) })
	}
}

// clusterIDTimeout limits how long awaitClusterID delays joins, and the reports that a -dev server runs.
const clusterIDTimeout = 10 * time.Second

// awaitClusterID blocks until a server that can bootstrap alone has its cluster ID. Without one, another cluster would admit it as
// a new server.
func (gp *gossipPools) awaitClusterID() {
	if !gp.tags().Bootstrap && !gp.Cfg.Server.JoinFirst {
		return
	}
	select {
	case <-gp.clusterIDSet:
	case <-time.After(clusterIDTimeout):
	case <-gp.ctx.Done():
	}
}

// setClusterID stores the cluster ID and advertises it in the gossip tags.
func (gp *gossipPools) setClusterID(id string) {
	gp.cluster.Store(&id)
	first := !gp.advertised.Swap(true)
	var broadcasts sync.WaitGroup
	for _, p := range gp.poolsByPort() {
		broadcasts.Go(func() { gp.advertiseTags(p) })
	}
	gp.tasks.Go(func() {
		if broadcasts.Wait(); first {
			close(gp.clusterIDSet)
		}
	})
}
