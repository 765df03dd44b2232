package server

import (
	"context"
	"log/slog"

	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/foundation/release"
)

// lanAgents implements catalog.Agents with the LAN gossip pool.
type lanAgents struct {
	pool *gossip.Pool
	log  *slog.Logger
}

// Find implements catalog.Agents. If names differ only in case, it prefers a member that has not left.
func (l lanAgents) Find(node string) *catalog.Agent {
	var found *catalog.Agent
	for _, m := range l.pool.MembersNamed(node) {
		if (m.Recognized || m.ConsulServer) && (found == nil || found.Left) {
			found = &catalog.Agent{Name: m.Name, ID: m.Meta.ID, Left: m.Status == gossip.StatusLeft, AdoptsMaintenance: adoptsMaintenance(m)}
		}
	}
	return found
}

// RequestSync implements catalog.Agents.
func (l lanAgents) RequestSync(node string) {
	if err := l.pool.RequestSync(node); err != nil {
		l.log.Warn("failed to request an anti-entropy sync; the agent will adopt the change at its next periodic sync", "node", node, "error", err)
	}
}

func adoptsMaintenance(m gossip.Member) bool {
	return release.AtLeast(m.Meta.Release, release.Previous)
}

// dropUnadoptable deletes the pending maintenance requests of a live agent that was downgraded since. They would override
// its own maintenance mode for ever.
func (rc *reconciler) dropUnadoptable(ctx context.Context, m gossip.Member) {
	if m.Status != gossip.StatusAlive || adoptsMaintenance(m) {
		return
	}
	ack := &catalog.AckMaintenance{Node: m.Name}
	for _, r := range catalog.MaintenanceRequestsOf(rc.node.DB().ReadUnwatched(), m.Name) {
		ack.Indexes = append(ack.Indexes, r.Index)
	}
	if len(ack.Indexes) == 0 {
		return
	}
	rc.log.Warn("dropping maintenance requests: the agent's release cannot adopt them; run the maint command on that node", "node", m.Name)
	if _, err := rc.node.Apply(ctx, ack); err != nil && ctx.Err() == nil {
		rc.log.Warn("failed to drop maintenance requests", "node", m.Name, "error", err)
	}
}
