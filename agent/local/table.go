package local

import (
	"iter"
	"reflect"
	"slices"

	"lictor/catalog"
)

// A table is what is registered on this agent beside what is known of the catalog: a state machine without clock,
// disk or network. Its owner guards it.
type table struct {
	node       *catalog.Node
	nodeSynced bool
	server     bool
	services   map[string]*service
	checks     map[string]*check
	nodeChecks map[string]*check        // those of no service, without what is gone
	watches    map[string]chan struct{} // closed when checks of a service change, by its id; "" is the node
	dirty      map[key]struct{}         // entries that the catalog may not have as they are
	denied     map[key]denial           // entries that ACLs denied, until they are in sync
	revision   uint64
	registered chan struct{} // closed and replaced at each service registration
}

func newTable(node *catalog.Node, server bool) *table {
	return &table{
		node: node, server: server,
		services: map[string]*service{}, checks: map[string]*check{}, nodeChecks: map[string]*check{}, dirty: map[key]struct{}{},
		watches: map[string]chan struct{}{}, denied: map[key]denial{}, registered: make(chan struct{}),
	}
}

// service finds a service that is registered here.
func (t *table) service(id string) *service {
	if s := t.services[id]; s != nil && !s.gone {
		return s
	}
	return nil
}

// check finds a check that is registered here.
func (t *table) check(id string) *check {
	if c := t.checks[id]; c != nil && !c.gone {
		return c
	}
	return nil
}

// putService adds a service or replaces the one with its id, whose checks it takes over.
func (t *table) putService(s *service) {
	s.checks = map[string]*check{}
	k := key{aService, s.row.ID}
	written := false
	if old := t.services[s.row.ID]; old != nil {
		s.checks = old.checks
		written = t.inCatalog(k) && reflect.DeepEqual(old.row, s.row)
		close(old.changed)
	}
	s.changed = make(chan struct{})
	t.services[s.row.ID] = s
	close(t.registered)
	t.registered = make(chan struct{})
	t.touch(k, &s.entry)
	if written {
		t.settle(k, s.revision)
	}
	for _, c := range s.checks {
		if c.row.ServiceName != s.row.Service || !slices.Equal(c.row.ServiceTags, s.row.Tags) {
			row := *c.row
			row.ServiceName, row.ServiceTags = s.row.Service, s.row.Tags
			c.row = &row
			t.touch(key{aCheck, row.CheckID}, &c.entry)
		}
	}
}

// setProxy replaces the proxy configuration of a registered service.
func (t *table) setProxy(s *service, proxy catalog.Proxy) {
	row := *s.row
	row.Proxy = proxy
	close(s.changed)
	s.row, s.changed = &row, make(chan struct{})
	t.touch(key{aService, row.ID}, &s.entry)
}

// putCheck adds a check or replaces the one with its id; written says that the catalog has it like this.
func (t *table) putCheck(c *check, written bool) {
	if old := t.checks[c.row.CheckID]; old != nil {
		t.unlink(old)
		t.checksChanged(old.row.ServiceID) // the check may move to another service
	}
	t.checks[c.row.CheckID] = c
	if s := t.service(c.row.ServiceID); s != nil {
		s.checks[c.row.CheckID] = c
	} else if c.row.ServiceID == "" {
		t.nodeChecks[c.row.CheckID] = c
	}
	k := key{aCheck, c.row.CheckID}
	t.touch(k, &c.entry)
	if written {
		t.settle(k, c.revision)
	}
}

func (t *table) unlink(c *check) {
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
	s.gone = true
	close(s.changed)
	s.changed = make(chan struct{})
	t.touch(key{aService, s.row.ID}, &s.entry)
}

// dropCheck marks a check as deregistered.
func (t *table) dropCheck(c *check) {
	t.unlink(c)
	c.gone = true
	t.touch(key{aCheck, c.row.CheckID}, &c.entry)
}

// touch notes that an entry has changed.
func (t *table) touch(k key, e *entry) {
	t.revision++
	e.revision = t.revision
	e.refused = false
	t.dirty[k] = struct{}{}
}

// inCatalog tells whether the catalog has an entry as it is, as far as is known here.
func (t *table) inCatalog(k key) bool {
	e := t.entryOf(k)
	_, dirty := t.dirty[k]
	return e != nil && !dirty && !e.gone && !e.refused
}

// entryOf finds the entry of a key; nil if it is forgotten.
func (t *table) entryOf(k key) *entry {
	switch k.kind {
	case aService:
		if s := t.services[k.id]; s != nil {
			return &s.entry
		}
	case aCheck:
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
			if !yield(key{aService, id}, &s.entry) {
				return
			}
		}
		for id, c := range t.checks {
			if !yield(key{aCheck, id}, &c.entry) {
				return
			}
		}
	}
}

// settle notes that the catalog has an entry as it was at a revision, or will not take it.
func (t *table) settle(k key, revision uint64) {
	e := t.entryOf(k)
	if e == nil || e.revision != revision {
		return
	}
	delete(t.dirty, k)
	delete(t.denied, k)
	e.refused, e.failure = false, nil
	if !e.gone {
		return
	}
	if k.kind == aService {
		delete(t.services, k.id)
	} else {
		delete(t.checks, k.id)
	}
}

// watchChecks gives a channel that is closed when checks of a service or the node change, or the service comes or goes.
func (t *table) watchChecks(service string) <-chan struct{} {
	w := t.watches[service]
	if w == nil {
		w = make(chan struct{})
		t.watches[service] = w
	}
	return w
}

// checksChanged notifies the watchers of a service's checks. Node checks (service "") affect every service.
func (t *table) checksChanged(service string) {
	if service == "" {
		for _, w := range t.watches {
			close(w)
		}
		clear(t.watches)
		return
	}
	if w := t.watches[service]; w != nil {
		close(w)
		delete(t.watches, service)
	}
}
