package local

import (
	"context"

	"lictor/catalog"
)

// Maintenance mode is a critical check that never runs.
const (
	maintenanceType          = "maintenance"
	nodeMaintenance          = "_node_maintenance"
	serviceMaintenancePrefix = "_service_maintenance:"

	defaultNodeReason    = "Maintenance mode is enabled for this node, but no reason was provided. This is a default message."
	defaultServiceReason = "Maintenance mode is enabled for this service, but no reason was provided. This is a default message."
)

// SetServiceMaintenance enables or disables maintenance mode for a service. An empty reason selects a default text. Enabling it
// again does not change the reason.
func (s *State) SetServiceMaintenance(ctx context.Context, id string, on bool, reason, token string) error {
	defer s.waitForSync(ctx)
	s.registerMu.Lock()
	defer s.registerMu.Unlock()
	row, _ := s.Service(id)
	if row == nil {
		return UnknownService(id)
	}
	return s.setMaintenance(on, token, &catalog.CheckDefinition{
		ID: serviceMaintenancePrefix + id, Name: "Service Maintenance Mode", ServiceID: id,
		Notes: firstOf(reason, defaultServiceReason), Status: catalog.Critical,
	})
}

// SetNodeMaintenance is SetServiceMaintenance for the whole node.
func (s *State) SetNodeMaintenance(ctx context.Context, on bool, reason, token string) error {
	defer s.waitForSync(ctx)
	s.registerMu.Lock()
	defer s.registerMu.Unlock()
	return s.setMaintenance(on, token, &catalog.CheckDefinition{
		ID: nodeMaintenance, Name: "Node Maintenance Mode",
		Notes: firstOf(reason, defaultNodeReason), Status: catalog.Critical,
	})
}

// setMaintenance adds or removes a maintenance check. The caller holds registerMu.
func (s *State) setMaintenance(on bool, token string, d *catalog.CheckDefinition) error {
	if exists := s.CheckRow(d.ID) != nil; exists == on {
		return nil
	}
	if !on {
		return s.removeCheck(d.ID)
	}
	c := s.newMaintenanceCheck(d, token)
	if err := s.persistCheck(d, c.row, token); err != nil {
		return err
	}
	return s.installCheck(c)
}

func (s *State) newMaintenanceCheck(d *catalog.CheckDefinition, token string) *check {
	svc, _ := s.Service(d.ServiceID)
	c := &check{def: d, row: checkOf(d, s.Node.Node, svc, false)}
	c.row.Type = maintenanceType
	c.source, c.token = API, token
	return c
}
