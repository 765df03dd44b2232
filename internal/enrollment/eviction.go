package enrollment

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/foundation/reason"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Raft, gossip and the catalog know an agent by its node name and node ID, not by its token. So a removal has a second row, the
// eviction, with the key "node/ID/NAME" and the same Time.
const evictionPrefix = "node/"

const (
	maxPublishedEvictions = 1000 // that every agent receives; the leader enforces all
	// evictionWait covers gossip's failure detection.
	evictionWait = 45 * time.Second
	// evictedSubject accompanies reason.PermissionDenied. It is part of the RPC protocol.
	evictedSubject = "removed-host"
)

func evictionKey(node, id string) string { return evictionPrefix + strings.ToLower(id+"/"+node) }

// eviction returns the second row of a removal.
func (r Removal) eviction(id string) Removal {
	r.TokenHash = evictionKey(r.Node, id)
	return r
}

// NodeID returns the node ID of an eviction, and "" for any other row.
func (r *Removal) NodeID() string {
	rest, ok := strings.CutPrefix(r.TokenHash, evictionPrefix)
	if !ok {
		return ""
	}
	id, _, _ := strings.Cut(rest, "/")
	return id
}

// IsEvicted reports whether an agent was removed. That ends while a host of the same name has, or may have, the same node ID.
func IsEvicted(tx *state.Tx, node, id string) bool {
	if id == "" || Removals.Get(tx, evictionKey(node, id)) == nil {
		return false
	}
	h := FindHost(tx, node)
	return h == nil || (h.NodeID != "" && !strings.EqualFold(h.NodeID, id))
}

// NeedsNodeID reports whether a host should renew, because a removal of its name has no effect until its node ID is recorded.
func NeedsNodeID(tx *state.Tx, node string) bool {
	h := FindHost(tx, node)
	return h != nil && h.NodeID == "" && count(removalsOf(tx, node)) > 0
}

// Evictions returns the evictions that are in effect, newest first.
func Evictions(tx *state.Tx) (all []*Removal) {
	for r := range Removals.Prefix(tx, "id", evictionPrefix) {
		if IsEvicted(tx, r.Node, r.NodeID()) {
			all = append(all, r)
		}
	}
	slices.SortStableFunc(all, func(a, b *Removal) int { return cmp.Compare(b.Time, a.Time) })
	return all
}

// evictedFingerprints returns Roots.Evicted and its index.
func evictedFingerprints(tx *state.Tx) (fingerprints []uint64, index uint64) {
	all := Evictions(tx)
	for _, r := range all[:min(len(all), maxPublishedEvictions)] {
		fingerprints = append(fingerprints, gossip.Fingerprint(r.Node, r.NodeID()))
	}
	for range Removals.All(tx) {
		return fingerprints, version(tx.Unwatched())
	}
	return nil, 0
}

// nodeIDOf returns a host's node ID, or "". Without a recorded one, an agent with its name counts only at its address.
func (s *Service) nodeIDOf(tx *state.Tx, h *Host) string {
	if h.NodeID != "" {
		return h.NodeID
	}
	isAt := func(address string) bool { return h.Address == address || h.Address == "" } // as for a new founder, or behind a load balancer
	if m := s.member(h.Node); m != nil && isAt(m.Addr.String()) {
		return m.Meta.ID
	}
	if n := catalog.FindNode(tx, h.Node); n != nil && isAt(n.Address) {
		return n.ID
	}
	return ""
}

// incompleteRemoval returns the last removal of a member's name if it has no eviction, so that the member may be the removed host.
func incompleteRemoval(tx *state.Tx, m *gossip.Member) (last *Removal) {
	if m == nil || FindHost(tx, m.Name) != nil || IsEvicted(tx, m.Name, m.Meta.ID) {
		return nil
	}
	for r := range removalsOf(tx, m.Name) {
		if last == nil || r.Time > last.Time || (r.Time == last.Time && r.NodeID() != "") {
			last = r
		}
	}
	if last == nil || last.NodeID() != "" {
		return nil
	}
	return last
}

// mayBeRemoved reports whether a member is evicted, or has the name of an incomplete removal.
func mayBeRemoved(tx *state.Tx, m *gossip.Member) bool {
	return IsEvicted(tx, m.Name, m.Meta.ID) || incompleteRemoval(tx, m) != nil
}

// incompleteRemovals returns the members whose removal an operator has to repeat.
func (s *Service) incompleteRemovals(tx *state.Tx) (names []string) {
	for _, m := range s.cfg.LAN.Members() {
		if r := incompleteRemoval(tx, &m); r != nil && (isAlive(&m) || (r.Blocked && !hasDeparted(&m))) {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

// awaitEvictions waits until gossip has dropped the removed hosts. A keyring operation needs a response from each live member.
func (s *Service) awaitEvictions(ctx context.Context) error {
	for start := time.Now(); ; {
		var alive []string
		for _, r := range Evictions(s.cfg.Log.DB().ReadUnwatched()) {
			if m := s.member(r.Node); isAlive(m) && strings.EqualFold(m.Meta.ID, r.NodeID()) {
				alive = append(alive, m.Name)
			}
		}
		if len(alive) == 0 {
			return nil
		}
		if time.Since(start) >= evictionWait || retry.Sleep(ctx, hostsPoll) != nil {
			return rpc.Errorf(rpc.Conflict, "these removed hosts would receive the new key from agents that are not enrolled: %s. "+
				"Stop them, and try again", listNames(alive))
		}
	}
}

// removedError refuses a request with the agent token of a removed host.
func (r *Request) removedError(tx *state.Tx) error {
	err := denied("this host was removed from the cluster: run lictor cluster remove -free %s, and then lictor cluster join on the host", r.Node)
	if Removals.Get(tx, evictionKey(r.Node, r.NodeID)) == nil {
		return err
	}
	return reason.WithSubject(err, reason.PermissionDenied, evictedSubject)
}

// IsEviction reports whether an error of EnrollMethod tells the agent to withdraw from the cluster.
func IsEviction(err error) bool {
	kind, subject := reason.Get(err)
	return kind == reason.PermissionDenied && subject == evictedSubject
}
