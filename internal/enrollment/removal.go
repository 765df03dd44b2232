package enrollment

import (
	"cmp"
	"context"
	"slices"
	"time"

	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o removal_gen.go -tests=false -io=false

// A Removal records a removed host. It remains after the name is freed, so that the old agent cannot enroll again by itself.
type Removal struct {
	Node      string
	TokenHash string `json:"-"`
	Blocked   bool
	Time      acl.Timestamp
}

// A RemoveRequest removes a host.
type RemoveRequest struct {
	Node  string
	Free  bool // let another host take the name; also works after an earlier removal
	Force bool // remove a server that is alive
}

// Removed is the result of a removal.
type Removed struct {
	Host      *Host        `json:",omitempty"` // absent if the host had been removed before
	JoinToken *TokenRecord `json:",omitempty"` // the token that it joined with, if that is still valid
	Blocked   bool         // no host can take the name
}

// Remove serves RemoveMethod. It requires acl:write and operator:write.
func (s *Service) Remove(ctx context.Context, az acl.Authorizer, r *RemoveRequest) (result Removed, err error) {
	if err := requireAdmin(az); err != nil {
		return result, err
	}
	err = s.update(ctx, func(tx *state.Tx, _ *Cluster) (*Change, error) {
		result = Removed{Blocked: !r.Free}
		h := FindHost(tx, r.Node)
		if h == nil {
			return setBlocked(tx, r)
		}
		if h.Role == RoleServer && isAlive(s.member(h.Node)) && !r.Force {
			return nil, rpc.Errorf(rpc.Conflict, "the server %s is alive: run lictor leave on it first, or use -force", h.Node)
		}
		result.Host = new(h.redacted())
		if t := JoinTokens.Get(tx, h.JoinTokenID); t != nil && t.valid() {
			result.JoinToken = new(t.redacted())
		}
		evicted, err := evictRemoval(tx)
		return &Change{DeleteHosts: []string{h.Node}, DeleteRemovals: evicted, Removals: []Removal{h.removal(!r.Free)}}, err
	})
	if err != nil {
		return Removed{}, err
	}
	s.cfg.Logger.Info("removed host", "node", r.Node, "blocked", result.Blocked, "accessor", az.Accessor())
	if m := s.member(r.Node); m != nil && m.Status == gossip.StatusFailed {
		if err := s.cfg.LAN.ForceLeave(ctx, m.Name, false); err != nil {
			s.cfg.Logger.Warn("failed to force-leave a removed host; run lictor force-leave", "node", m.Name, "error", err)
		}
	}
	return result, nil
}

func (h *Host) removal(blocked bool) Removal {
	return Removal{Node: h.Node, TokenHash: h.TokenHash, Blocked: blocked, Time: acl.TimestampOf(time.Now())}
}

// setBlocked frees or blocks the name of a host that was removed before.
func setBlocked(tx *state.Tx, r *RemoveRequest) (*Change, error) {
	change := new(Change)
	for old := range removalsOf(tx, r.Node) {
		removal := *old
		removal.Blocked = !r.Free
		change.Removals = append(change.Removals, removal)
	}
	if len(change.Removals) == 0 {
		return nil, rpc.Errorf(rpc.NotFound, "no host is enrolled as %.128q: see lictor cluster status", r.Node)
	}
	return change, nil
}

// evictRemoval returns the key of the oldest freed removal if the table is full.
func evictRemoval(tx *state.Tx) ([]string, error) {
	all := slices.Collect(Removals.All(tx))
	if len(all) < maxRemovals {
		return nil, nil
	}
	if all = slices.DeleteFunc(all, func(r *Removal) bool { return r.Blocked }); len(all) == 0 {
		return nil, rpc.Errorf(rpc.Conflict, "%d names are blocked: free one with lictor cluster remove -free", maxRemovals)
	}
	return []string{slices.MinFunc(all, func(a, b *Removal) int { return cmp.Compare(a.Time, b.Time) }).TokenHash}, nil
}

const (
	pruneInterval = time.Hour // also the time that agents have to return after an outage of the servers
	pruneBatch    = 1000
)

// Prune is the leader task that limits the records of departed client agents. It returns when ctx is done.
func (s *Service) Prune(ctx context.Context) {
	for retry.Sleep(ctx, pruneInterval) == nil {
		if Hosts.Empty(s.cfg.Log.DB()) {
			continue
		}
		if err := s.write(ctx, exclusive, s.planPrune); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("failed to prune the records of departed hosts", "error", err)
		}
	}
}

func (s *Service) planPrune(tx *state.Tx) (*Change, error) {
	var departed []*Host
	crowded := count(Hosts.All(tx)) > crowdedHosts
	for h := range Hosts.Each(tx, "role", state.Key(RoleClient)) {
		if (crowded || isPast(h.NotAfter)) && hasDeparted(s.member(h.Node)) {
			departed = append(departed, h)
		}
	}
	if len(departed) <= maxDeparted {
		return nil, nil
	}
	slices.SortFunc(departed, func(a, b *Host) int { return cmp.Compare(a.NotAfter, b.NotAfter) })
	change := new(Change)
	for _, h := range departed[:min(len(departed)-maxDeparted, pruneBatch)] {
		change.DeleteHosts = append(change.DeleteHosts, h.Node)
	}
	s.cfg.Logger.Info("pruning the records and tokens of departed hosts", "hosts", len(change.DeleteHosts))
	return change, nil
}

func hasDeparted(m *gossip.Member) bool { return m == nil || m.Status == gossip.StatusLeft }
