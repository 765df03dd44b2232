package catalog

import (
	"context"
	"slices"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// The maintenance RPCs. The methods return true on success.
var (
	// SetMaintenanceMethod enables or disables maintenance mode for any instance or node.
	SetMaintenanceMethod = rpc.Method[SetMaintenance, bool]{Name: "Catalog.SetMaintenance", Feature: "maintenance mode through the catalog"}
	// PendingMaintenanceQuery returns the requests that the agent of the named node has yet to adopt.
	PendingMaintenanceQuery = rpc.Query[string, PendingMaintenance]{Name: "Catalog.PendingMaintenance", Class: rpc.ClassAgent}
	// AckMaintenanceMethod reports that an agent has persisted requests.
	AckMaintenanceMethod = rpc.Method[AckMaintenance, bool]{Name: "Catalog.AckMaintenance", Class: rpc.ClassAgent}
)

// maxReason limits the reason of a request, in bytes.
const maxReason = 4096

// An Agent is a gossip member.
type Agent struct {
	Name, ID string
	Left     bool
	// AdoptsMaintenance is false for Consul agents and for unsupported releases.
	AdoptsMaintenance bool
}

// Agents gives access to the agents of the datacenter.
type Agents interface {
	// Find returns the member with this name, ignoring case, or nil.
	Find(node string) *Agent
	// RequestSync asks an agent to run anti-entropy now. The request may be lost.
	RequestSync(node string)
}

// SetMaintenance serves SetMaintenanceMethod. It requires service:write for an instance and node:write for a node.
func (s *Service) SetMaintenance(ctx context.Context, az acl.Authorizer, m *SetMaintenance) (bool, error) {
	tx := s.Log.DB().ReadUnwatched()
	node, agent := FindNode(tx, m.Node), s.findAgent(tx, m.Node)
	if node != nil {
		m.Node = node.Node // ACL rules are case-sensitive, so use the stored name
	} else if agent != nil {
		m.Node = agent.Name
	}
	if err := m.authorize(tx, az, agent); err != nil {
		return false, err
	}
	if len(m.Reason) > maxReason {
		return false, invalid("The reason has %d bytes, which exceeds the limit of %d", len(m.Reason), maxReason)
	}
	m.AgentID = ""
	switch {
	case agent == nil && node == nil:
		return false, errUnknownNode(m.Node)
	case agent == nil && FindCheck(tx, m.Node, SerfHealth) != nil:
		return false, invalid("The agent of node %q has not been seen since the leader started, so it may be one that would undo the change: "+
			"start the agent and try again, or run the maint command on that node", m.Node)
	case agent != nil && !agent.AdoptsMaintenance:
		return false, invalid("Node %q runs Consul or a Lictor release that is too old, whose anti-entropy sync would undo the change: "+
			"run the maint command on that node, or upgrade its agent", m.Node)
	case agent != nil:
		m.AgentID = agent.ID
	}
	if _, err := s.Log.Apply(ctx, m); err != nil {
		return false, err
	}
	if agent != nil && s.Agents != nil {
		s.Agents.RequestSync(agent.Name)
	}
	return true, nil
}

// findAgent returns the agent that owns a node, or nil if there is none or it is unknown.
func (s *Service) findAgent(tx *state.Tx, node string) *Agent {
	var agent *Agent
	if s.Agents != nil {
		agent = s.Agents.Find(node)
	}
	external := HasNode(tx, node) && FindCheck(tx, node, SerfHealth) == nil
	if external && (agent == nil || agent.Left) {
		return nil
	}
	if pending := MaintenanceRequestsOf(tx, node); agent == nil && len(pending) > 0 { // an earlier leader knew the agent
		return &Agent{Name: pending[0].Node, ID: pending[0].NodeID, Left: !HasNode(tx, node), AdoptsMaintenance: true}
	}
	return agent
}

// authorize checks the caller's permission, and sets ServiceID and Service as the catalog spells them.
func (m *SetMaintenance) authorize(tx *state.Tx, az acl.Authorizer, agent *Agent) error {
	m.Service = ""
	if m.ServiceID == "" {
		return acl.Require(az, acl.Node, m.Node, acl.Write)
	}
	if i := FindInstance(tx, m.Node, m.ServiceID); i != nil {
		m.ServiceID, m.Service = i.ID, i.Service
		return acl.Require(az, acl.Service, i.Service, acl.Write)
	}
	switch {
	case HasNode(tx, m.Node) || !az.Allow(acl.Node, m.Node, acl.Read):
		return errUnknownInstance(m.Node, m.ServiceID)
	case agent != nil && agent.Left:
		return rpc.Errorf(rpc.NotFound, "Node %q has left the cluster, so its services are not in the catalog: "+
			"enable maintenance mode for the whole node, and it will come back drained", m.Node)
	}
	return errUnknownNode(m.Node)
}

// adoptable reports whether a token may read and acknowledge the request. That is the agent's token, if it can read the
// service, or a token that could have made the request.
func (r *MaintenanceRequest) adoptable(tx *state.Tx, az acl.Authorizer) bool {
	if r.ServiceID == "" {
		return az.Allow(acl.Node, r.Node, acl.Write)
	}
	service := r.Service
	if i := FindInstance(tx, r.Node, r.ServiceID); i != nil {
		service = i.Service
	}
	return az.Allow(acl.Service, service, acl.Write) || az.Allow(acl.Node, r.Node, acl.Write) && az.Allow(acl.Service, service, acl.Read)
}

// PendingMaintenance serves PendingMaintenanceQuery.
func (s *Service) PendingMaintenance(tx *state.Tx, az acl.Authorizer, node *string) (PendingMaintenance, uint64, error) {
	var p PendingMaintenance
	index := tx.Unwatched().Changed(maintenanceRequests.Name())
	for _, r := range MaintenanceRequestsOf(tx, *node) {
		if r.ServiceID != "" { // the instance decides who may read the request
			index = max(index, watchIndex(tx.Unwatched(), onNodeIndex, r.Node, instances.Name()))
		}
		if r.adoptable(tx, az) {
			p.Requests = append(p.Requests, r)
		} else if r.ServiceID != "" {
			p.Filtered = true
		}
	}
	return p, index, nil
}

// AckMaintenance serves AckMaintenanceMethod. The token must be able to read each request.
func (s *Service) AckMaintenance(ctx context.Context, az acl.Authorizer, a *AckMaintenance) (bool, error) {
	tx := s.Log.DB().ReadUnwatched()
	requests := a.requests(tx)
	if slices.ContainsFunc(requests, func(r *MaintenanceRequest) bool { return !r.adoptable(tx, az) }) {
		return false, rpc.Errorf(rpc.PermissionDenied, "Permission denied: the token cannot acknowledge the maintenance requests of node %q", a.Node)
	}
	if len(requests) == 0 { // also keeps the command from servers without the feature
		return true, nil
	}
	a.Indexes = nil
	for _, r := range requests {
		a.Indexes = append(a.Indexes, r.Index)
	}
	_, err := s.Log.Apply(ctx, a)
	return err == nil, err
}
