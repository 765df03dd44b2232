package agent

import (
	"sync"
	"time"
)

// A cluster has an id, minted when it is made, so that two clusters that come to gossip with each other do not merge, nor
// pass for one datacenter in the WAN pool. Servers have it from the replicated state; client agents go by the servers that
// they have joined, which package gossip sees to.

// advertiseClusterID lets a server tell its cluster's id to the others as soon as it knows it.
func (a *Agent) advertiseClusterID() {
	if a.server != nil {
		a.Tasks.Go(func() { a.server.Raft.FollowCluster(a.Ctx, a.pools.setClusterID) })
	}
}

// foundingTime is how long a server that makes a cluster of its own may take, before it joins others all the same.
const foundingTime = 10 * time.Second

// awaitClusterID blocks while this server makes a cluster of its own, which must have its id before it meets others: they would take the
// server for one that is new.
func (gp *gossipPools) awaitClusterID() {
	if !gp.tags().Bootstrap {
		return
	}
	select {
	case <-gp.named:
	case <-time.After(foundingTime):
	case <-gp.Ctx.Done():
	}
}

// setClusterID notes of which cluster this agent is part, and tells the others.
func (gp *gossipPools) setClusterID(id string) {
	first := gp.cluster.Swap(&id) == nil
	var told sync.WaitGroup
	for _, p := range gp.poolsByPort() {
		told.Go(func() { // it waits for the news to spread
			if err := p.SetTags(gp.Ctx, gp.tags()); err != nil && gp.Ctx.Err() == nil {
				gp.Log.Warn("failed to advertise the cluster ID", "error", err)
			}
		})
	}
	gp.Tasks.Go(func() {
		if told.Wait(); first {
			close(gp.named)
		}
	})
}
