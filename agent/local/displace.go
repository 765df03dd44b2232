package local

import (
	"fmt"
	"slices"

	"lictor/catalog"
)

// A check is displaced when a check of another service takes its ID. It then continues under catalog.DisplacedCheckID, because its
// service would otherwise always pass. Package config has already separated the IDs within the configuration.

// isDisplacedBy reports whether a check must continue under another ID when next takes its own. Heartbeats address a TTL check by its
// ID, so it moves instead. So does a node check from the API: registering it again with a service corrects a missing ServiceID.
func (c *check) isDisplacedBy(next *catalog.CheckDefinition) bool {
	if c.row.ServiceID == next.ServiceID || c.row.Type == catalog.TypeTTL || c.row.Type == maintenanceType {
		return false
	}
	return c.row.ServiceID != "" || c.source == File
}

// isLeftover reports whether the next registration of the check's service removes it. Otherwise a check that nobody knows of could
// keep a healthy instance critical for good.
func (c *check) isLeftover() bool { return c.displacedFrom != "" || c.cannotRun }

// displacedID returns the ID under which a check continues if it is displaced.
func (t *table) displacedID(c *check) string {
	return catalog.DisplacedCheckID(c.row.CheckID, c.row.ServiceID, func(id string) bool {
		other := t.check(id) // a registration that has failed may have displaced c already
		return other != nil && (other.displacedFrom != c.row.CheckID || other.row.ServiceID != c.row.ServiceID)
	})
}

// displaced returns the checks of d's service that had d's ID before they were displaced.
func (t *table) displaced(d *catalog.CheckDefinition) (all []*check) {
	siblings := t.nodeChecks
	if s := t.service(d.ServiceID); s != nil {
		siblings = s.checks
	}
	for _, c := range siblings {
		if c.displacedFrom == d.ID {
			all = append(all, c)
		}
	}
	return all
}

// checkKeys returns the keys that the registration of a check may modify.
func (t *table) checkKeys(d *catalog.CheckDefinition) []key {
	keys := checkScope(d.ID, d.ServiceID)()
	if old := t.check(d.ID); old != nil && old.isDisplacedBy(d) {
		keys = append(keys, checkScope(t.displacedID(old), old.row.ServiceID)()...)
	}
	for _, c := range t.displaced(d) {
		keys = append(keys, key{checkKind, c.row.CheckID})
	}
	return keys
}

// renamed returns a new check that continues c under another ID.
func (c *check) renamed(id string) *check {
	def, row := *c.def, *c.row
	def.ID, def.CheckID, row.CheckID = id, "", id
	next := &check{def: &def, row: &row, standalone: c.standalone, displacedFrom: c.row.CheckID}
	next.source, next.token, next.cannotRun = c.source, c.token, c.cannotRun
	next.hasResult, next.failed = c.hasResult, c.failed
	return next
}

// makeRoom displaces the check that has next's ID, if that is necessary. The caller holds the ID locks.
func (s *registrar) makeRoom(next *catalog.CheckDefinition, source Source) error {
	s.mu.Lock()
	old := s.table.check(next.ID)
	if old == nil || !old.isDisplacedBy(next) || (old.source == File && source == File) {
		s.mu.Unlock()
		return nil
	}
	c := old.renamed(s.table.displacedID(old))
	s.mu.Unlock()
	if c.source == API {
		if err := s.persister.persistCheck(c); err != nil {
			return err
		}
	}
	s.logDisplacement(c)
	return s.installCheck(c)
}

func (s *inventory) logDisplacement(c *check) {
	s.Log.Info("renamed a check, because a check of another service uses its ID", "check", c.displacedFrom, "service", c.row.ServiceID, "to", c.row.CheckID)
}

// displaceStored renames the persisted checks whose IDs the configuration gives to other services, in files and on disk.
func (l loader) displaceStored(p *plan, files []*checkFile) error {
	configured := map[string]*catalog.CheckDefinition{}
	for _, r := range p.services {
		for _, d := range r.def.Checks {
			configured[d.ID] = d
		}
	}
	for _, d := range p.checks {
		configured[d.ID] = d
	}
	taken := func(id string) bool {
		return configured[id] != nil || slices.ContainsFunc(files, func(f *checkFile) bool { return f.id() == id })
	}
	for i, f := range files {
		old := &check{def: f.definition(), row: f.Check}
		old.source, old.token = API, f.Token
		if next := configured[f.id()]; next == nil || !old.isDisplacedBy(next) {
			continue
		}
		c := old.renamed(catalog.DisplacedCheckID(f.id(), f.Check.ServiceID, taken))
		if err := l.persister.persistCheck(c); err != nil {
			return fmt.Errorf("rename check %q: %w", f.id(), err)
		}
		l.logDisplacement(c)
		files[i] = c.file()
	}
	return nil
}
