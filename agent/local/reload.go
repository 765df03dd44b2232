package local

import (
	"fmt"
	"reflect"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// A loader enters what stands in files: the definitions of the configuration, and what the data directory holds. Who
// uses it holds registering.
type loader struct{ *State }

// Reload takes over new settings and the definitions of a new configuration: services and checks whose definition has
// left it go, those whose definition is the same are not touched, and checks keep their states. If a definition is
// wrong, nothing changes.
func (s *State) Reload(d Definitions, settings Settings) error {
	s.registering.Lock()
	defer s.registering.Unlock()
	l := loader{s}
	p, err := l.planReload(d)
	if err != nil {
		return err
	}
	s.set(settings)
	if err := l.removeLeft(p); err != nil {
		return err
	}
	if err := l.enterServices(p); err != nil {
		return err
	}
	return l.enterChecks(p)
}

// ValidateReload returns the error with which Reload would reject the definitions. It changes nothing.
func (s *State) ValidateReload(d Definitions) error {
	s.registering.Lock()
	defer s.registering.Unlock()
	_, err := loader{s}.planReload(d)
	return err
}

func (l loader) planReload(d Definitions) (*plan, error) {
	p, err := l.plan(d)
	if err != nil {
		return nil, err
	}
	return p, l.resolve(p)
}

// Describe says what the catalog should have of this node from now on. Its name and id are as before.
func (s *State) Describe(node *catalog.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sameNode(s.table.node, node) {
		return
	}
	s.table.node, s.table.nodeSynced = node, false
	signal(s.syncer.wake)
}

// load takes over the first configuration and what the data directory holds. Persisted services come first: their sidecars
// keep their ports, and checks in the configuration may refer to them.
func (l loader) load(d Definitions) error {
	p, err := l.plan(d)
	if err != nil {
		return err
	}
	for _, step := range []func(*plan) error{l.restoreServices, l.resolve, l.enterServices, l.enterChecks} {
		if err := step(p); err != nil {
			return err
		}
	}
	if err := l.restoreChecks(); err != nil {
		return err
	}
	return l.restoreStates()
}

// removeLeft removes what an earlier configuration defined and this one does not.
func (l loader) removeLeft(p *plan) error {
	services, checks := l.defined()
	for _, id := range services {
		if !p.ids[key{aService, id}] {
			if err := l.remove(id); err != nil && rpc.CodeOf(err) != rpc.NotFound { // a sidecar may have gone before
				return err
			}
		}
	}
	for _, id := range checks {
		if !p.ids[key{aCheck, id}] && l.CheckRow(id) != nil {
			if err := l.removeCheck(id); err != nil {
				return err
			}
		}
	}
	return nil
}

// defined lists the services that came from files, and the checks that did so alone.
func (l loader) defined() (services, checks []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, e := range l.table.services {
		if e.source == File && !e.gone {
			services = append(services, id)
		}
	}
	for id, c := range l.table.checks {
		if c.source == File && c.alone && !c.gone {
			checks = append(checks, id)
		}
	}
	return services, checks
}

func (l loader) enterServices(p *plan) error {
	for _, r := range p.services {
		if l.serviceStands(p, r.def) {
			continue
		}
		if err := l.enter(r); err != nil {
			return fmt.Errorf("service %q: %w", r.def.ID, err)
		}
	}
	return nil
}

func (l loader) enterChecks(p *plan) error {
	for _, d := range p.checks {
		if l.checkStands(d) {
			continue
		}
		if err := l.enterCheck(d, "", File); err != nil {
			return fmt.Errorf("check %q: %w", d.ID, err)
		}
	}
	return nil
}

// serviceStands reports whether a service and all its checks are registered from a file exactly as defined. A check that the
// plan also defines on its own replaces the service's check with that ID.
func (l loader) serviceStands(p *plan, d *catalog.ServiceDefinition) bool {
	for _, c := range d.Checks {
		if !p.ids[key{aCheck, c.ID}] && !l.checkStands(c) {
			return false
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.table.service(d.ID)
	return e != nil && e.source == File && reflect.DeepEqual(e.def, d)
}

// checkStands tells whether a check is registered from a file just so.
func (l loader) checkStands(d *catalog.CheckDefinition) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.table.check(d.ID)
	return c != nil && c.source == File && reflect.DeepEqual(c.def, d)
}

// set takes over new settings.
func (s *State) set(settings Settings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settings = settings
	for _, c := range s.table.checks {
		if settings.DiscardCheckOutput && !c.gone && c.row.Output != "" {
			s.apply(c, c.row.Status, "")
		}
	}
}
