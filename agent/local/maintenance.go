package local

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"lictor/catalog"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

const maintenanceType = catalog.TypeMaintenance

// MaintenanceRequests is the servers' table of maintenance changes that were made through the catalog, and that this agent
// has yet to adopt.
type MaintenanceRequests interface {
	// PendingMaintenance returns this node's requests that the token may adopt.
	PendingMaintenance(ctx context.Context, token string) (catalog.PendingMaintenance, error)
	// AckMaintenance deletes the requests with these indexes.
	AckMaintenance(ctx context.Context, token string, indexes []uint64) error
	// SetMaintenance makes a request, which replaces a pending one.
	SetMaintenance(ctx context.Context, token string, m *catalog.SetMaintenance) error
}

// A maintainer changes maintenance mode, for local requests and for those made through the catalog.
type maintainer struct {
	*inventory
	registrar          *registrar
	persister          *persister
	maintenanceChanges atomic.Uint64 // counts local changes; incremented under the check's ID lock
}

// SetServiceMaintenance enables or disables maintenance mode for a service. An empty reason selects a default text. Enabling it
// again does not change the reason.
func (s *maintainer) SetServiceMaintenance(ctx context.Context, id string, on bool, reason, token string) error {
	if row, _ := s.Service(id); row == nil {
		return UnknownService(id)
	}
	return s.changeMaintenance(ctx, &catalog.SetMaintenance{ServiceID: id, Enable: on, Reason: reason}, token)
}

// SetNodeMaintenance is SetServiceMaintenance for the whole node.
func (s *maintainer) SetNodeMaintenance(ctx context.Context, on bool, reason, token string) error {
	return s.changeMaintenance(ctx, &catalog.SetMaintenance{Enable: on, Reason: reason}, token)
}

func (s *maintainer) changeMaintenance(ctx context.Context, m *catalog.SetMaintenance, token string) error {
	if err := s.replacePending(ctx, m, token); err != nil {
		return err
	}
	c := catalog.MaintenanceCheck(m.ServiceID, m.Reason)
	err := s.registrar.changeAndSync(ctx, checkScope(c.CheckID, m.ServiceID), func() error { return s.applyMaintenance(m, c, token) })
	if errors.As(err, &unsavedError{}) {
		s.Log.Warn("failed to save a change of maintenance mode, which is in effect; retrying, so check the disk", "check", c.CheckID, "error", err)
		return nil
	}
	return err
}

// applyMaintenance applies a local request, whose check is c. The caller holds the ID locks.
func (s *maintainer) applyMaintenance(m *catalog.SetMaintenance, c *catalog.Check, token string) error {
	s.maintenanceChanges.Add(1)
	if row, _ := s.Service(m.ServiceID); row == nil && m.ServiceID != "" {
		return UnknownService(m.ServiceID)
	}
	if err := s.replaceMaintenanceToken(c.CheckID, token); err != nil {
		return err
	}
	if m.Enable && s.CheckRow(c.CheckID) != nil {
		return nil
	}
	return s.setMaintenance(m.Enable, token, c)
}

// replaceMaintenanceToken gives an existing maintenance check the token of the latest request, because its own may have been
// deleted. The caller holds the ID locks.
func (s *maintainer) replaceMaintenanceToken(checkID, token string) error {
	s.mu.Lock()
	c := s.table.check(checkID)
	if c == nil || c.row.Type != maintenanceType || token == "" || token == c.token {
		s.mu.Unlock()
		return nil
	}
	c.token = token
	if c.rejected {
		s.table.markDirty(key{checkKind, checkID}, &c.entry)
		retry.Wake(s.wake)
	}
	files := fileSet{{checkKind, checkID}: c.row.ServiceID}
	s.mu.Unlock()
	return ignoreUnsaved(s.persister.flush(files))
}

// replacePending sends a local change to the servers if they hold an earlier request for the same target, which would
// otherwise override it. Local changes must work without servers, so a failure to read the requests is not an error.
func (s *maintainer) replacePending(ctx context.Context, m *catalog.SetMaintenance, token string) error {
	if s.Maintenance == nil {
		return nil
	}
	token = firstOf(token, s.Tokens().Default)
	readCtx, cancel := context.WithTimeout(ctx, syncWaitTimeout)
	defer cancel()
	pending, _ := s.Maintenance.PendingMaintenance(readCtx, token)
	i := slices.IndexFunc(pending.Requests, func(r *catalog.MaintenanceRequest) bool { return r.ServiceID == m.ServiceID })
	if i < 0 {
		return nil
	}
	if r := pending.Requests[i]; r.Enable && m.Enable {
		m.Reason = r.Reason
		return nil
	}
	err := s.Maintenance.SetMaintenance(ctx, token, &catalog.SetMaintenance{Node: s.Node.Node, ServiceID: m.ServiceID, Enable: m.Enable, Reason: m.Reason})
	if rpc.CodeOf(err) == rpc.NotFound {
		return s.Maintenance.AckMaintenance(ctx, token, []uint64{pending.Requests[i].Index}) // the instance is not in the catalog
	}
	return err
}

// setMaintenance adds, replaces or removes a maintenance check. A disk error only leaves its file stale, which
// persister.change then reports. The caller holds the ID locks.
func (s *maintainer) setMaintenance(on bool, token string, want *catalog.Check) error {
	old := s.CheckRow(want.CheckID)
	switch {
	case !on && old != nil:
		return ignoreUnsaved(s.registrar.removeCheck(want.CheckID))
	case !on || old != nil && old.Notes == want.Notes:
		return nil
	}
	d := &catalog.CheckDefinition{ID: want.CheckID, Name: want.Name, ServiceID: want.ServiceID, Notes: want.Notes, Status: want.Status}
	c := s.newMaintenanceCheck(d, token)
	if err := s.registrar.installCheck(c); err != nil {
		return err
	}
	return ignoreUnsaved(s.persister.flush(fileSet{{checkKind, d.ID}: d.ServiceID}))
}

func (s *maintainer) newMaintenanceCheck(d *catalog.CheckDefinition, token string) *check {
	svc, _ := s.Service(d.ServiceID)
	c := &check{def: d, row: checkOf(d, s.Node.Node, svc, false)}
	c.row.Type = maintenanceType
	c.source, c.token = API, token
	return c
}

// adoptMaintenance applies the servers' pending requests to the State and acknowledges them. It uses the agent token, and
// the tokens of the services for requests that the agent token cannot read.
func (s *maintainer) adoptMaintenance(ctx context.Context) error {
	if s.Maintenance == nil {
		return nil
	}
	filtered, err := s.adoptWith(ctx, s.agentToken())
	if rpc.CodeOf(err) == rpc.PermissionDenied { // the agent token is invalid
		filtered, err = s.adoptWith(ctx, "")
	}
	if err != nil || !filtered {
		return err
	}
	for _, token := range s.serviceTokens() {
		filtered, err := s.adoptWith(ctx, token)
		if rpc.CodeOf(err) != rpc.PermissionDenied && (err != nil || !filtered) {
			return err
		}
	}
	return nil
}

// errMaintenanceChanged means that a local change may have replaced the requests that were read.
var errMaintenanceChanged = errors.New("maintenance mode was changed concurrently")

// adoptWith adopts the requests that a token can read, and reports whether there are others.
func (s *maintainer) adoptWith(ctx context.Context, token string) (filtered bool, err error) {
	for {
		changes := s.maintenanceChanges.Load()
		pending, err := s.Maintenance.PendingMaintenance(ctx, token)
		if err != nil || len(pending.Requests) == 0 {
			return pending.Filtered, err
		}
		var indexes []uint64
		_, err = s.persister.change(ctx, maintenanceScope(pending.Requests), func() (err error) {
			indexes, err = s.applyRequests(pending.Requests, changes)
			return err
		})
		if err == nil {
			err = s.Maintenance.AckMaintenance(ctx, token, indexes)
		}
		if !errors.Is(err, errMaintenanceChanged) {
			return pending.Filtered, err
		}
	}
}

func maintenanceScope(requests []*catalog.MaintenanceRequest) scope {
	return func() (keys []key) {
		for _, r := range requests {
			keys = append(keys, checkScope(catalog.MaintenanceCheck(r.ServiceID, "").CheckID, r.ServiceID)()...)
		}
		return keys
	}
}

// applyRequests persists requests and returns their indexes. It skips those for a service that is not registered here, or
// for an earlier agent with this name. changes is the value of maintenanceChanges before the requests were read. The caller
// holds the ID locks.
func (s *maintainer) applyRequests(requests []*catalog.MaintenanceRequest, changes uint64) (indexes []uint64, err error) {
	if s.maintenanceChanges.Load() != changes {
		return nil, errMaintenanceChanged
	}
	for _, r := range requests {
		indexes = append(indexes, r.Index)
		if row, _ := s.Service(r.ServiceID); row == nil && r.ServiceID != "" || !strings.EqualFold(r.NodeID, s.Node.ID) {
			continue
		}
		if err := s.setMaintenance(r.Enable, "", catalog.MaintenanceCheck(r.ServiceID, r.Reason)); err != nil {
			return nil, err
		}
		s.Log.Info("adopted maintenance request from the catalog", "service", r.ServiceID, "enable", r.Enable, "reason", r.Reason)
	}
	return indexes, nil
}

// serviceTokens returns the distinct tokens that sync the services.
func (s *maintainer) serviceTokens() []string {
	tokens := s.Tokens()
	s.mu.Lock()
	defer s.mu.Unlock()
	distinct := map[string]bool{}
	for _, e := range s.table.services {
		distinct[firstOf(tokens.forEntry(&e.entry), tokens.Default)] = true
	}
	return sortedKeys(distinct)
}
