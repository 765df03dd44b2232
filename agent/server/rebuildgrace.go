package server

import (
	"context"
	"time"

	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/enrollment"
)

// awaitsReturn reports whether a node is a client agent that may still have the gossip key from before a rebuild. The first agent
// that returns reports the others as alive, and gossip then declares them failed. So only a response to a ping ends their grace period.
func (rc *reconciler) awaitsReturn(node string) bool {
	tx := rc.node.DB().ReadUnwatched()
	c := enrollment.ClusterOf(tx)
	if c == nil || c.RebuildTime == 0 || time.Since(c.RebuildTime.Time()).Abs() >= rejoinGracePeriod {
		rc.returned = nil
		return false
	}
	h, check := enrollment.FindHost(tx, node), catalog.FindCheck(tx, node, serfCheckID)
	return !rc.returned[node] && h != nil && h.Role == enrollment.RoleClient &&
		check != nil && check.Status == catalog.Passing && check.ModifyIndex < tx.Restored()
}

// confirmReturns pings the members for which awaitsReturn is true, and has them reconciled again.
func (rc *reconciler) confirmReturns(members []gossip.Member) {
	if len(members) == 0 {
		return
	}
	if rc.returned == nil {
		rc.returned = map[string]bool{}
	}
	responding := rc.lan.Responding(members)
	for _, m := range members {
		rc.returned[m.Name], rc.disputed[m.Name] = responding[m.Name], true
	}
}

// dropLostServer removes a restored node of an enrolled cluster from the consul service, unless it is a Raft peer.
func (rc *reconciler) dropLostServer(ctx context.Context, n *catalog.Node) {
	if !enrollment.Clusters.Empty(rc.node.DB()) {
		rc.deregisterConsulService(ctx, gossip.Member{Name: n.Node, Meta: gossip.Tags{ID: n.ID}})
	}
}
