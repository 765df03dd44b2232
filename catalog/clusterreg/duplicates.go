package clusterreg

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// sweepInterval is how often Duplicates evicts the history of removed checks.
const sweepInterval = time.Minute

// DisputedPrefix and a service ID form the ID of a check that describes a dispute. Such checks are never stored; see
// Selection.Disputes.
const DisputedPrefix = "_disputed:"

// Duplicates tracks the IDs that a second instance was refused, and rejects that instance's heartbeats if it can identify them.
// It lives in the leader's memory, with one entry for each TTL check. See dispute.go for the rules.
type Duplicates struct {
	DB     *state.DB
	Logger *slog.Logger

	mu     sync.Mutex                   // guards checks and its entries
	checks map[string]*heartbeatHistory // by key; nil unless Run is active
}

// A sender is what a request reveals about its client.
type sender struct {
	source string // host of the client, or of a load balancer
	token  string // accessor ID
}

func senderOf(ctx context.Context, az acl.Authorizer) sender {
	return sender{source: rpc.SourceOf(ctx), token: az.Accessor()}
}

// Run tracks heartbeats until ctx is done. Only the leader calls it. The history of an earlier term has gaps, so it is dropped.
func (d *Duplicates) Run(ctx context.Context) {
	d.reset(map[string]*heartbeatHistory{})
	defer d.reset(nil)
	for retry.Sleep(ctx, sweepInterval) == nil {
		d.sweep()
	}
}

func (d *Duplicates) reset(checks map[string]*heartbeatHistory) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.checks = checks
}

func (d *Duplicates) sweep() {
	d.mu.Lock()
	defer d.mu.Unlock()
	tx := d.DB.ReadUnwatched()
	maps.DeleteFunc(d.checks, func(k string, _ *heartbeatHistory) bool { return definitions.Get(tx, k) == nil })
}

// history returns the entry of a check, which it creates if necessary. The caller holds mu.
func (d *Duplicates) history(checkID string) *heartbeatHistory {
	h := d.checks[key(checkID)]
	if h == nil {
		h = &heartbeatHistory{}
		if d.checks != nil {
			d.checks[key(checkID)] = h
		}
	}
	return h
}

// registered records an accepted registration. A check that is registered by itself may come from a duplicate, so it changes
// nothing about a dispute over its instance.
func (d *Duplicates) registered(r *Register, from sender) {
	i := catalog.FindInstance(d.DB.ReadUnwatched(), Node, r.Instance.ID)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range r.Checks {
		if i == nil || !c.Definition.IsTTL() {
			continue
		}
		if h := d.history(c.Row.CheckID); !r.ChecksOnly || !h.isDisputed(i) {
			h.registered(i, from)
		}
	}
}

// refused records that a duplicate at address was refused the holder's ID.
func (d *Duplicates) refused(tx *state.Tx, holder *catalog.Instance, address string, from sender) {
	d.mu.Lock()
	defer d.mu.Unlock()
	opened := false
	for c := range catalog.ChecksOf(tx, holder) {
		if c.Type != catalog.TypeTTL {
			continue
		}
		if d.history(c.CheckID).refused(holder, address, from, time.Now()) {
			opened = true
		}
	}
	if opened {
		d.Logger.Warn("refused a cluster registration whose service ID is in use at another address: give each instance its own ID",
			"service", holder.Service, "id", holder.ID, "holder", holder.Address, "refused", address)
	}
}

// appendDispute appends a check that describes the dispute over an instance's ID, if there is one.
func (d *Duplicates) appendDispute(checks []*catalog.Check, tx *state.Tx, i *catalog.Instance) []*catalog.Check {
	own := slices.Collect(catalog.ChecksOf(tx, i)) // may wait for a turn, and heartbeats need mu
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range own {
		h := d.checks[key(c.CheckID)]
		if h == nil || !h.isDisputed(i) || time.Since(h.dispute.duplicateSeen) > disputeRetention {
			continue
		}
		output := fmt.Sprintf("service ID %q is disputed: it is registered at %s, and an instance at %s was refused it %s ago",
			i.ID, i.Address, h.dispute.duplicate.address, time.Since(h.dispute.duplicateSeen).Round(time.Second))
		return append(checks, &catalog.Check{Node: Node, CheckID: DisputedPrefix + i.ID, Name: "Disputed service ID",
			Status: catalog.Passing, Output: output, ServiceID: i.ID, ServiceName: i.Service})
	}
	return checks
}

// judge decides about a heartbeat for a TTL check, and records it.
func (d *Duplicates) judge(def *Definition, from sender, expired bool) verdict {
	d.mu.Lock()
	defer d.mu.Unlock()
	b := beat{from: from, at: time.Now(), ttl: time.Duration(def.Target.TTL), expired: expired}
	return d.history(def.CheckID).judge(b)
}

// checkSender fails for a heartbeat that comes from a refused duplicate. Once the holder is gone, it deregisters the holder.
// Unlike an expiry, that outlasts a leader change, and the 404 response makes many clients register again.
func (s *Service) checkSender(ctx context.Context, tx *state.Tx, checkID string, from sender) error {
	row, def := catalog.FindCheck(tx, Node, checkID), definitions.Get(tx, key(checkID))
	if row == nil || def == nil || !def.IsTTL() {
		return nil
	}
	v := s.Duplicates.judge(def, from, row.Status == catalog.Critical && s.TTLs.hasExpired(checkID))
	if v == accept {
		return nil
	}
	if v == refuse || maintenanceOf(tx, row.ServiceID) != nil { // deregistering would end the maintenance mode
		return rpc.Errorf(rpc.Conflict, "Check ID %q belongs to an instance at another address, and this client's registration was refused: "+
			"register again, or choose an ID that is unique in the datacenter", checkID)
	}
	if err := s.deregisterUnlessChanged(ctx, row); err != nil {
		return err
	}
	s.Duplicates.Logger.Warn("deregistered service: its TTL expired while another address claimed its ID", "node", Node, "id", row.ServiceID)
	return errUnknownCheck(checkID)
}
