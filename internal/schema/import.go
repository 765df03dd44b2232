package schema

import (
	"errors"
	"fmt"
	"io"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/catalog/preparedquery"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/session"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

// importers maps the row types of a Consul snapshot to their importers. Other types are reported as unsupported.
// A nil importer skips rows that are derived from others or are internal to Consul.
var importers = map[consulsnap.Kind]func(*state.Tx, consulsnap.Fields) error{
	consulsnap.Register:      catalog.Import,
	consulsnap.KVS:           kv.Import,
	consulsnap.Session:       session.Import,
	consulsnap.Tombstone:     kv.ImportTombstone,
	consulsnap.Coordinates:   coordinate.Import,
	consulsnap.Autopilot:     autopilot.Import,
	consulsnap.PreparedQuery: preparedquery.Import,
	consulsnap.Policy:        aclstore.ImportPolicy,
	consulsnap.Role:          aclstore.ImportRole,
	consulsnap.Token:         aclstore.ImportToken,
	consulsnap.AuthMethod:    aclstore.ImportAuthMethod,
	consulsnap.BindingRule:   aclstore.ImportBindingRule,
	consulsnap.ConfigEntry:   configentry.Import,
	consulsnap.VirtualIP:     catalog.ImportVirtual,
	consulsnap.FreeVirtualIP: catalog.ImportSpare,
	consulsnap.Index:         nil,
	consulsnap.Chunking:      nil,
	consulsnap.Metadata:      nil,
	consulsnap.KindNames:     nil,
}

// importConsul implements raftstore.Schema.Import. The cluster keeps its current CA.
func importConsul(tx, current *state.Tx, in *consulsnap.Reader) (*raftstore.Imported, error) {
	report := &raftstore.Imported{Index: tx.Index(), TakenOver: map[string]int{}, NotSupported: map[string]int{}}
	for {
		row, err := in.Next()
		if errors.Is(err, io.EOF) {
			ca.Keep(current, tx)
			return report, nil
		}
		if err != nil {
			return nil, err
		}
		if err := importRow(report, tx, row); err != nil {
			return nil, err
		}
		tx.Events()
		tx.Advance(tx.Index()) // Reset change tracking, which would grow with each row.
	}
}

func importRow(report *raftstore.Imported, tx *state.Tx, row *consulsnap.Row) error {
	all, err := row.Structs()
	if err != nil {
		return err
	}
	importer, known := importers[row.Kind]
	if known && importer == nil {
		return nil
	}
	kind := row.Kind.String()
	for _, f := range all {
		err := consulsnap.ErrNotSupported
		if importer != nil {
			err = importer(tx, f)
		}
		switch {
		case errors.Is(err, consulsnap.ErrNotSupported):
			report.NotSupported[kind]++
		case err != nil:
			return fmt.Errorf("%s: %w", kind, err)
		default:
			report.TakenOver[kind]++
		}
	}
	return nil
}
