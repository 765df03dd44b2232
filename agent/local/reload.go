package local

import (
	"fmt"
	"reflect"
	"time"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// A loader registers services and checks from the configuration and the data directory. Its unexported methods need lockAll.
type loader struct {
	*inventory
	maintainer *maintainer
	registrar  *registrar
	supervisor *supervisor
	persister  *persister
}

// Reload applies new settings and definitions. It removes services and checks that are no longer defined, leaves unchanged ones
// alone, and preserves check states. If a definition is invalid, nothing changes.
func (l loader) Reload(d Definitions, settings Settings) error {
	defer l.persister.locks.lockAll()()
	p, err := l.planReload(d)
	if err != nil {
		return err
	}
	l.applySettings(settings)
	if err := l.removeUndefined(p); err != nil {
		return err
	}
	if err := l.addServices(p); err != nil {
		return err
	}
	return l.addChecks(p)
}

// ValidateReload returns the error with which Reload would reject the definitions. It changes nothing.
func (l loader) ValidateReload(d Definitions) error {
	defer l.persister.locks.lockAll()()
	_, err := l.planReload(d)
	return err
}

func (l loader) planReload(d Definitions) (*plan, error) {
	p, err := l.plan(d)
	if err != nil {
		return nil, err
	}
	return p, l.resolve(p)
}

// load registers the initial definitions and the persisted registrations. Persisted services come first: their sidecars keep their
// ports, and checks in the configuration may refer to them.
func (l loader) load(d Definitions, saved checkpoint) error {
	l.startup = &startup{saved: saved, now: l.HostTime(), remaining: map[string]time.Duration{}, replaced: map[string]bool{}, displaced: map[string]bool{}}
	p, err := l.plan(d)
	if err != nil {
		return err
	}
	for _, step := range []func(*plan) error{l.restoreServices, l.resolve, l.readChecks, l.addServices, l.addChecks} {
		if err := step(p); err != nil {
			return err
		}
	}
	if err := l.restoreChecks(); err != nil {
		return err
	}
	l.resumeChecks()
	if err := l.restoreStates(); err != nil {
		return err
	}
	return l.finishStartup()
}

// removeUndefined removes file registrations that are not in the plan.
func (l loader) removeUndefined(p *plan) error {
	services, checks := l.fileDefinedIDs(p)
	for _, id := range services {
		if !p.ids[key{serviceKind, id}] {
			if err := l.registrar.removeService(id); err != nil && rpc.CodeOf(err) != rpc.NotFound { // a sidecar may have been removed with its parent
				return err
			}
		}
	}
	for _, id := range checks {
		if !p.ids[key{checkKind, id}] && l.CheckRow(id) != nil {
			if err := l.registrar.removeCheck(id); err != nil {
				return err
			}
		}
	}
	return nil
}

// fileDefinedIDs returns the IDs of the services and standalone checks from configuration files. It omits a displaced check that
// takes its ID back, so that it keeps its status.
func (l loader) fileDefinedIDs(p *plan) (services, checks []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, e := range l.table.services {
		if e.source == File && !e.deleted {
			services = append(services, id)
		}
	}
	for id, c := range l.table.checks {
		if c.source == File && c.standalone && !c.deleted && !p.takesBack(c) {
			checks = append(checks, id)
		}
	}
	return services, checks
}

func (l loader) addServices(p *plan) error {
	for _, r := range p.services {
		if l.serviceUnchanged(p, r.def) {
			continue
		}
		if err := l.registrar.addService(r); err != nil {
			return fmt.Errorf("service %q: %w", r.def.ID, err)
		}
	}
	return nil
}

func (l loader) addChecks(p *plan) error {
	for _, d := range p.checks {
		if l.checkUnchanged(p, d) {
			continue
		}
		if err := l.registrar.addCheck(d, "", File, p.follows[d.ID]); err != nil {
			return fmt.Errorf("check %q: %w", d.ID, err)
		}
	}
	return nil
}

// serviceUnchanged reports whether a service and all its checks are registered from a file exactly as defined. A check that the
// plan also defines on its own replaces the service's check with that ID.
func (l loader) serviceUnchanged(p *plan, d *catalog.ServiceDefinition) bool {
	for _, c := range d.Checks {
		if !p.ids[key{checkKind, c.ID}] && !l.checkUnchanged(p, c) {
			return false
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.table.service(d.ID)
	return e != nil && e.source == File && reflect.DeepEqual(e.def, d)
}

// checkUnchanged reports whether a check is registered from a file exactly as defined.
func (l loader) checkUnchanged(p *plan, d *catalog.CheckDefinition) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.table.check(d.ID)
	return c != nil && c.source == File && c.follows == p.follows[d.ID] && reflect.DeepEqual(c.def, d)
}
