package catalog

import (
	"reflect"
	"strings"

	"lictor/internal/state"
)

// FindInstance returns the instance with this ID on a node, or nil.
func FindInstance(tx *state.Tx, node, id string) *Instance {
	return instances.Get(tx, state.FoldKey(node, id))
}

// same reports whether writing i over old would be a no-op.
func (i *Instance) same(old *Instance) bool {
	if old == nil {
		return false
	}
	a, b := *i, *old
	a.CreateIndex, a.ModifyIndex = 0, 0
	b.CreateIndex, b.ModifyIndex = 0, 0
	a.nilEmptyFields()
	b.nilEmptyFields()
	return reflect.DeepEqual(&a, &b)
}

// nilEmptyFields prepares an instance for comparison. It sets empty slices and maps to nil where the API omits them, so that
// clients cannot see the difference.
func (i *Instance) nilEmptyFields() {
	if len(i.TaggedAddresses) == 0 {
		i.TaggedAddresses = nil
	}
	if len(i.Proxy.Upstreams) == 0 {
		i.Proxy.Upstreams = nil
	}
	if len(i.Proxy.Config) == 0 {
		i.Proxy.Config = nil
	}
	if len(i.Proxy.Expose.Paths) == 0 {
		i.Proxy.Expose.Paths = nil
	}
}

// PutInstance writes an instance and returns the stored row. The node must exist. It emits ServiceRemoved if the instance had
// another service name.
func PutInstance(tx *state.Tx, node string, i *Instance) *Instance {
	row := *i
	row.Node, row.Connect.PeerMeta = node, nil
	if row.Weights == nil {
		row.Weights = &Weights{Passing: 1, Warning: 1}
	}
	addVirtualIP(tx, &row)
	old := FindInstance(tx, node, row.ID)
	if row.same(old) {
		return old
	}
	row.CreateIndex, row.ModifyIndex = tx.Index(), tx.Index()
	if old != nil {
		row.CreateIndex = old.CreateIndex
	}
	instances.Insert(tx, &row)
	recordUsage(tx, old, &row)
	touch(tx, onNodeIndex, node)
	row.touch(tx)
	if old != nil {
		old.detach(tx)
	} else if row.ID != "" {
		restoreMaintenance(tx, node, row.ID)
	}
	if old != nil && !strings.EqualFold(old.Service, row.Service) {
		tx.Emit(ServiceRemoved{Node: old.Node, ServiceID: old.ID, Service: old.Service})
		old.emitChange(tx, Deregistration)
	}
	if old == nil || !strings.EqualFold(old.Service, row.Service) {
		row.emitChange(tx, Registration)
	}
	return &row
}

// touch advances the query indexes of the instance's service and of its mesh destination.
func (i *Instance) touch(tx *state.Tx) {
	touch(tx, serviceIndex, i.Service)
	if destination := i.Destination(); destination != "" {
		touch(tx, connectIndex, destination)
	}
}

// detach cleans up after the row i was replaced or removed. It advances the query indexes of its service and mesh destination, and
// drops the indexes and virtual IPs that are no longer in use.
func (i *Instance) detach(tx *state.Tx) {
	touchOrDrop(tx, serviceIndex, i.Service, instances.First(tx, "service", state.FoldKey(i.Service)) != nil)
	freeUnusedVirtualIP(tx, i.Service)
	if destination := i.Destination(); destination != "" {
		touchOrDrop(tx, connectIndex, destination, instances.First(tx, "connect", state.FoldKey(destination)) != nil)
		freeUnusedVirtualIP(tx, destination)
	}
}

// touchOrDrop advances a query index if it still covers any rows, and otherwise removes it.
func touchOrDrop(tx *state.Tx, kind, name string, exists bool) {
	if exists {
		touch(tx, kind, name)
	} else {
		tx.RemoveIndex(kind + strings.ToLower(name))
	}
}

// HasService reports whether a service has any instance.
func HasService(tx *state.Tx, name string) bool {
	return instances.First(tx, "service", state.FoldKey(name)) != nil
}

// RemoveInstance removes an instance and its checks, if it exists, and emits ServiceRemoved.
func RemoveInstance(tx *state.Tx, node, id string) {
	if i := FindInstance(tx, node, id); i != nil {
		removeInstance(tx, i)
		dropMaintenanceRequest(tx, node, id)
	}
}

func removeInstance(tx *state.Tx, i *Instance) {
	for c := range checks.Each(tx, "owner", state.FoldKey(i.Node, i.ID)) {
		removeCheck(tx, c)
	}
	instances.Delete(tx, i)
	recordUsage(tx, i, nil)
	touch(tx, onNodeIndex, i.Node)
	i.detach(tx)
	i.emitChange(tx, Deregistration)
	tx.Emit(ServiceRemoved{Node: i.Node, ServiceID: i.ID, Service: i.Service})
}

// CountProxiesWithoutAgent counts the sidecars and gateways on nodes that are not gossip members.
func CountProxiesWithoutAgent(tx *state.Tx) (n int) {
	for i := range instances.Prefix(tx, "kind", "") {
		if FindCheck(tx, i.Node, SerfHealth) == nil {
			n++
		}
	}
	return n
}
