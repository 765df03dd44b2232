package local

import (
	"context"
	"sync"

	"lictor/catalog"
	"lictor/internal/foundation/retry"
)

// An inventory is the table with its lock. It serves reads and records check results. The other parts of a State share it.
type inventory struct {
	Config
	lifetime context.Context // ends at Stop
	startup  *startup        // nil once New has returned

	mu       sync.Mutex // guards the next two fields and the table's entries; never held during I/O
	table    *table
	settings Settings

	wake           chan struct{} // signaled when an entry becomes dirty
	resync         chan struct{} // signaled to request a full sync
	checkpointDue  chan struct{} // signaled when the checkpoint is outdated
	proxiesChanged chan struct{} // wakes the centralWatcher
}

func newInventory(lifetime context.Context, c Config) *inventory {
	return &inventory{
		Config: c, lifetime: lifetime, table: newTable(c.Node, c.Server), settings: c.Settings,
		wake: make(chan struct{}, 1), resync: make(chan struct{}, 1), checkpointDue: make(chan struct{}, 1), proxiesChanged: make(chan struct{}, 1),
	}
}

// Services returns the registered services by ID. The rows are shared and must not be modified.
func (s *inventory) Services() map[string]*catalog.Instance {
	s.mu.Lock()
	defer s.mu.Unlock()
	rows := make(map[string]*catalog.Instance, len(s.table.services))
	for id, e := range s.table.services {
		if !e.deleted {
			rows[id] = e.row
		}
	}
	return rows
}

// Service returns a service and a channel that is closed when it changes or is deregistered. Both are nil if it is not registered.
func (s *inventory) Service(id string) (row *catalog.Instance, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.table.service(id); e != nil {
		return e.row, e.changed
	}
	return nil, nil
}

// ServiceHealth returns the service with an ID or, if that is empty, the services with a name. It also returns their checks and those
// of the node. The rows are shared and must not be modified.
func (s *inventory) ServiceHealth(id, name string) (rows []*catalog.Instance, checks []*catalog.Check) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ids := s.table.named[name]
	if id != "" {
		ids = map[string]bool{id: true}
	}
	for id := range ids {
		if e := s.table.service(id); e != nil {
			rows = append(rows, e.row)
			checks = appendRows(checks, e.checks)
		}
	}
	return rows, appendRows(checks, s.table.nodeChecks)
}

func appendRows(rows []*catalog.Check, checks map[string]*check) []*catalog.Check {
	for _, c := range checks {
		rows = append(rows, c.row)
	}
	return rows
}

// Checks returns the registered checks by ID. The rows are shared and must not be modified.
func (s *inventory) Checks() map[string]*catalog.Check {
	s.mu.Lock()
	defer s.mu.Unlock()
	rows := make(map[string]*catalog.Check, len(s.table.checks))
	for id, e := range s.table.checks {
		if !e.deleted {
			rows[id] = e.row
		}
	}
	return rows
}

// CheckRow returns a check, or nil if it is not registered. The row is shared and must not be modified.
func (s *inventory) CheckRow(id string) *catalog.Check {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.table.check(id); e != nil {
		return e.row
	}
	return nil
}

// definition returns a check's definition, or nil if it is not registered or cannot run.
func (s *inventory) definition(id string) *catalog.CheckDefinition {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.table.check(id); c != nil && !c.cannotRun {
		return c.def
	}
	return nil
}

// DefinedInFile reports whether a configuration file defines the service with this ID.
func (s *inventory) DefinedInFile(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.table.service(id)
	return e != nil && e.source == File
}

// Registration returns a service as it was registered, without central configuration, and the token it was registered with ("" for
// the default token). The channel is closed when the service changes. If it is not registered, the row is nil and the channel
// is closed at the next registration of any service.
func (s *inventory) Registration(id string) (row *catalog.Instance, token string, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.table.service(id)
	if e == nil {
		return nil, "", s.table.registered
	}
	return instanceOf(e.def, s.Node.Node), e.token, e.changed
}

// Serial returns a number that identifies a service from its registration until its deregistration, or 0 if it is not registered.
func (s *inventory) Serial(id string) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.table.service(id); e != nil {
		return e.serial
	}
	return 0
}

// isLocalNode reports whether an AliasNode refers to this agent's node.
func (s *inventory) isLocalNode(node string) bool { return refersTo(node, s.Node) }

// SetNode updates the node that is synced to the catalog. Its name and ID must not change.
func (s *inventory) SetNode(node *catalog.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sameNode(s.table.node, node) {
		return
	}
	s.table.node, s.table.nodeSynced = node, false
	retry.Wake(s.wake)
}

// ServersChanged requests a full sync soon. Call it when there is a new leader or an agent token has changed.
func (s *inventory) ServersChanged() { retry.Wake(s.resync) }

// dropService marks a service, its checks and its sidecar as deregistered. The caller holds mu.
func (s *inventory) dropService(id string, fx *effects) error {
	e := s.table.service(id)
	if e == nil {
		return UnknownService(id)
	}
	for _, c := range e.checks {
		s.dropCheck(c, fx)
	}
	s.table.dropService(e)
	fx.removed[key{serviceKind, id}] = id
	if e.row.Kind != "" {
		retry.Wake(s.proxiesChanged)
	}
	s.table.checksChanged(id)
	if sidecar := s.table.service(sidecarID(id)); sidecar != nil && sidecar.parent == id {
		return s.dropService(sidecarID(id), fx)
	}
	return nil
}

// dropCheck marks a check as deregistered. The caller holds mu.
func (s *inventory) dropCheck(c *check, fx *effects) {
	stopTimer(&c.outputTimer)
	s.table.dropCheck(c)
	s.table.checkChanged(c)
	fx.removed[key{checkKind, c.row.CheckID}] = c.row.ServiceID
}
