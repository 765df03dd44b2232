package local

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/catalog"
)

// A check is displaced when a check of another service takes its ID, or any check takes it in another letter case, which the catalog
// ignores. It then continues under catalog.DisplacedCheckID, because its service would otherwise always pass. A displaced TTL check
// follows the heartbeats to its former ID. Package config has already separated the IDs within the configuration.

// foldID returns the form in which the catalog compares IDs.
func foldID(id string) string { return strings.ToLower(id) }

// isDisplacedBy reports whether a check must continue under another ID when next takes its own, in any letter case. A node check from
// the API moves instead: registering it again with a service corrects a missing ServiceID.
func (c *check) isDisplacedBy(next *catalog.CheckDefinition) bool {
	sameService := c.row.ServiceID == next.ServiceID
	switch {
	case c.row.Type == maintenanceType:
		return false
	case c.row.CheckID != next.ID:
		return sameService || foldID(c.row.ServiceID) != foldID(next.ServiceID) // the catalog has one instance for cart and CART
	}
	return !sameService && (c.row.ServiceID != "" || c.source == File)
}

// keepsIDBeside reports whether a check keeps its ID although isDisplacedBy holds. Package config has separated two checks from files.
// Of two node checks from the API, the program must be able to deregister the former spelling, because nothing else removes it.
func (c *check) keepsIDBeside(next *catalog.CheckDefinition, source Source) bool {
	return c.source == source && (source == File || (c.row.ServiceID == "" && next.ServiceID == ""))
}

// isLeftover reports whether the next registration of the check's service removes it. Otherwise a check that nobody knows of could
// keep a healthy instance critical for good.
func (c *check) isLeftover() bool { return c.displacedFrom != "" || c.cannotRun }

// heartbeatID returns the ID that the application of a TTL check knows, or "" for another check.
func (c *check) heartbeatID() string {
	if c.row.Type != catalog.TypeTTL {
		return ""
	}
	return cmp.Or(c.follows, c.row.CheckID)
}

// displacedBy returns the checks that the registration of d displaces.
func (t *table) displacedBy(d *catalog.CheckDefinition) (all []*check) {
	for _, id := range t.spellings[foldID(d.ID)] {
		if c := t.check(id); c.isDisplacedBy(d) {
			all = append(all, c)
		}
	}
	return all
}

// TakenChecks returns the checks whose ID the registration of d would take, and so replace or rename. The rows are shared and must
// not be modified.
func (s *inventory) TakenChecks(d *catalog.CheckDefinition) (rows []*catalog.Check) {
	d = normalizeCheck(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range s.table.spellings[foldID(d.ID)] {
		if c := s.table.check(id); id == d.ID || c.isDisplacedBy(d) {
			rows = append(rows, c.row)
		}
	}
	return rows
}

// displacedID returns the ID under which a check continues if it is displaced.
func (t *table) displacedID(c *check) string {
	isOther := func(id string) bool {
		other := t.check(id) // a registration that has failed may have displaced c already
		return other.displacedFrom != c.row.CheckID || other.row.ServiceID != c.row.ServiceID
	}
	return catalog.DisplacedCheckID(c.row.CheckID, c.row.ServiceID, func(id string) bool {
		return slices.ContainsFunc(t.spellings[foldID(id)], isOther)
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

// checkKeys returns the keys that the registration of a check may modify. The folded ID orders the registrations of all spellings.
func (t *table) checkKeys(d *catalog.CheckDefinition) []key {
	keys := append(checkScope(d.ID, d.ServiceID)(), key{checkKind, foldID(d.ID)})
	for _, old := range t.displacedBy(d) {
		keys = append(keys, key{checkKind, old.row.CheckID})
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
	next := &check{def: &def, row: &row, standalone: c.standalone, displacedFrom: c.row.CheckID, follows: c.heartbeatID()}
	next.source, next.token, next.cannotRun = c.source, c.token, c.cannotRun
	next.hasResult, next.failed, next.expires = c.hasResult, c.failed, c.expires
	return next
}

// makeRoom displaces the checks that have next's ID, if that is necessary. The caller holds the ID locks.
func (s *registrar) makeRoom(next *catalog.CheckDefinition, source Source) error {
	s.mu.Lock()
	all := slices.DeleteFunc(s.table.displacedBy(next), func(old *check) bool { return old.keepsIDBeside(next, source) })
	s.mu.Unlock()
	for _, old := range all {
		if err := s.displace(old, next); err != nil {
			return err
		}
	}
	return nil
}

// displace registers a check again under another ID. The caller holds the ID locks.
func (s *registrar) displace(old *check, by *catalog.CheckDefinition) error {
	s.mu.Lock()
	c := old.renamed(s.table.displacedID(old))
	s.mu.Unlock()
	if c.source == API {
		if err := s.persister.persistCheck(c); err != nil {
			return err
		}
	}
	s.logDisplacement(c)
	if err := s.installCheck(c); err != nil || c.displacedFrom == by.ID {
		return err
	}
	return s.removeCheck(c.displacedFrom) // here, another spelling does not replace it
}

func (s *inventory) logDisplacement(c *check) {
	s.Log.Info("renamed a check, because another check uses its ID", "check", c.displacedFrom, "service", c.row.ServiceID, "to", c.row.CheckID)
}

// withDistinctChecks returns the registration with another ID for each check whose ID a later one has in another letter case.
func (r registration) withDistinctChecks() registration {
	last := make(map[string]string, len(r.def.Checks)) // spellings by folded ID
	for _, d := range r.def.Checks {
		last[foldID(d.ID)] = d.ID
	}
	isRespelled := func(d *catalog.CheckDefinition) bool { return last[foldID(d.ID)] != d.ID }
	if !slices.ContainsFunc(r.def.Checks, isRespelled) {
		return r
	}
	follows := map[string]string{}
	maps.Copy(follows, r.follows)
	r.def, r.follows = r.def.Normalized(), follows // a copy
	for _, d := range r.def.Checks {
		if !isRespelled(d) {
			continue
		}
		id := catalog.DisplacedCheckID(d.ID, d.ServiceID, func(id string) bool { return last[foldID(id)] != "" })
		if d.Type() == catalog.TypeTTL {
			follows[id] = d.ID
		}
		d.ID, d.CheckID, last[foldID(id)] = id, "", id
	}
	return r
}

// displaceStored renames the persisted checks whose IDs the configuration or another persisted check takes, in files and on disk.
func (l loader) displaceStored(p *plan, files []*checkFile) error {
	holders := map[string]*catalog.CheckDefinition{} // by folded ID
	sources := map[string]Source{}                   // of the holders
	hold := func(d *catalog.CheckDefinition, source Source) {
		holders[foldID(d.ID)], sources[foldID(d.ID)] = d, source
	}
	for _, f := range files {
		hold(f.definition(), API)
	}
	for _, r := range p.services {
		for _, d := range r.def.Checks {
			hold(d, File)
		}
	}
	for _, d := range p.checks {
		hold(d, File)
	}
	for i, f := range files {
		old, holder := f.check(), holders[foldID(f.id())]
		if !old.isDisplacedBy(holder) || old.keepsIDBeside(holder, sources[foldID(f.id())]) {
			continue
		}
		c := old.renamed(catalog.DisplacedCheckID(f.id(), f.Check.ServiceID, func(id string) bool { return holders[foldID(id)] != nil }))
		err := l.persister.persistCheck(c)
		if err == nil && holder.ID != f.id() {
			err = l.discardCheck(f.id())
		}
		if err != nil {
			return fmt.Errorf("rename check %q: %w", f.id(), err)
		}
		l.logDisplacement(c)
		files[i] = c.file()
		hold(c.def, API)
		l.startup.displaced[c.def.ID] = true
	}
	return nil
}
