package local

import (
	"iter"
	"reflect"
	"slices"

	"lictor/catalog"
)

// A table holds the registered services and checks and their sync state. It does no I/O and reads no clock. inventory.mu guards it.
type table struct {
	node       *catalog.Node
	nodeSynced bool
	server     bool
	services   map[string]*service
	checks     map[string]*check
	nodeChecks map[string]*check          // checks without a service, excluding deleted ones
	aliased    []*catalog.Check           // caches aliasedNodeChecks; nil if outdated
	named      map[string]map[string]bool // IDs of the registered services, by name
	spellings  idIndex                    // by folded ID
	followers  idIndex                    // by check.follows
	watches    map[string]chan struct{}   // by service ID, "" for the node; closed when its checks change
	watchAll   chan struct{}              // closed when any check changes; nil without a watcher
	dirty      map[key]struct{}           // entries that may differ from the catalog
	denied     map[key]denial             // entries that ACLs denied, until they are in sync
	resynced   map[key]string             // checks whose denial requested a full sync, with their tokens; see mayLackService
	revision   uint64
	registered chan struct{} // closed and replaced at each service registration

	drainRejected bool // the catalog has rejected the node's maintenance check, as of the last call of writes
}

func newTable(node *catalog.Node, server bool) *table {
	return &table{
		node: node, server: server, named: map[string]map[string]bool{}, spellings: idIndex{}, followers: idIndex{},
		services: map[string]*service{}, checks: map[string]*check{}, nodeChecks: map[string]*check{}, dirty: map[key]struct{}{},
		watches: map[string]chan struct{}{}, denied: map[key]denial{}, resynced: map[key]string{}, registered: make(chan struct{}),
	}
}

// service returns a registered service, or nil.
func (t *table) service(id string) *service {
	if s := t.services[id]; s != nil && !s.deleted {
		return s
	}
	return nil
}

// check returns a registered check, or nil.
func (t *table) check(id string) *check {
	if c := t.checks[id]; c != nil && !c.deleted {
		return c
	}
	return nil
}

// putService adds or replaces a service. A replacement inherits the existing checks.
func (t *table) putService(s *service) {
	s.checks = map[string]*check{}
	k := key{serviceKind, s.row.ID}
	inSync := false
	s.serial = t.revision + 1
	if old := t.services[s.row.ID]; old != nil {
		s.checks, s.lateTags, s.remote = old.checks, old.lateTags, old.remote
		if !old.deleted {
			s.builtin, s.withdrawn, s.serial = old.builtin, old.withdrawn, old.serial
			t.unindex(old.row)
		}
		inSync = !s.newTags && t.inCatalog(k) && reflect.DeepEqual(old.row, s.row)
		close(old.changed)
	}
	s.changed = make(chan struct{})
	t.services[s.row.ID] = s
	t.index(s.row)
	close(t.registered)
	t.registered = make(chan struct{})
	t.markDirty(k, &s.entry)
	if inSync {
		t.markSynced(k, s.revision)
	}
	for _, c := range s.checks {
		if c.row.ServiceName != s.row.Service || !slices.Equal(c.row.ServiceTags, s.row.Tags) {
			row := *c.row
			row.ServiceName, row.ServiceTags = s.row.Service, s.row.Tags
			c.row = &row
			t.markDirty(key{checkKind, row.CheckID}, &c.entry)
		}
	}
}

func (t *table) index(row *catalog.Instance) {
	if t.named[row.Service] == nil {
		t.named[row.Service] = map[string]bool{}
	}
	t.named[row.Service][row.ID] = true
}

func (t *table) unindex(row *catalog.Instance) {
	delete(t.named[row.Service], row.ID)
	if len(t.named[row.Service]) == 0 {
		delete(t.named, row.Service)
	}
}

// setProxy replaces the proxy configuration of a registered service.
func (t *table) setProxy(s *service, proxy catalog.Proxy) {
	row := *s.row
	row.Proxy = proxy
	close(s.changed)
	s.row, s.changed = &row, make(chan struct{})
	t.markDirty(key{serviceKind, row.ID}, &s.entry)
}

// putCheck adds or replaces a check. If inSync is set, the catalog already has the same row.
func (t *table) putCheck(c *check, inSync bool) {
	if old := t.check(c.row.CheckID); old != nil {
		t.unlink(old)
		t.checkChanged(old) // the check may move to another service
	}
	t.checkChanged(c)
	t.checks[c.row.CheckID] = c
	t.spellings.add(foldID(c.row.CheckID), c.row.CheckID)
	if c.follows != "" {
		t.followers.add(c.follows, c.row.CheckID)
	}
	if s := t.service(c.row.ServiceID); s != nil {
		s.checks[c.row.CheckID] = c
	} else if c.row.ServiceID == "" {
		t.nodeChecks[c.row.CheckID] = c
	}
	k := key{checkKind, c.row.CheckID}
	t.markDirty(k, &c.entry)
	if inSync {
		t.markSynced(k, c.revision)
	}
}

func (t *table) unlink(c *check) {
	t.spellings.remove(foldID(c.row.CheckID), c.row.CheckID)
	t.followers.remove(c.follows, c.row.CheckID)
	if s := t.services[c.row.ServiceID]; s != nil {
		delete(s.checks, c.row.CheckID)
	} else if c.row.ServiceID == "" {
		delete(t.nodeChecks, c.row.CheckID)
	}
}

// dropService marks a service and its checks as deregistered.
func (t *table) dropService(s *service) {
	for _, c := range s.checks {
		t.dropCheck(c)
	}
	s.deleted = true
	t.unindex(s.row)
	close(s.changed)
	s.changed = make(chan struct{})
	t.markDirty(key{serviceKind, s.row.ID}, &s.entry)
}

// dropCheck marks a check as deregistered.
func (t *table) dropCheck(c *check) {
	t.unlink(c)
	c.deleted = true
	t.markDirty(key{checkKind, c.row.CheckID}, &c.entry)
}

// markDirty gives a changed entry a new revision and queues it for syncing.
func (t *table) markDirty(k key, e *entry) {
	t.revision++
	e.revision = t.revision
	e.rejected, e.markOnly = false, false
	t.dirty[k] = struct{}{}
}

// inCatalog reports whether an entry is registered and believed to be in sync.
func (t *table) inCatalog(k key) bool {
	e := t.entryOf(k)
	_, dirty := t.dirty[k]
	return e != nil && !dirty && !e.deleted && !e.rejected
}

// entryOf returns the entry for a key, including a deleted one, or nil.
func (t *table) entryOf(k key) *entry {
	switch k.kind {
	case serviceKind:
		if s := t.services[k.id]; s != nil {
			return &s.entry
		}
	case checkKind:
		if c := t.checks[k.id]; c != nil {
			return &c.entry
		}
	}
	return nil
}

// entries iterates over all services and checks, including those that await removal from the catalog.
func (t *table) entries() iter.Seq2[key, *entry] {
	return func(yield func(key, *entry) bool) {
		for id, s := range t.services {
			if !yield(key{serviceKind, id}, &s.entry) {
				return
			}
		}
		for id, c := range t.checks {
			if !yield(key{checkKind, id}, &c.entry) {
				return
			}
		}
	}
}

// markSynced records that a revision of an entry is in sync, and removes the entry if it is deleted. It ignores an outdated
// revision.
func (t *table) markSynced(k key, revision uint64) {
	e := t.entryOf(k)
	if e == nil || e.revision != revision {
		return
	}
	delete(t.dirty, k)
	delete(t.denied, k)
	e.rejected, e.failure = false, nil
	if k.kind == serviceKind {
		t.services[k.id].newTags, t.services[k.id].withdrawn = false, false
		t.services[k.id].remote = t.services[k.id].row
	}
	if !e.deleted {
		return
	}
	if k.kind == serviceKind {
		delete(t.services, k.id)
	} else {
		delete(t.checks, k.id)
		delete(t.resynced, k)
	}
}

// watchChecks returns a channel that is closed when the checks of a service or the node change, or when the service is registered
// or deregistered.
func (t *table) watchChecks(service string) <-chan struct{} {
	w := t.watches[service]
	if w == nil {
		w = make(chan struct{})
		t.watches[service] = w
	}
	return w
}

// watchAllChecks is watchChecks for every service.
func (t *table) watchAllChecks() <-chan struct{} {
	if t.watchAll == nil {
		t.watchAll = make(chan struct{})
	}
	return t.watchAll
}

// checkChanged notifies the aliases that a check counts for.
func (t *table) checkChanged(c *check) {
	if c.row.ServiceID != "" || !t.isLocalAlias(c) {
		t.checksChanged(c.row.ServiceID)
	}
}

// checksChanged notifies the watchers of a service's checks. Node checks (service "") affect every service.
func (t *table) checksChanged(service string) {
	if t.watchAll != nil {
		close(t.watchAll)
		t.watchAll = nil
	}
	if service == "" {
		for _, w := range t.watches {
			close(w)
		}
		clear(t.watches)
		t.aliased = nil
		return
	}
	if w := t.watches[service]; w != nil {
		close(w)
		delete(t.watches, service)
	}
}
