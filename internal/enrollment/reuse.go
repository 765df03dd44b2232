package enrollment

import (
	"context"
	"strings"
	"time"

	"lictor/gossip"
	"lictor/internal/foundation/retry"
	"lictor/internal/state"
)

const (
	leavesInterval = 10 * time.Second
	leavesBatch    = 1000
)

// mayReuseName reports whether the join token gives the requester the recorded name at any address.
func (a *admission) mayReuseName() bool {
	return a.hasSameToken() && a.joinToken.ReuseNames && a.old.leftGracefully(a.member)
}

// leftGracefully takes the member with the host's name, or nil. Until a new host joins gossip, that is its predecessor.
func (h *Host) leftGracefully(m *gossip.Member) bool {
	if m == nil {
		return h.Left
	}
	return m.Status == gossip.StatusLeft && h.Renewed && (h.NodeID == "" || strings.EqualFold(h.NodeID, m.Meta.ID))
}

// RecordLeaves is the leader task that persists which hosts have left, if their join token reuses names. Gossip loses that when it
// reaps the member or the server restarts, and an absent host may as well have failed. It returns when ctx is done.
func (s *Service) RecordLeaves(ctx context.Context) {
	for retry.Sleep(ctx, leavesInterval) == nil {
		if err := s.recordLeaves(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("failed to record which hosts have left", "error", err)
		}
	}
}

func (s *Service) recordLeaves(ctx context.Context) error {
	if s.planLeaves(s.cfg.Log.DB().ReadUnwatched()) == nil { // usually, so it takes no lock
		return nil
	}
	return s.write(ctx, exclusive, func(tx *state.Tx) (*Change, error) { return s.planLeaves(tx), nil })
}

func (s *Service) planLeaves(tx *state.Tx) *Change {
	reusing := map[string]bool{}
	for t := range JoinTokens.All(tx) {
		if t.ReuseNames {
			reusing[t.ID] = true
		}
	}
	if len(reusing) == 0 {
		return nil
	}
	var changed []Host
	for h := range Hosts.All(tx) {
		if reusing[h.JoinTokenID] && len(changed) < leavesBatch && h.Left != h.leftGracefully(s.member(h.Node)) {
			next := *h
			next.Left = !h.Left
			changed = append(changed, next)
		}
	}
	if len(changed) == 0 {
		return nil
	}
	return &Change{Hosts: changed}
}
