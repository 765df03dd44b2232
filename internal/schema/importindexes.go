package schema

import (
	"strings"

	"lictor/catalog"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/configentry"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// Names of index rows that belong to the domains. TestImportKeepsConsulIndexes fails if one is renamed.
const (
	entriesIndex     = "config-entries"
	entryKindPrefix  = entriesIndex + "/"
	coordinatePrefix = "coordinate/"
	aclRulesIndex    = "acl-rules"
)

// An indexImporter carries Consul's query indexes over, so that a blocking query that moves from Consul to Lictor neither wakes
// for an unchanged result nor misses a change. An empty table needs its index too, because its last change was a deletion.
// An index that the snapshot lacks stays at the snapshot's own.
type indexImporter struct {
	saved   consulsnap.Indexes
	altered map[string]bool // the indexes of data that the import skipped or changed
	// intentionsAreEntries is set for Consul 1.9 and later. Earlier versions have no system metadata.
	intentionsAreEntries bool
}

func (im *indexImporter) addIndex(tx *state.Tx, f consulsnap.Fields) error {
	if f.Uint("Value") <= tx.Index() {
		im.saved.Add(f)
	}
	return aclstore.ImportIndex(tx, f)
}

// alter notes that a record was not imported as saved. f may be nil.
func (im *indexImporter) alter(kind consulsnap.Kind, f consulsnap.Fields) {
	var names []string
	switch kind {
	case consulsnap.ConfigEntry:
		names = []string{entriesIndex, entryKindPrefix + f.String("Kind")}
	case consulsnap.Intention:
		names = []string{entriesIndex, entryKindPrefix + configentry.ServiceIntentions}
	case consulsnap.Token, consulsnap.Policy, consulsnap.Role: // a legacy token adds a policy
		names = []string{"acl-tokens", "acl-policies", "acl-roles", aclRulesIndex}
	case consulsnap.AuthMethod, consulsnap.BindingRule:
		names = []string{"acl-auth-methods", "acl-binding-rules"}
	case consulsnap.PreparedQuery:
		names = []string{"prepared-queries"}
	case consulsnap.ConnectCA:
		names = []string{"connect-ca-roots"}
	case consulsnap.VirtualIP:
		names = []string{"virtual-ips"}
	case consulsnap.Register, consulsnap.Peering: // only the registrations of peers and services without a name are skipped
		names = []string{"peerings", "peer-services"}
	}
	for _, name := range names {
		im.altered[name] = true
	}
}

// finish sets the indexes. Call it after the last write of the import.
func (im *indexImporter) finish(tx *state.Tx) {
	set := func(name string, index uint64) {
		if index > 0 {
			tx.TouchAt(name, index)
		}
	}
	for _, table := range []string{"kvs", "tombstones", "sessions", "prepared-queries", "coordinates", "connect-ca-roots",
		"acl-tokens", "acl-policies", "acl-roles", "acl-auth-methods", "acl-binding-rules"} {
		set(table, im.saved.Get(table))
	}
	set(aclRulesIndex, im.saved.Get("acl-policies", "acl-roles"))
	for name := range tx.Touched() {
		if strings.HasPrefix(name, coordinatePrefix) {
			set(name, im.saved.Get("coordinates"))
		}
	}
	catalog.ImportIndexes(tx, im.saved)
	var newest uint64
	for _, kind := range configentry.Kinds() {
		index := im.entryKindIndex(tx, kind)
		set(entryKindPrefix+kind, index)
		newest = max(newest, index)
	}
	set(entriesIndex, newest)

	// No client has seen this index, and the restore and all later writes have at least this one.
	for name := range im.altered {
		tx.TouchAt(name, tx.Index()+1)
	}
	tx.MarkImported()
}

// entryKindIndex returns the index of one kind of config entry. Consul has a single index for all kinds, but its intention
// queries before 1.9 and its service queries through gateways depend on other tables.
func (im *indexImporter) entryKindIndex(tx *state.Tx, kind string) uint64 {
	all := im.saved.Get(entriesIndex)
	switch {
	case kind == configentry.ServiceIntentions && !im.intentionsAreEntries:
		return im.saved.Get("connect-intentions")
	case kind == configentry.IngressGateway || kind == configentry.TerminatingGateway:
		index := min(im.saved.Get("gateway-services"), all)
		for e := range configentry.Entries.Prefix(tx, "id", state.Key(kind)) {
			index = max(index, e.ModifyIndex)
		}
		return index
	}
	return all
}
