package enrollment

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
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
	TokenHash string `json:"-"` // or the key of an eviction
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
	Federated bool         `json:",omitempty" msg:"Federated,omitempty"` // a server also had the WAN gossip key and its datacenter's credentials

	// The HTTP handler derives NodeIDUnknown from Host.NodeID, which JSON omits.
	NodeIDUnknown bool `json:",omitempty" msg:"-"` // repeat the removal if the host returns
}

// Remove serves RemoveMethod. It requires acl:write and operator:write.
func (s *Service) Remove(ctx context.Context, az acl.Authorizer, r *RemoveRequest) (result Removed, err error) {
	if err := requireAdmin(az); err != nil {
		return result, err
	}
	var id string
	err = s.update(ctx, func(tx *state.Tx, c *Cluster) (*Change, error) {
		result = Removed{Blocked: !r.Free, Federated: c.Federation != nil}
		h := FindHost(tx, r.Node)
		if h == nil {
			return s.planRepeat(ctx, tx, r)
		}
		if h.Role == RoleServer && isAlive(s.member(h.Node)) && !r.Force {
			return nil, rpc.Errorf(rpc.Conflict, "the server %s is alive: run lictor leave on it first, or use -force", h.Node)
		}
		result.Host = new(h.redacted())
		if t := JoinTokens.Get(tx, h.JoinTokenID); t != nil && t.valid() {
			result.JoinToken = new(t.redacted())
		}
		id = s.nodeIDOf(tx, h)
		result.Host.NodeID = id
		if r.Force && r.Free && strings.EqualFold(h.Node, s.cfg.Node) && s.cfg.Voters() == 1 { // the only voter is the leader
			return s.planWithoutEviction(ctx, tx, h, id)
		}
		return s.planRemoval(ctx, tx, h.removal(!r.Free), id)
	})
	if err != nil {
		return Removed{}, err
	}
	s.cfg.Logger.Info("removed host", "node", r.Node, "blocked", result.Blocked, "accessor", az.Accessor())
	if err := s.cfg.Evict(ctx); err != nil {
		return Removed{}, fmt.Errorf("the removal is recorded, and the leader will complete it: %w", err)
	}
	if m := s.member(r.Node); m != nil && m.Status == gossip.StatusFailed && (id == "" || id == m.Meta.ID) {
		if err := s.cfg.LAN.ForceLeave(ctx, m.Name, false); err != nil {
			s.cfg.Logger.Warn("failed to force-leave a removed host; run lictor force-leave", "node", m.Name, "error", err)
		}
	}
	return result, nil
}

func (h *Host) removal(blocked bool) Removal {
	return Removal{Node: h.Node, TokenHash: h.TokenHash, Blocked: blocked, Time: acl.TimestampOf(time.Now())}
}

// planRemoval removes a host, and evicts it unless its node ID is unknown.
func (s *Service) planRemoval(ctx context.Context, tx *state.Tx, r Removal, id string) (*Change, error) {
	oldest, err := oldestRemoval(tx)
	change := &Change{DeleteHosts: []string{r.Node}, DeleteRemovals: oldest, Removals: []Removal{r}}
	if err != nil || id == "" {
		return change, err
	}
	change.Removals = append(change.Removals, r.eviction(id))
	return change, s.cfg.PrepareEviction(ctx, r.Node, id)
}

// planWithoutEviction deletes only a host's record and tokens, so that it can join again for new ones.
func (s *Service) planWithoutEviction(ctx context.Context, tx *state.Tx, h *Host, id string) (*Change, error) {
	change, err := s.planRemoval(ctx, tx, h.removal(false), "")
	if earlier := Removals.Get(tx, evictionKey(h.Node, id)); earlier != nil { // it would apply again without the record
		change.DeleteRemovals = append(change.DeleteRemovals, earlier.TokenHash)
	}
	return change, err
}

// planRepeat frees or blocks the name of a host that was removed before. Blocking also completes a removal without an eviction.
func (s *Service) planRepeat(ctx context.Context, tx *state.Tx, r *RemoveRequest) (*Change, error) {
	change := new(Change)
	for old := range removalsOf(tx, r.Node) {
		removal := *old
		removal.Blocked = !r.Free
		change.Removals = append(change.Removals, removal)
	}
	if len(change.Removals) == 0 {
		return nil, rpc.Errorf(rpc.NotFound, "no host is enrolled as %.128q: see lictor cluster status", r.Node)
	}
	m := s.member(r.Node)
	last := incompleteRemoval(tx, m)
	if last == nil || r.Free || m.Meta.ID == "" {
		return change, nil
	}
	eviction := last.eviction(m.Meta.ID)
	eviction.Blocked = true
	change.Removals = append(change.Removals, eviction)
	return change, s.cfg.PrepareEviction(ctx, m.Name, m.Meta.ID)
}

// oldestRemoval returns the keys of the oldest freed removal if the table is full.
func oldestRemoval(tx *state.Tx) ([]string, error) {
	all := slices.DeleteFunc(slices.Collect(Removals.All(tx)), func(r *Removal) bool { return r.NodeID() != "" })
	if len(all) < maxRemovals {
		return nil, nil
	}
	if all = slices.DeleteFunc(all, func(r *Removal) bool { return r.Blocked }); len(all) == 0 {
		return nil, rpc.Errorf(rpc.Conflict, "%d names are blocked: free one with lictor cluster remove -free", maxRemovals)
	}
	oldest := slices.MinFunc(all, func(a, b *Removal) int { return cmp.Compare(a.Time, b.Time) })
	var keys []string
	for r := range removalsOf(tx, oldest.Node) {
		if r.Time <= oldest.Time {
			keys = append(keys, r.TokenHash)
		}
	}
	return keys, nil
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
	s.cfg.Logger.Info("pruning the records and tokens of departed hosts", "hosts", len(change.DeleteHosts),
		"reason", fmt.Sprintf("more than %d client agents have left or were reaped", maxDeparted))
	return change, nil
}

func hasDeparted(m *gossip.Member) bool { return m == nil || m.Status == gossip.StatusLeft }
