package local

import (
	"fmt"
	"slices"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// A plan holds the validated services and checks of a configuration. It is complete before the first change is made, so
// that an invalid configuration changes nothing.
type plan struct {
	services []registration // resolve adds the sidecars
	checks   []*catalog.CheckDefinition
	ids      map[key]bool      // including sidecars
	follows  map[string]string // see Definitions.Follows
}

// plan validates the definitions on their own, without regard to what is registered.
func (l loader) plan(d Definitions) (*plan, error) {
	p := &plan{ids: map[key]bool{}, follows: d.Follows}
	for _, def := range d.Services {
		if err := p.addService(def); err != nil {
			return nil, fmt.Errorf("service %q: %w", def.Identity(), err)
		}
	}
	for _, def := range d.Checks {
		if err := l.planCheck(p, def); err != nil {
			return nil, fmt.Errorf("check %q: %w", def.Identity(), err)
		}
	}
	return p, nil
}

func (p *plan) addService(def *catalog.ServiceDefinition) error {
	if err := def.Validate(); err != nil {
		return err
	}
	r := registration{def: def.Normalized(), source: File, replace: true, follows: p.follows}
	p.services = append(p.services, r)
	if err := p.claim(key{serviceKind, r.def.ID}); err != nil {
		return err
	}
	if r.def.Connect != nil && r.def.Connect.SidecarService != nil {
		return p.claim(key{serviceKind, sidecarID(r.def.ID)})
	}
	return nil
}

func (l loader) planCheck(p *plan, def *catalog.CheckDefinition) error {
	c := normalizeCheck(def)
	if c.Name == "" {
		return rpc.Errorf(rpc.Invalid, "Missing check name")
	}
	if err := c.Validate(); err != nil {
		return err
	}
	p.checks = append(p.checks, c)
	if err := p.claim(key{checkKind, c.ID}); err != nil {
		return err
	}
	return l.supervisor.admitCheck(c, File)
}

// takesBack reports whether the plan has a displaced check under its former ID.
func (p *plan) takesBack(c *check) bool {
	return c.displacedFrom != "" &&
		slices.ContainsFunc(p.checks, func(d *catalog.CheckDefinition) bool {
			return d.ID == c.displacedFrom && d.ServiceID == c.row.ServiceID
		})
}

func (p *plan) claim(k key) error {
	if p.ids[k] {
		return fmt.Errorf("the id %q is defined twice", k.id)
	}
	p.ids[k] = true
	return nil
}

// resolve completes a plan against the registered services that will remain: it adds the sidecars with their ports, and
// verifies that each check's service will exist.
func (l loader) resolve(p *plan) error {
	remaining, used := l.remaining(p), portSet{}
	for _, row := range remaining {
		used.add(row.Port, row.Ports)
	}
	for _, r := range p.services {
		used.addDefinition(r.def)
	}
	var expanded []registration
	for _, r := range p.services {
		all, err := l.registrar.expand(r, used)
		if err != nil {
			return fmt.Errorf("service %q: %w", r.def.ID, err)
		}
		expanded = append(expanded, all...)
	}
	p.services = expanded
	for _, c := range p.checks {
		if c.ServiceID != "" && !p.ids[key{serviceKind, c.ServiceID}] && remaining[c.ServiceID] == nil {
			return fmt.Errorf("check %q: %w", c.ID, missingService(c.ServiceID))
		}
	}
	return nil
}

// remaining returns the registered services that applying the plan does not remove, by ID.
func (l loader) remaining(p *plan) map[string]*catalog.Instance {
	l.mu.Lock()
	defer l.mu.Unlock()
	removed := func(id string) bool {
		e := l.table.service(id)
		return e != nil && e.source == File && !p.ids[key{serviceKind, id}]
	}
	rows := map[string]*catalog.Instance{}
	for id, e := range l.table.services {
		if !e.deleted && !removed(id) && (p.ids[key{serviceKind, id}] || !removed(e.parent)) {
			rows[id] = e.row
		}
	}
	return rows
}
