package local

import (
	"time"

	"lictor/catalog"
)

// restoreServices enters the services that the data directory holds, unless the configuration defines them.
func (l loader) restoreServices(p *plan) error {
	services, err := loadAll[serviceFile](&l.disk, "services")
	if err != nil {
		return err
	}
	for _, f := range services {
		if p.ids[key{aService, f.id()}] {
			continue // entering the definition removes the file
		}
		if err := l.restoreService(f); err != nil {
			return err
		}
	}
	return nil
}

// restoreChecks enters the checks that the data directory holds.
func (l loader) restoreChecks() error {
	checks, err := loadAll[checkFile](&l.disk, "checks")
	if err != nil {
		return err
	}
	for _, f := range checks {
		if err := l.restoreCheck(f); err != nil {
			return err
		}
	}
	return nil
}

func (l loader) restoreService(f *serviceFile) error {
	d := normalService(&f.Service.ServiceDefinition)
	if err := d.Validate(); err != nil {
		l.Log.Warn("skipping invalid persisted service; register it again", "service", d.ID, "error", err)
		return nil
	}
	return l.enter(registration{def: d, token: f.Token, source: API, parent: f.parent(), kept: true})
}

func (l loader) restoreCheck(f *checkFile) error {
	id := f.Check.CheckID
	of, _ := l.Service(f.Check.ServiceID)
	orphan := f.Check.ServiceID != "" && of == nil
	if orphan && l.disk.has(l.disk.servicePath(f.Check.ServiceID)) {
		return nil // the service was skipped, but Consul may accept it
	}
	if l.CheckRow(id) != nil || orphan {
		return l.disk.remove(l.disk.checkPath(id))
	}
	c := &check{def: f.definition(), row: f.Check}
	c.source, c.token = API, f.Token
	c.row.ServiceTags = append([]string{}, c.row.ServiceTags...)
	c.row.Node = l.Node.Node
	c.row.Output = ""
	if c.row.Type == maintenanceType {
		return l.install(c)
	}
	c.row.Status = catalog.Critical // until it is heard of: nobody knows what has happened since
	err := c.def.Validate()
	if err == nil {
		err = l.permit(c.def, API)
	}
	if err == nil {
		err = l.install(c)
	}
	if err != nil {
		l.Log.Warn("skipping persisted check that can no longer run", "check", id, "error", err)
	}
	return nil
}

// restoreStates gives TTL checks the states that are still good.
func (l loader) restoreStates() error {
	states, err := loadAll[stateFile](&l.disk, "checks/state")
	if err != nil {
		return err
	}
	for _, f := range states {
		if c, remaining := l.restoreState(f); c != nil {
			err = l.run(c, remaining)
		} else {
			err = l.disk.remove(l.disk.statePath(f.CheckID))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// restoreState gives a check the state that was kept, and tells for how long that is good; nil if it is not any more.
func (l loader) restoreState(f *stateFile) (*check, time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.table.check(f.CheckID)
	remaining := time.Until(f.expiry())
	if c == nil || c.row.Type != catalog.TypeTTL || remaining <= 0 || f.Status == "" || !catalog.ValidStatus(f.Status) {
		return nil, 0
	}
	l.apply(c, f.Status, f.Output)
	return c, remaining
}
