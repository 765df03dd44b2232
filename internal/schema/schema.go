// Package schema assembles the replicated state machine from the data domains: its tables, commands, cascades and
// importers for Consul snapshots.
package schema

import (
	"io"
	"slices"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/catalog/coordinate"
	"lictor/catalog/preparedquery"
	"lictor/catalog/timeline"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/enrollment"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/quota"
	"lictor/internal/replicator"
	"lictor/internal/session"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/backup"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/replication"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

// New returns the schema of a server. delays records the lock delays of invalidated sessions and may be nil.
func New(delays *session.Delays) *raftstore.Schema {
	return &raftstore.Schema{
		Commands: commands,
		Tables:   Tables(),
		// Two clusters with one ID would accept each other's agents and delete each other's backups.
		Preserved:   slices.Concat(backup.Tables(), raftstore.Tables()),
		Cascades:    cascades(),
		Applied:     delays.Record,
		Operation:   operationLabel,
		NeedsOrigin: needsOrigin,
		Import:      importConsul,
		Streamed:    []state.AnyTable{kv.Entries, kv.Tombstones},
	}
}

// VerifySnapshot checks that a server could restore a snapshot archive, and returns its index.
func VerifySnapshot(r io.Reader) (uint64, error) { return snapshot.Verify(r, Tables()...) }

// Tables lists every replicated table. Names and order are part of the snapshot format.
func Tables() []state.AnyTable {
	return slices.Concat(
		kv.Tables(),
		ca.Tables(),
		catalog.Tables(),
		coordinate.Tables(),
		session.Tables(),
		aclstore.Tables(),
		configentry.Tables(),
		backup.Tables(),
		preparedquery.Tables(),
		replication.Tables(),
		replicator.Tables(),
		autopilot.Tables(),
		raftstore.Tables(),
		[]state.AnyTable{raftstore.RequiredFeatures},
		peering.Tables(),
		[]state.AnyTable{raftstore.FinalizedReleases},
		timeline.Tables(),
		clusterreg.Tables(),
		[]state.AnyTable{quota.Table},
		[]state.AnyTable{raftstore.RequiredReleases},
		enrollment.Tables(),
		peering.MeshTables(),
		[]state.AnyTable{federationstate.Table},
	)
}
