package local

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"

	"lictor/catalog"
)

// A write is one catalog request. Either register or deregister is set.
type write struct {
	token      string // "" means the default token
	byAgent    bool   // sent with the agent token
	statusOnly bool   // sets only the status and output of the one check in register
	register   *catalog.Register
	deregister *catalog.Deregister
	reason     string // why the agent deregisters what nobody asked it to, or ""
	entries    []entryRevision
	node       bool          // registers the node itself
	nodeRow    *catalog.Node // the node being registered, if node is set
}

// An entryRevision is the revision of an entry that a write carries.
type entryRevision struct {
	key
	revision uint64
}

const maxChecksPerWrite = 64

// writes returns the writes that sync the dirty entries, in steps. The steps must run in order; the writes of one step may run
// concurrently.
func (t *table) writes(tokens Tokens) [][]*write {
	if !t.nodeSynced {
		return [][]*write{{t.nodeWrite()}} // all other writes need the node to exist
	}
	drain := t.checks[catalog.NodeMaintenanceID]
	if _, dirty := t.dirty[key{checkKind, catalog.NodeMaintenanceID}]; dirty && drain != nil && !drain.deleted && !drain.moved {
		return [][]*write{t.checkWrites([]*check{drain}, tokens)} // the result decides whether instances may follow
	}
	drainRejected := drain != nil && !drain.deleted && drain.rejected
	if t.drainRejected && !drainRejected {
		t.retryRejected() // the checks of the services that have waited
	}
	t.drainRejected = drainRejected
	var services, removals, checks []*write
	var unbatched, displaced []*check
	batched := map[key]bool{}
	keys := t.dirtyKeys()
	deletedChecks := t.deletedChecksByService(keys)
	for _, k := range keys {
		if s := t.services[k.id]; k.kind == serviceKind && s != nil && !t.awaitsNodeDrain(k.id) {
			w := t.serviceWrite(s, tokens)
			if s.deleted {
				w.entries = append(w.entries, deletedChecks[k.id]...)
			}
			for _, c := range w.entries {
				batched[c.key] = true
			}
			if s.deleted {
				removals = append(removals, w)
			} else {
				services = append(services, w)
			}
		}
	}
	for _, k := range keys {
		c := t.checks[k.id]
		if k.kind == checkKind && c != nil && c.moved { // the new service's token may not be allowed to modify the old service
			removals = append(removals, t.checkMove(c))
		}
		switch {
		case k.kind != checkKind || batched[k] || c == nil:
		case c.deleted:
			removals = append(removals, t.checkRemoval(c, tokens))
		case c.displacedFrom != "" && t.inCatalog(key{serviceKind, c.row.ServiceID}): // before its service loses the former ID
			displaced = append(displaced, c)
		case c.row.Status == catalog.Passing && t.awaitsNodeDrain(c.row.ServiceID): // a failure must reach an instance that is in the catalog
		default:
			unbatched = append(unbatched, c)
		}
	}
	checks = t.checkWrites(unbatched, tokens)
	return [][]*write{t.checkWrites(displaced, tokens), removals, services, checks}
}

// awaitsNodeDrain reports whether a service must not be written yet, because the catalog has rejected the node's maintenance check
// and would show the instance as healthy.
func (t *table) awaitsNodeDrain(serviceID string) bool {
	_, dirty := t.dirty[key{serviceKind, serviceID}]
	s := t.service(serviceID)
	return t.drainRejected && dirty && s != nil && !s.markOnly
}

// deletedChecksByService groups deleted checks by service ID. Deregistering a service removes them too.
func (t *table) deletedChecksByService(keys []key) map[string][]entryRevision {
	f := map[string][]entryRevision{}
	for _, k := range keys {
		if c := t.checks[k.id]; k.kind == checkKind && c != nil && c.deleted && c.row.ServiceID != "" {
			f[c.row.ServiceID] = append(f[c.row.ServiceID], entryRevision{k, c.revision})
		}
	}
	return f
}

// dirtyKeys returns the dirty keys, sorted by ID.
func (t *table) dirtyKeys() []key {
	keys := make([]key, 0, len(t.dirty))
	for k := range t.dirty {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b key) int { return cmp.Compare(a.id, b.id) })
	return keys
}

// baseRequest returns a registration with only the node's fields set.
func (t *table) baseRequest() *catalog.Register {
	n := t.node
	return &catalog.Register{
		Node: n.Node, ID: n.ID, Address: n.Address, TaggedAddresses: n.TaggedAddresses, NodeMeta: n.Meta,
		Locality: n.Locality, Datacenter: n.Datacenter, SkipNodeUpdate: t.nodeSynced,
	}
}

func (t *table) nodeWrite() *write {
	return &write{byAgent: true, node: true, nodeRow: t.node, register: t.baseRequest()}
}

// serviceWrite returns the write for a service, including its dirty checks that use the same token. Its maintenance check is
// included whatever its token, so that the instance never appears healthy. So are the critical checks of a withdrawn instance.
func (t *table) serviceWrite(s *service, tokens Tokens) *write {
	w := &write{token: tokens.forEntry(&s.entry), byAgent: s.remoteOnly, entries: []entryRevision{{key{serviceKind, s.row.ID}, s.revision}}}
	if s.deleted {
		w.deregister = &catalog.Deregister{Node: t.node.Node, Datacenter: t.node.Datacenter, ServiceID: s.row.ID}
		w.reason = s.removalReason()
		return w
	}
	w.register = t.baseRequest()
	w.register.Service = copyInstance(s.catalogRow())
	if s.markOnly { // if the servers reject the mark, the checks must still be written
		return w
	}
	for _, id := range sortedKeys(s.checks) {
		c := s.checks[id]
		k := key{checkKind, id}
		_, dirty := t.dirty[k]
		missingDrain := (c.row.Type == maintenanceType || (s.withdrawn && c.row.Status == catalog.Critical)) && !t.inCatalog(k)
		if missingDrain || (dirty && t.checkToken(c, tokens) == w.token) {
			w.register.Checks = append(w.register.Checks, copyCheck(c.row))
			w.entries = append(w.entries, entryRevision{k, c.revision})
		}
	}
	return w
}

// checkMove removes a moved check from its old service or node. Revision 0 matches no entry, so the check stays dirty and is then
// registered again.
func (t *table) checkMove(c *check) *write {
	id := c.row.CheckID
	return &write{byAgent: true, entries: []entryRevision{{key{checkKind, id}, 0}},
		deregister: &catalog.Deregister{Node: t.node.Node, Datacenter: t.node.Datacenter, CheckID: id}}
}

func (t *table) checkRemoval(c *check, tokens Tokens) *write {
	id := c.row.CheckID
	return &write{
		token: t.checkToken(c, tokens), byAgent: c.remoteOnly, reason: c.removalReason(), entries: []entryRevision{{key{checkKind, id}, c.revision}},
		deregister: &catalog.Deregister{Node: t.node.Node, Datacenter: t.node.Datacenter, CheckID: id},
	}
}

// removalReason returns write.reason for the removal of an entry.
func (e *entry) removalReason() string {
	if e.remoteOnly {
		return "anti-entropy: it is in the catalog under this node, but not registered with this agent"
	}
	return ""
}

// checkWrites batches checks that use the same token.
func (t *table) checkWrites(checks []*check, tokens Tokens) []*write {
	batches := map[string]*write{}
	var all []*write
	for _, c := range checks {
		token := t.checkToken(c, tokens)
		w := batches[token]
		if w == nil || len(w.register.Checks) == maxChecksPerWrite {
			w = &write{token: token, register: t.baseRequest()}
			batches[token] = w
			all = append(all, w)
		}
		w.register.Checks = append(w.register.Checks, copyCheck(c.row))
		w.entries = append(w.entries, entryRevision{key{checkKind, c.row.CheckID}, c.revision})
	}
	return all
}

// splitChecks splits a batch into one write per check, to isolate the rejected one. It returns nil unless w is a batch of several
// checks.
func (t *table) splitChecks(w *write) []*write {
	if w.register == nil || w.register.Service != nil || len(w.register.Checks) < 2 {
		return nil
	}
	var all []*write
	for i, row := range w.register.Checks {
		part := *w.register
		part.Checks = []*catalog.Check{row}
		all = append(all, &write{token: w.token, register: &part, entries: w.entries[i : i+1]})
	}
	return all
}

// splitFailingChecks returns a write for each check of a batch that is not passing, and the entries that remain. No rate quota
// refuses a write that only takes an instance out of service. It returns no writes unless w carries more than one entry.
func (w *write) splitFailingChecks() (failing []*write, rest *write) {
	if w.register == nil || len(w.entries) < 2 {
		return nil, w
	}
	first := len(w.entries) - len(w.register.Checks) // the service, if any, precedes the checks
	rest = &write{token: w.token, entries: slices.Clone(w.entries[:first])}
	for i, row := range w.register.Checks {
		entry := w.entries[first+i]
		if row.Status == catalog.Passing {
			rest.entries = append(rest.entries, entry)
			continue
		}
		part := *w.register
		part.Service, part.Checks = nil, []*catalog.Check{row}
		failing = append(failing, &write{token: w.token, register: &part, entries: []entryRevision{entry}})
	}
	return failing, rest
}

// isAgentsOwn reports whether a write concerns only the node and what the agent's configuration files define, and so no tenant.
func (t *table) isAgentsOwn(w *write) bool {
	return w.byAgent || !slices.ContainsFunc(w.entries, func(r entryRevision) bool {
		e := t.entryOf(r.key)
		return e == nil || e.source != File
	})
}

// markRejected records a rejected write. The write is not retried before the next full sync, unless deny schedules a retry.
func (t *table) markRejected(w *write, cause error) {
	if w.node && w.nodeRow == t.node {
		t.nodeSynced = true // services and checks may still be accepted if another client registered the node
	}
	for _, c := range w.entries {
		if e := t.entryOf(c.key); e != nil && e.revision == c.revision {
			delete(t.dirty, c.key)
			e.rejected, e.failure = true, cause
		}
	}
}

// retryRejected marks the entries that the catalog rejected as dirty again.
func (t *table) retryRejected() {
	for k, e := range t.entries() {
		if e.rejected {
			t.dirty[k] = struct{}{}
		}
	}
}

// markWritten records a successful write.
func (t *table) markWritten(w *write) {
	if w.node && w.nodeRow == t.node {
		t.nodeSynced = true
		delete(t.denied, key{kind: nodeKind})
	}
	for _, c := range w.entries {
		t.markSynced(c.key, c.revision)
		delete(t.resynced, c.key)
	}
	if w.deregister != nil {
		for _, c := range t.checkNamesakes(w.deregister.CheckID) { // the catalog has removed its row, if that was written first
			t.markDirty(key{checkKind, c.row.CheckID}, &c.entry)
		}
	}
}

// logLevel is Info for service and node writes and for removals with a reason, and Debug for the more frequent check writes.
func (w *write) logLevel() slog.Level {
	if w.node || w.entries[0].kind == serviceKind || w.reason != "" {
		return slog.LevelInfo
	}
	return slog.LevelDebug
}

// logMessage describes a successful write.
func (w *write) logMessage() string {
	if w.deregister != nil {
		return "Deregistered in the catalog"
	}
	return "Synced to the catalog"
}

// names returns the IDs and node name in a write, for logging.
func (w *write) names() []string {
	names := []string{}
	for _, c := range w.entries {
		names = append(names, c.id)
	}
	if w.node {
		names = append(names, w.register.Node)
	}
	return names
}

// copyInstance and copyCheck copy a row, because an in-process RPC handler may modify it.
func copyInstance(row *catalog.Instance) *catalog.Instance {
	c := *row
	c.TaggedAddresses = maps.Clone(row.TaggedAddresses)
	return &c
}

func copyCheck(row *catalog.Check) *catalog.Check {
	c := *row
	return &c
}
