package local

import (
	"lictor/catalog"
	"lictor/internal/rpc"
)

// Movable returns the definition of a service that is to move to the cluster, with all its checks except the maintenance check
// and renamed TTL checks. The checks are sorted by ID. It fails if removing the service would break something else on this agent.
func (s *inventory) Movable(id string) (*catalog.ServiceDefinition, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.table.service(id)
	if e == nil {
		return nil, UnknownService(id)
	}
	if sidecar := s.table.service(sidecarID(id)); sidecar != nil && sidecar.parent == id {
		return nil, rpc.Errorf(rpc.Conflict, "Service ID %q cannot move from agent %s to the cluster, because it has a sidecar: "+
			"define it in a configuration file, or deregister the sidecar first", id, s.Node.Node)
	}
	d := *e.def
	d.Check, d.Checks = nil, nil
	for _, checkID := range sortedKeys(e.checks) {
		c := e.checks[checkID]
		if c.deleted || c.row.Type == maintenanceType || c.follows != "" { // in the cluster, no heartbeat would reach a follower
			continue
		}
		if c.source == File {
			return nil, rpc.Errorf(rpc.Conflict, "Service ID %q cannot move from agent %s to the cluster, because a configuration file "+
				"defines its check %q: remove the check from the file first", id, s.Node.Node, checkID)
		}
		d.Checks = append(d.Checks, c.def)
	}
	return &d, nil
}
