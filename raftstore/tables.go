package raftstore

import (
	"slices"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/catalog/preparedquery"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/session"
	"lictor/internal/snapshot/backup"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/replication"
)

// Tables is THE list of tables of the replicated state. Their names and order are part of the snapshot's format.
func Tables() []state.AnyTable {
	return slices.Concat(
		kv.Tables(),
		ca.Tables(),
		catalog.Tables(),
		coordinate.Tables(),
		session.Tables(),
		acl.Tables(),
		configentry.Tables(),
		backup.Tables(),
		preparedquery.Tables(),
		replication.Tables(),
		[]state.AnyTable{autopilotTable, clusterTable},
	)
}
