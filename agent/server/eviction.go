package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

const (
	evictionTimeout = 10 * time.Second
	evictionPause   = time.Second
)

// runEvictions completes the removals that a leader change interrupted, or that a restore undid in the catalog.
func (rc *reconciler) runEvictions(ctx context.Context) {
	restored := rc.node.DB().ReadUnwatched().Restored()
	for ctx.Err() == nil {
		tx := rc.node.DB().Read()
		if enrollment.ClusterOf(tx) != nil && tx.Restored() != restored {
			restored = tx.Restored()
			select {
			case rc.events <- gossip.Event{Type: gossip.EventsLost}:
			default:
			}
		}
		if err := rc.evictAll(ctx, tx); err == nil {
			_ = tx.Watch().Wait(ctx) // fails only if ctx ends
		} else if ctx.Err() == nil {
			rc.log.Warn("failed to evict a removed host, retrying", "error", err)
			_ = retry.Sleep(ctx, evictionPause)
		}
	}
}

// evictAll takes the removed hosts out of Raft and the catalog. It is safe for concurrent use.
func (rc *reconciler) evictAll(ctx context.Context, tx *state.Tx) error {
	ctx, cancel := context.WithTimeout(ctx, evictionTimeout)
	defer cancel()
	for _, r := range enrollment.Evictions(tx) {
		// Autopilot may remove the same server, which fails one of the two changes.
		if err := rc.evict(ctx, r.Node, r.NodeID()); err != nil && rc.evict(ctx, r.Node, r.NodeID()) != nil {
			return fmt.Errorf("evict %s: %w", r.Node, err)
		}
	}
	return nil
}

func (rc *reconciler) evict(ctx context.Context, node, id string) error {
	const reason = "the host was removed with lictor cluster remove"
	if rc.isPeerNamed(node, id) {
		rc.log.Info("removing a server from the Raft configuration", "node", node, "reason", reason)
		if err := rc.removePeer(ctx, id); err != nil {
			return err
		}
	}
	if n := catalog.FindNode(rc.node.DB().ReadUnwatched(), node); n != nil && strings.EqualFold(n.ID, id) {
		rc.log.Info("deregistering a node from the catalog", "node", node, "reason", reason)
		_, err := rc.node.Apply(ctx, &catalog.Deregister{Node: n.Node})
		return err
	}
	return nil
}

// isPeerNamed reports whether a node ID belongs to a Raft peer that is not known under another name. A client agent can claim any ID.
func (rc *reconciler) isPeerNamed(node, id string) bool {
	if !rc.isPeer(id) {
		return false
	}
	if n := catalog.FindNodeByID(rc.node.DB().ReadUnwatched(), id); n != nil && !strings.EqualFold(n.Node, node) {
		return false
	}
	return !slices.ContainsFunc(rc.lan.MembersWithID(id), func(m gossip.Member) bool {
		return m.Status != gossip.StatusLeft && !strings.EqualFold(m.Name, node)
	})
}

func (rc *reconciler) isPeer(id string) bool {
	peers, _, _ := rc.node.Servers() // fails only at shutdown
	return slices.ContainsFunc(peers, func(p raftstore.Server) bool { return p.ID == id })
}

// evictMember reports whether a member is a removed host, and if so evicts it. Once it has failed, it is forced to leave.
func (rc *reconciler) evictMember(ctx context.Context, m gossip.Member) bool {
	if !enrollment.IsEvicted(rc.node.DB().ReadUnwatched(), m.Name, m.Meta.ID) {
		return false
	}
	if err := rc.evict(ctx, m.Name, m.Meta.ID); err != nil && ctx.Err() == nil {
		rc.log.Warn("failed to evict a removed host", "node", m.Name, "error", err)
	}
	if m.Status == gossip.StatusFailed {
		rc.forceLeave(raftstore.Member{Name: m.Name})
	}
	return true
}

// autopilotMembers lists removed servers as left, whatever gossip says.
func (s *Server) autopilotMembers() []raftstore.Member {
	tx, all := s.Raft.DB().ReadUnwatched(), s.directory.servers()
	for i, m := range all {
		if enrollment.IsEvicted(tx, m.Name, m.ID) {
			all[i].Status = gossip.StatusLeft.String()
		}
	}
	return all
}

// prepareEviction implements enrollment.Config.PrepareEviction.
func (s *Server) prepareEviction(ctx context.Context, node, id string) error {
	if !s.leaderLoop.members.isPeerNamed(node, id) {
		return nil
	}
	return s.services.autopilot.PrepareRemoval(ctx, id)
}

// register serves catalog.RegisterMethod. A removed agent may still have the tokens of its services.
func (s *services) register(ctx context.Context, az acl.Authorizer, r *catalog.Register) (bool, error) {
	if db := s.catalog.Log.DB(); enrollment.Removals.Empty(db) || !enrollment.IsEvicted(db.ReadUnwatched(), r.Node, r.ID) {
		return s.catalog.Register(ctx, az, r)
	}
	if err := s.catalog.AuthorizeRegister(az, r); err != nil {
		return false, err
	}
	return false, rpc.Errorf(rpc.Conflict, "the host %s with the node ID %s was removed from the cluster", r.Node, r.ID)
}
