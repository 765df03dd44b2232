package local

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"lictor/catalog"
	"lictor/health"
	"lictor/internal/rpc"
)

// A registration is a normalized service definition that is about to be added.
type registration struct {
	def      *catalog.ServiceDefinition
	token    string
	source   Source
	parent   string // ID of the service that defined this sidecar
	replace  bool   // remove existing checks that def does not list
	restored bool   // loaded from the data directory
}

// RegisterService adds or replaces a service and its checks from the HTTP API. Other checks of a replaced service remain unless
// replaceChecks is set. The definition must be valid. token is the request's token, used if the definition has none. The service is
// persisted before RegisterService returns. It stays registered even if the error is a refusal by the servers.
func (s *State) RegisterService(ctx context.Context, d *catalog.ServiceDefinition, token string, replaceChecks bool) error {
	r := registration{def: d.Normalized(), token: token, source: API, replace: replaceChecks}
	all, err := s.expand(r, nil) // the sidecar's port is provisional, but no ID depends on it
	if err != nil {
		return err
	}
	var ids []string
	var checks []key
	for _, r := range all {
		ids = append(ids, r.def.ID)
		for _, c := range r.def.Checks {
			checks = append(checks, key{checkKind, c.ID})
		}
	}
	affected := func() (keys []key) {
		for _, id := range ids {
			keys = append(keys, s.serviceKeys(id)...)
		}
		return append(keys, checks...)
	}
	if err := s.changeAndSync(ctx, affected, func() error { return s.registerService(r) }); err != nil {
		return err
	}
	return s.syncRefusal(ids)
}

// registerService adds a service and its sidecar. The caller holds the ID locks.
func (s *State) registerService(r registration) error {
	all, err := s.reservePorts(r)
	if err != nil {
		return err
	}
	defer s.releasePorts(all)
	for _, r := range all {
		if err := s.addService(r); err != nil {
			return err
		}
	}
	return nil
}

// AffectedServices returns the names of the services that a registration needs permission for: the service and its sidecar (unless
// that has its own token), their proxy destinations, the services they replace, and those whose checks they take over. "" stands
// for the node.
func (s *State) AffectedServices(d *catalog.ServiceDefinition) ([]string, error) {
	all, err := s.preview(registration{def: d.Normalized()}, nil)
	if err != nil {
		return nil, err
	}
	var names []string
	for i, r := range all {
		if i == 0 || r.def.Token == "" {
			names = append(names, r.def.Name)
			if to := instanceOf(r.def, s.Node.Node).Destination(); to != "" {
				names = append(names, to)
			}
		}
		if old, _ := s.Service(r.def.ID); old != nil {
			names = append(names, old.Service)
		}
		for _, c := range r.def.Checks {
			if old := s.CheckRow(c.ID); old != nil {
				names = append(names, old.ServiceName)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// DefinedInFile reports whether a configuration file defines the service with this ID.
func (s *State) DefinedInFile(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.table.service(id)
	return e != nil && e.source == File
}

// preview returns a registration and that of its sidecar, without reserving their ports.
func (s *State) preview(r registration, used portSet) ([]registration, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.withSidecar(r, used)
}

// expand returns a registration and that of its sidecar, after verifying that all their checks may run. The sidecar is not assigned
// a port in used; nil means the ports of the registered services.
func (s *State) expand(r registration, used portSet) ([]registration, error) {
	all, err := s.preview(r, used)
	if err != nil {
		return nil, err
	}
	for _, r := range all {
		for _, c := range r.def.Checks {
			if err := s.admitCheck(c, r.source); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// admitCheck returns an error if a check is invalid, not allowed or not supported on this agent.
func (s *State) admitCheck(d *catalog.CheckDefinition, source Source) error {
	if !catalog.ValidStatus(d.Status) {
		return rpc.Errorf(rpc.Invalid, "Status for checks must 'passing', 'warning', 'critical'")
	}
	if err := s.Runner.Allowed(d, source == API); err != nil {
		return err
	}
	if err := s.Runner.Supports(d); err != nil {
		return rpc.Errorf(rpc.Invalid, "Invalid check: check %q: %v", d.ID, err)
	}
	return nil
}

// addService persists a registration, adds it to the table and starts its checks. The caller holds the ID locks.
func (s *State) addService(r registration) error {
	if err := s.persistService(r); err != nil {
		return err
	}
	return s.updateTable(func(fx *effects) error {
		s.putService(r, fx)
		return nil
	})
}

// putService adds a service and its checks to the table. The caller holds mu.
func (s *State) putService(r registration, fx *effects) {
	e := &service{def: r.def, row: instanceOf(r.def, s.Node.Node), parent: r.parent}
	e.source, e.token = r.source, firstOf(r.def.Token, r.token)
	centralWatcher{s}.replace(s.table.service(e.row.ID), e)
	s.table.putService(e)
	s.exposer.track(e.row)
	named := map[string]bool{}
	for _, d := range r.def.Checks {
		named[d.ID] = true
		c := &check{def: d, row: checkOf(d, s.Node.Node, e.row, false)}
		c.source, c.token = r.source, firstOf(d.Token, r.token)
		fx.start = append(fx.start, s.putCheck(c))
	}
	for id, c := range e.checks {
		retain := c.row.Type == maintenanceType || r.source == File && (c.source == API || c.standalone)
		if r.replace && !named[id] && !retain {
			s.dropCheck(c, fx)
		}
	}
	s.table.checksChanged(e.row.ID)
}

// persistService writes an API registration to disk. For a file registration, it removes the files of any API registration with the
// same IDs.
func (s *State) persistService(r registration) error {
	if r.restored {
		return nil
	}
	updates := []fileUpdate{{key: key{serviceKind, r.def.ID}}}
	for _, d := range r.def.Checks {
		updates = append(updates, fileUpdate{key: key{checkKind, d.ID}})
	}
	if r.source == API {
		updates[0].content = newServiceFile(r.def, firstOf(r.def.Token, r.token), r.parent)
		instance := instanceOf(r.def, s.Node.Node)
		for i, d := range r.def.Checks {
			updates[i+1].content = newCheckFile(d, checkOf(d, s.Node.Node, instance, false), firstOf(d.Token, r.token))
		}
	}
	if err := s.persister.write(r.def.ID, updates...); err != nil {
		return fmt.Errorf("persist service %q: %w", r.def.ID, err)
	}
	return nil
}

func (s *State) persistCheck(d *catalog.CheckDefinition, row *catalog.Check, token string) error {
	if err := s.persister.write(row.ServiceID, fileUpdate{key: key{checkKind, row.CheckID}, content: newCheckFile(d, row, token)}); err != nil {
		return fmt.Errorf("persist check %q: %w", row.CheckID, err)
	}
	return nil
}

// putCheck adds a check to the table. It returns the check if it must be started, or nil if an identical one is already running. A
// check inherits the status and output of a replaced check of the same type, but never its deregistration countdown.
// The caller holds mu.
func (s *State) putCheck(c *check) *check {
	inSync := false
	c.registered, c.hash = time.Now(), definitionHash(c)
	c.row.ExposedPort = s.exposer.checks[c.row.CheckID].path.ListenerPort
	old := s.table.check(c.row.CheckID)
	if old == nil || old.def.DeregisterCriticalServiceAfter != c.def.DeregisterCriticalServiceAfter {
		s.warnEarlyDeregistration(c)
	}
	if old != nil {
		same := old.row.Type == c.row.Type
		if same {
			c.row.Status, c.row.Output = old.row.Status, old.row.Output
			c.resumed = old.resumed
		}
		inSync = s.table.inCatalog(key{checkKind, c.row.CheckID}) && old.outputTimer == nil && reflect.DeepEqual(old.row, c.row)
		if same && c.row.Type != catalog.TypeTTL && reflect.DeepEqual(old.def, c.def) { // leave it running
			old.row, old.token, old.source, old.standalone = c.row, c.token, c.source, c.standalone
			old.registered = c.registered
			s.Runner.ResetCountdown(c.row.CheckID)
			s.table.putCheck(old, inSync)
			return nil
		}
		stopTimer(&old.outputTimer)
	}
	s.table.putCheck(c, inSync)
	signal(s.checkpointer.changed)
	return c
}

// runCheck passes a check to the runner. remaining is the time left on a TTL check; 0 means its whole TTL. The caller holds mu.
func (s *State) runCheck(c *check, remaining time.Duration) error {
	row, def := c.row, s.exposer.checks[c.row.CheckID].reroute(c.def)
	resume, output, generation := c.resumed.Resume, row.Output, c.generation
	if row.Type == catalog.TypeAlias {
		output = "" // an alias check reports only changes, and its first result must arrive
	}
	if row.Type == maintenanceType {
		s.Runner.Remove(row.CheckID) // an ordinary check may have had the ID
		return nil
	}
	return s.Runner.Add(health.Check{
		ID: row.CheckID, ServiceID: row.ServiceID, Definition: def, Status: row.Status, Output: output, Resume: resume,
		Remaining: remaining, Report: func(status, output string) { s.handleResult(c, generation, status, output) },
	})
}

// DeregisterService removes a service with its checks and its sidecar.
func (s *State) DeregisterService(ctx context.Context, id string) error {
	return s.changeAndSync(ctx, func() []key { return s.serviceKeys(id) }, func() error { return s.removeService(id) })
}

// removeService removes a service with its checks and its sidecar. The caller holds the ID locks.
func (s *State) removeService(id string) error {
	return s.updateTable(func(fx *effects) error { return s.dropService(id, fx) })
}

// dropService marks a service, its checks and its sidecar as deregistered. The caller holds mu.
func (s *State) dropService(id string, fx *effects) error {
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
		signal(s.proxiesChanged)
	}
	s.table.checksChanged(id)
	if sidecar := s.table.service(sidecarID(id)); sidecar != nil && sidecar.parent == id {
		return s.dropService(sidecarID(id), fx)
	}
	return nil
}

func firstOf(a, b string) string {
	if a != "" {
		return a
	}
	return b
}
