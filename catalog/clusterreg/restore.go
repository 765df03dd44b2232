package clusterreg

import (
	"context"
	"math"
	"slices"
	"strings"

	"golang.org/x/sync/semaphore"

	"lictor/catalog"
	"lictor/internal/state"
)

const (
	// restoredPrefix begins the ID of the check that keeps an instance without checks out of discovery after a snapshot restore.
	restoredPrefix = "_restored:"

	restoredOutput = "Restored from a snapshot, and not known to be running. The next heartbeat or check result replaces this status."
	markerOutput   = "Restored from a snapshot, and not known to be running. Register the service again, or deregister this check."
)

// Restores keeps the current cluster registrations across a snapshot restore, as an agent keeps its own. It implements
// raftstore.Carrier.
type Restores struct {
	gate *semaphore.Weighted // a restore holds all of it, and each request that a restore would lose holds 1
}

const wholeGate = math.MaxInt64

// NewRestores returns the Restores of a server.
func NewRestores() *Restores { return &Restores{semaphore.NewWeighted(wholeGate)} }

// HasRows reports whether the state has cluster registrations.
func (*Restores) HasRows(tx *state.Tx) bool { return catalog.HasNode(tx, Node) }

// IsRow reports whether a row is Node.
func (*Restores) IsRow(row state.Row) bool {
	n, ok := row.(*catalog.Node)
	return ok && strings.EqualFold(n.Node, Node)
}

// Pause waits for the registrations and deregistrations in flight, and refuses others until resume is called.
func (r *Restores) Pause() (resume func()) {
	_ = r.gate.Acquire(context.Background(), wholeGate) // fails only if the context ends
	return func() { r.gate.Release(wholeGate) }
}

// begin starts a registration or deregistration. During a restore it returns state.ErrNoLeader, which the caller's agent retries.
func (r *Restores) begin() (end func(), err error) {
	if !r.gate.TryAcquire(1) {
		return nil, state.ErrNoLeader
	}
	return func() { r.gate.Release(1) }, nil
}

// Carry copies the current instances to the snapshot in tx, and makes those that only the snapshot has critical.
func (*Restores) Carry(tx, current *state.Tx) {
	if node := catalog.FindNode(current, Node); node != nil {
		_, _ = catalog.PutNode(tx, node) // only a node with an ID can conflict
		copyChecks(tx, current, &catalog.Instance{Node: Node})
		for i := range catalog.InstancesOn(current, Node) {
			catalog.PutInstance(tx, Node, i)
			copyChecks(tx, current, i)
			deleteDigest(tx, i.ID)
			if d := digests.Get(current, key(i.ID)); d != nil {
				digests.Insert(tx, d)
			}
		}
	}
	for i := range catalog.InstancesOn(tx, Node) {
		if catalog.FindInstance(current, Node, i.ID) == nil {
			markRestored(tx, i)
		}
	}
}

// copyChecks gives an instance in tx the checks and definitions that it has in current. An instance without an ID means the node.
func copyChecks(tx, current *state.Tx, i *catalog.Instance) {
	for _, old := range slices.Collect(catalog.ChecksOf(tx, i)) {
		if catalog.FindCheck(current, Node, old.CheckID) == nil {
			catalog.RemoveCheck(tx, Node, old.CheckID)
		}
	}
	for c := range catalog.ChecksOf(current, i) {
		catalog.PutCheck(tx, Node, c)
		if d := definitions.Get(current, key(c.CheckID)); d != nil {
			definitions.Insert(tx, d)
		} else if old := definitions.Get(tx, key(c.CheckID)); old != nil {
			definitions.Delete(tx, old)
		}
	}
}

// markRestored makes an instance critical until it proves to be alive.
func markRestored(tx *state.Tx, i *catalog.Instance) {
	checked := false
	for c := range catalog.ChecksOf(tx, i) {
		if definitions.Get(tx, key(c.CheckID)) == nil {
			continue
		}
		row := *c
		row.Status, row.Output = catalog.Critical, restoredOutput
		catalog.PutCheck(tx, Node, &row)
		checked = true
	}
	if !checked {
		catalog.PutCheck(tx, Node, &catalog.Check{CheckID: restoredPrefix + i.ID, Name: "Restored from a snapshot", ServiceID: i.ID,
			Status: catalog.Critical, Output: markerOutput})
	}
}

// clearRestored removes the check that markRestored added, for an instance that was just registered.
func (s *Service) clearRestored(ctx context.Context, serviceID string) error {
	id := restoredPrefix + serviceID
	if catalog.FindCheck(s.Log.DB().ReadUnwatched(), Node, id) == nil {
		return nil
	}
	_, err := s.Log.Apply(ctx, &catalog.Deregister{Node: Node, CheckID: id})
	return err
}
