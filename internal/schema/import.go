package schema

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/catalog/preparedquery"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/session"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

// A rowImporter imports one record of a Consul snapshot.
type rowImporter func(*state.Tx, consulsnap.Fields) error

// newImporters maps the row types of a Consul snapshot to their importers. Other types are reported as unsupported.
// A nil importer skips rows that are derived from others or are internal to Consul.
func newImporters(authority *ca.Importer, intentions *configentry.IntentionImporter, indexes *indexImporter) map[consulsnap.Kind]rowImporter {
	return map[consulsnap.Kind]rowImporter{
		consulsnap.Register:        importRegistration,
		consulsnap.KVS:             kv.Import,
		consulsnap.Session:         session.Import,
		consulsnap.Tombstone:       kv.ImportTombstone,
		consulsnap.Coordinates:     coordinate.Import,
		consulsnap.Autopilot:       autopilot.Import,
		consulsnap.PreparedQuery:   preparedquery.Import,
		consulsnap.Policy:          aclstore.ImportPolicy,
		consulsnap.Role:            aclstore.ImportRole,
		consulsnap.Token:           aclstore.ImportToken,
		consulsnap.AuthMethod:      aclstore.ImportAuthMethod,
		consulsnap.BindingRule:     aclstore.ImportBindingRule,
		consulsnap.ConfigEntry:     configentry.Import,
		consulsnap.VirtualIP:       catalog.ImportVirtualIP,
		consulsnap.FreeVirtualIP:   catalog.ImportFreeVirtualIP,
		consulsnap.Intention:       intentions.Add,
		consulsnap.ConnectCA:       authority.AddRoot,
		consulsnap.CAProviderState: authority.AddProviderState,
		consulsnap.CAConfig:        authority.AddConfig,
		consulsnap.Index:           indexes.addIndex,
		consulsnap.Chunking:        nil,
		consulsnap.FederationState: nil,
		consulsnap.KindNames:       nil,

		consulsnap.FeatureGates:                        nil,
		consulsnap.FeatureGates + consulsnap.Ignorable: nil,
	}
}

// importRegistration imports a node, service or check.
func importRegistration(tx *state.Tx, f consulsnap.Fields) error {
	// Consul 1.16 stores a service with neither ID nor name. No lookup finds it, and no check can refer to it.
	if s := f.Struct("Service"); s != nil && s.String("ID") == "" && s.String("Service") == "" {
		return fmt.Errorf("%w node %q: dropped a service without a name (port %d)", consulsnap.ErrChanged, f.String("Node"), s.Uint("Port"))
	}
	if err := catalog.Import(tx, f); err != nil {
		return err
	}
	if s := f.Struct("Service"); routesByPortName(s.Struct("Proxy")) {
		return fmt.Errorf("%w proxy %q on node %q: dropped LocalServicePorts or an upstream's DestinationPort",
			consulsnap.ErrChangedTraffic, s.String("ID"), f.String("Node"))
	}
	return nil
}

// routesByPortName reports whether a proxy of Consul Enterprise uses named ports.
func routesByPortName(proxy consulsnap.Fields) bool {
	return len(proxy.Structs("LocalServicePorts")) > 0 ||
		slices.ContainsFunc(proxy.Structs("Upstreams"), func(u consulsnap.Fields) bool { return u.String("DestinationPort") != "" })
}

// importConsul implements raftstore.Schema.Import.
func importConsul(tx, current *state.Tx, in *consulsnap.Reader) (*raftstore.Imported, error) {
	report := &importReport{
		Imported: raftstore.Imported{Index: tx.Index(), TakenOver: map[string]int{}, NotSupported: map[string]int{}},
		warnings: map[warningGroup]int{},
		indexes:  indexImporter{saved: consulsnap.Indexes{}, altered: map[string]bool{}},
	}
	if err := federationstate.KeepEnabled(tx, current); err != nil {
		return nil, err
	}
	var authority ca.Importer
	var intentions configentry.IntentionImporter
	importers := newImporters(&authority, &intentions, &report.indexes)
	if federationstate.Enabled(tx) { // every Consul datacenter has federation states, whether or not it needs them
		importers[consulsnap.FederationState] = federationstate.Import
	}
	for {
		row, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		switch importer, known := importers[row.Kind]; {
		case row.Kind == consulsnap.Metadata:
			report.indexes.intentionsAreEntries = true
		case !known:
			err = report.record(row.Kind, nil, unsupportedRow(row))
		case importer != nil:
			err = importRow(report, tx, row, importer)
		}
		if err != nil {
			return nil, err
		}
		tx.Advance(tx.Index()) // Reset events and change tracking, which would grow with each row.
	}
	if err := intentions.Finish(tx); err != nil {
		return nil, err
	}
	if err := report.warn(consulsnap.ConnectCA, nil, authority.Finish(tx, current)); err != nil {
		return nil, err
	}
	markSharedCA(tx)
	report.indexes.finish(tx)
	return &report.Imported, nil
}

// markSharedCA records that the built-in provider has an intermediate from another datacenter.
func markSharedCA(tx *state.Tx) {
	for authority := range ca.AuthorityTable.All(tx) {
		if authority.Provider == ca.VaultProvider {
			return
		}
	}
	if issuer, err := ca.ActiveIssuer(tx); err == nil && issuer.Intermediate != "" {
		raftstore.RequiredFeatures.Insert(tx, &raftstore.RequireFeature{Name: ca.Feature})
	}
}

func importRow(report *importReport, tx *state.Tx, row *consulsnap.Row, importer rowImporter) error {
	all, err := row.Structs()
	if err != nil {
		return err
	}
	for _, f := range all {
		result := checkTenancy(row.Kind, f)
		if result == nil {
			result = importer(tx, f)
		}
		if err := report.record(row.Kind, f, result); err != nil {
			return err
		}
	}
	return nil
}

// checkTenancy skips the records of other namespaces and partitions. In the default ones, they would overwrite other records or
// grant access to them.
func checkTenancy(kind consulsnap.Kind, f consulsnap.Fields) error {
	if tenancy := f.OtherTenancy(); tenancy != "" {
		return fmt.Errorf("%w %s records of %s: only the default namespace and partition exist", consulsnap.ErrNotSupported, kind, tenancy)
	}
	return nil
}

// unsupportedRow names a row that has no importer. IDs are omitted because they may be secrets.
func unsupportedRow(row *consulsnap.Row) error {
	f, _ := row.Fields() // such a row need not be a struct
	label := row.Kind.String()
	if name := cmp.Or(f.String("Name"), f.String("PeerName")); name != "" {
		label += fmt.Sprintf(" %q", name)
	}
	return fmt.Errorf("%w %s: this record type is not supported", consulsnap.ErrNotSupported, label)
}

// maxWarnings limits the warnings per group, so that a frequent one cannot hide the others.
const maxWarnings = 200

type warningGroup struct {
	kind           consulsnap.Kind
	changesTraffic bool
}

// An importReport collects the results of importers.
type importReport struct {
	raftstore.Imported
	warnings map[warningGroup]int
	indexes  indexImporter
}

// record counts a record by its importer's result. It returns the errors that abort the import.
func (r *importReport) record(kind consulsnap.Kind, f consulsnap.Fields, result error) error {
	if errors.Is(result, consulsnap.ErrNotSupported) {
		r.NotSupported[kind.String()]++
	} else if kind != consulsnap.Index {
		r.TakenOver[kind.String()]++
	}
	return r.warn(kind, f, result)
}

// warn adds a warning for a skipped or changed record and returns any other error.
func (r *importReport) warn(kind consulsnap.Kind, f consulsnap.Fields, result error) error {
	if result == nil {
		return nil
	}
	if !errors.Is(result, consulsnap.ErrNotSupported) && !errors.Is(result, consulsnap.ErrChanged) {
		return fmt.Errorf("%s: %w", kind, result)
	}
	r.indexes.alter(kind, f)
	text, group := fmt.Sprintf("%.500s", result), warningGroup{kind, errors.Is(result, consulsnap.ErrChangedTraffic)}
	if r.warnings[group] >= maxWarnings {
		text = fmt.Sprintf("further warnings about %s records are omitted", kind)
	}
	if !slices.Contains(r.Warnings, text) {
		r.warnings[group]++
		r.Warnings = append(r.Warnings, text)
	}
	return nil
}
