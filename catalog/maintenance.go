package catalog

import (
	"cmp"
	"strings"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o maintenance_gen.go -tests=false -io=false

// Maintenance mode is a critical check that never runs. The IDs and texts match Consul's.
const (
	TypeMaintenance          = "maintenance"
	NodeMaintenanceID        = "_node_maintenance"
	ServiceMaintenancePrefix = "_service_maintenance:"

	defaultNodeReason    = "Maintenance mode is enabled for this node, but no reason was provided. This is a default message."
	defaultServiceReason = "Maintenance mode is enabled for this service, but no reason was provided. This is a default message."
)

// MaintenanceCheck returns the maintenance check of an instance, or of a node if serviceID is "". An empty reason selects a
// default text.
func MaintenanceCheck(serviceID, reason string) *Check {
	c := &Check{CheckID: NodeMaintenanceID, Name: "Node Maintenance Mode", Notes: cmp.Or(reason, defaultNodeReason),
		Status: Critical, Type: TypeMaintenance, ServiceID: serviceID}
	if serviceID != "" {
		c.CheckID, c.Name, c.Notes = ServiceMaintenancePrefix+serviceID, "Service Maintenance Mode", cmp.Or(reason, defaultServiceReason)
	}
	return c
}

// A MaintenanceRequest is a change of maintenance mode that the catalog already shows and the node's agent has yet to
// acknowledge. Until then, Register and Deregister leave the maintenance check alone. A request outlives its node's catalog
// entry, so that an agent that has left comes back drained.
type MaintenanceRequest struct {
	Node      string
	NodeID    string // an agent with another ID is not affected
	ServiceID string // "" for the whole node
	Service   string // the instance's service name, for ACLs
	Enable    bool
	Reason    string
	Index     uint64 // Raft index of the request
}

// maxMaintenanceRequests limits the table. Only agents that are down or lack a token leave requests in it.
const maxMaintenanceRequests = 4096

var maintenanceRequests = state.NewTable("maintenance-requests", func(r *MaintenanceRequest) string {
	return maintenanceKey(r.Node, r.ServiceID)
})

func maintenanceKey(node, serviceID string) string { return state.FoldKey(node, serviceID) }

// SetMaintenance is the command that adds or removes the maintenance check of an instance or node, and the argument of
// SetMaintenanceMethod.
type SetMaintenance struct {
	Node      string
	ServiceID string // "" for the whole node
	Enable    bool
	Reason    string // ignored if maintenance mode is already enabled

	// The server sets the remaining fields.
	Service string // the service name for which the caller was authorized
	AgentID string // node ID of the agent that must adopt the change; "" for a node without an agent
}

// Apply returns no result. It fails without changes if the target is gone, or if too many requests are pending.
func (m *SetMaintenance) Apply(tx *state.Tx) (any, error) {
	r := &MaintenanceRequest{Node: m.Node, NodeID: m.AgentID, ServiceID: m.ServiceID, Service: m.Service, Enable: m.Enable, Index: tx.Index()}
	if m.ServiceID != "" {
		if i := FindInstance(tx, m.Node, m.ServiceID); i == nil || i.Service != m.Service {
			return nil, errUnknownInstance(m.Node, m.ServiceID)
		}
	} else if m.AgentID == "" && !HasNode(tx, m.Node) {
		return nil, errUnknownNode(m.Node)
	}
	if m.Enable {
		r.Reason = m.effectiveReason(tx)
	}
	if m.AgentID == "" {
		dropMaintenanceRequest(tx, m.Node, m.ServiceID)
	} else if err := r.insert(tx); err != nil {
		return nil, err
	}
	if HasNode(tx, m.Node) {
		r.writeCheck(tx)
	}
	return nil, nil
}

// effectiveReason returns the reason of the current maintenance, if there is one, and otherwise the requested one.
func (m *SetMaintenance) effectiveReason(tx *state.Tx) string {
	c := MaintenanceCheck(m.ServiceID, m.Reason)
	if old := FindCheck(tx, m.Node, c.CheckID); old != nil && old.Notes != "" {
		return old.Notes
	}
	if old := maintenanceRequests.Get(tx, maintenanceKey(m.Node, m.ServiceID)); old != nil && old.Enable {
		return old.Reason
	}
	return c.Notes
}

// insert stores the request. If the table is full, it evicts the oldest request of a node that is not in the catalog.
func (r *MaintenanceRequest) insert(tx *state.Tx) error {
	if maintenanceRequests.Get(tx, maintenanceKey(r.Node, r.ServiceID)) == nil && PendingMaintenanceCount(tx) >= maxMaintenanceRequests {
		var oldest *MaintenanceRequest
		for other := range maintenanceRequests.All(tx) {
			if (oldest == nil || other.Index < oldest.Index) && !HasNode(tx, other.Node) {
				oldest = other
			}
		}
		if oldest == nil {
			return rpc.Errorf(rpc.Limited, "%d maintenance requests are waiting for their agents: start those agents, or remove them with force-leave",
				maxMaintenanceRequests)
		}
		maintenanceRequests.Delete(tx, oldest)
	}
	maintenanceRequests.Insert(tx, r)
	return nil
}

// writeCheck makes the catalog show the request. Its node and instance must exist.
func (r *MaintenanceRequest) writeCheck(tx *state.Tx) {
	if c := MaintenanceCheck(r.ServiceID, r.Reason); r.Enable {
		PutCheck(tx, FindNode(tx, r.Node).Node, c)
	} else {
		RemoveCheck(tx, r.Node, c.CheckID)
	}
}

// AckMaintenance is the command that deletes pending requests, and the argument of AckMaintenanceMethod.
type AckMaintenance struct {
	Node    string
	Indexes []uint64 `msg:"Indexes,allownil"` // of the requests; one that has been replaced since stays
}

// Apply returns no result.
func (a *AckMaintenance) Apply(tx *state.Tx) (any, error) {
	for _, r := range a.requests(tx) {
		maintenanceRequests.Delete(tx, r)
	}
	return nil, nil
}

func (a *AckMaintenance) requests(tx *state.Tx) []*MaintenanceRequest {
	acked := make(map[uint64]bool, len(a.Indexes))
	for _, index := range a.Indexes {
		acked[index] = true
	}
	var all []*MaintenanceRequest
	for _, r := range MaintenanceRequestsOf(tx, a.Node) {
		if acked[r.Index] {
			all = append(all, r)
		}
	}
	return all
}

// PendingMaintenance is the result of PendingMaintenanceQuery.
type PendingMaintenance struct {
	Requests []*MaintenanceRequest `msg:"Requests,allownil"`
	Filtered bool                  // ACLs hid the request of an instance, which its service's token would see
}

// MaintenanceRequestsOf returns the pending requests of a node.
func MaintenanceRequestsOf(tx *state.Tx, node string) []*MaintenanceRequest {
	var all []*MaintenanceRequest
	for r := range maintenanceRequests.Prefix(tx, "id", state.FoldKey(node)) {
		all = append(all, r)
	}
	return all
}

// PendingMaintenanceCount returns the number of pending requests.
func PendingMaintenanceCount(tx *state.Tx) (n int) {
	for range maintenanceRequests.All(tx) {
		n++
	}
	return n
}

// maintenancePending reports whether a pending request governs the check with this ID.
func maintenancePending(tx *state.Tx, node, checkID string) bool {
	if !strings.HasPrefix(checkID, "_") {
		return false
	}
	id := strings.ToLower(checkID)
	serviceID, ok := strings.CutPrefix(id, ServiceMaintenancePrefix)
	if id == NodeMaintenanceID {
		serviceID = ""
	} else if !ok || serviceID == "" {
		return false
	}
	return maintenanceRequests.Get(tx, maintenanceKey(node, serviceID)) != nil
}

// restoreMaintenance writes the check of a pending request, when its node or instance returns to the catalog.
func restoreMaintenance(tx *state.Tx, node, serviceID string) {
	if r := maintenanceRequests.Get(tx, maintenanceKey(node, serviceID)); r != nil {
		r.writeCheck(tx)
	}
}

// dropForeignMaintenance deletes the requests for a previous agent with the node's name.
func dropForeignMaintenance(tx *state.Tx, n *Node) {
	for _, r := range MaintenanceRequestsOf(tx, n.Node) {
		if n.ID != "" && !strings.EqualFold(r.NodeID, n.ID) {
			maintenanceRequests.Delete(tx, r)
		}
	}
}

func dropMaintenanceRequest(tx *state.Tx, node, serviceID string) {
	if r := maintenanceRequests.Get(tx, maintenanceKey(node, serviceID)); r != nil {
		maintenanceRequests.Delete(tx, r)
	}
}

func errUnknownNode(node string) error { return rpc.Errorf(rpc.NotFound, "Unknown node %q", node) }

func errUnknownInstance(node, id string) error {
	return rpc.Errorf(rpc.NotFound, "Unknown service ID %q on node %q. Ensure that the service ID is passed, not the service name.", id, node)
}
