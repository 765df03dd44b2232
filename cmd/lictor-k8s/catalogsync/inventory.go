package catalogsync

import (
	"maps"
	"slices"
	"strings"
)

// An instance has the fields of a catalog instance that the sync manages, in the format of the HTTP API. Its maps and slices are
// shared, and must not be modified.
type instance struct {
	ID              string
	Service         string
	Tags            []string                 `json:",omitempty"`
	Address         string                   `json:",omitempty"`
	TaggedAddresses map[string]taggedAddress `json:",omitempty"`
	Port            int                      `json:",omitempty"`
	Meta            map[string]string        `json:",omitempty"`
	Weights         weights                  `json:",omitzero"`
	Locality        locality                 `json:",omitzero"`
	ModifyIndex     uint64                   `json:",omitempty"`
}

type taggedAddress struct {
	Address string
	Port    int
}

type weights struct{ Passing, Warning int }

type locality struct{ Region, Zone string }

// same ignores the ID and the index.
func (i *instance) same(o *instance) bool {
	return i.Service == o.Service && i.Address == o.Address && i.Port == o.Port && i.Weights == o.Weights && i.Locality == o.Locality &&
		slices.Equal(i.Tags, o.Tags) && maps.Equal(i.Meta, o.Meta) && maps.Equal(i.TaggedAddresses, o.TaggedAddresses)
}

// The statuses of checks.
const (
	passing  = "passing"
	critical = "critical"
)

// An entry is an instance in the catalog, with its checks. It is immutable.
type entry struct {
	instance
	status      string   // of the readiness check; "" if that is missing
	otherChecks []string // IDs, without the maintenance check
	hidden      bool     // absent from a read that ACLs filtered, so it may or may not exist
}

// A legacyKey matches an instance from consul-k8s with a target.
type legacyKey struct {
	namespace, service, address string
	port                        int
}

func (i *instance) legacyKey() legacyKey {
	return legacyKey{i.Meta[metaNamespace], strings.ToLower(i.Service), i.Address, i.Port}
}

// An inventory is the known content of the node, indexed by owner. Instances of other clusters and other tools are in neither
// index, so no plan can change them.
type inventory struct {
	rules  *rules
	all    map[string]*entry
	owned  map[key]map[string]*entry
	legacy map[legacyKey]map[string]*entry // from consul-k8s, with this sync's tag
}

func newInventory(r *rules) *inventory {
	return &inventory{rules: r, all: map[string]*entry{}, owned: map[key]map[string]*entry{}, legacy: map[legacyKey]map[string]*entry{}}
}

// owner returns the Service of an instance that this cluster owns.
func (inv *inventory) owner(e *entry) (key, bool) {
	return key{Namespace: e.Meta[metaNamespace], Name: e.Meta[metaService]}, e.Meta[metaCluster] == inv.rules.cluster && e.Meta[metaService] != ""
}

func (inv *inventory) put(e *entry) {
	inv.remove(e.ID)
	inv.all[e.ID] = e
	k, owned := inv.owner(e)
	switch {
	case owned:
		addToIndex(inv.owned, k, e)
	case e.Meta[metaCluster] == "" && e.Meta[metaNamespace] != "" && slices.Contains(e.Tags, inv.rules.tag):
		addToIndex(inv.legacy, e.legacyKey(), e)
	}
}

func (inv *inventory) remove(id string) {
	e := inv.all[id]
	if e == nil {
		return
	}
	k, _ := inv.owner(e)
	delete(inv.all, id)
	removeFromIndex(inv.owned, k, id)
	removeFromIndex(inv.legacy, e.legacyKey(), id)
}

// apply records a change that was committed.
func (inv *inventory) apply(c *change) {
	inv.remove(c.remove)
	old := inv.all[c.id]
	if old == nil && c.put == nil {
		return
	}
	var e entry
	if old != nil {
		e = *old
	}
	if c.put != nil {
		e.instance, e.hidden = *c.put, false
	}
	if c.status != "" {
		e.status = c.status
	}
	if c.removeChecks != nil {
		e.otherChecks = nil
	}
	inv.put(&e)
}

func addToIndex[K comparable](index map[K]map[string]*entry, k K, e *entry) {
	if index[k] == nil {
		index[k] = map[string]*entry{}
	}
	index[k][e.ID] = e
}

func removeFromIndex[K comparable](index map[K]map[string]*entry, k K, id string) {
	delete(index[k], id)
	if len(index[k]) == 0 {
		delete(index, k)
	}
}

func sortedEntries(entries map[string]*entry) []*entry {
	return slices.SortedFunc(maps.Values(entries), func(a, b *entry) int { return strings.Compare(a.ID, b.ID) })
}
