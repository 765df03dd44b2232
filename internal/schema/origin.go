package schema

import (
	"slices"

	"lictor/catalog/coordinate"
	"lictor/catalog/timeline"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/txn"
	"lictor/kv"
	"lictor/kv/replication"
	"lictor/kv/revision"
)

// needsOrigin reports whether a command's log entry must carry the leader's time, for KV history or the health history.
func needsOrigin(db *state.DB, cmd state.Command) bool {
	return revision.Enabled(db) || mayChangeHealth(cmd) && timeline.Configured(db)
}

// mayChangeHealth is false only for frequent commands that never record a health event. A new command thus gets the time by default.
func mayChangeHealth(cmd state.Command) bool {
	switch c := cmd.(type) {
	case *kv.Put, *kv.Delete, *kv.Expire, *session.Lock, *replication.Batch, *coordinate.BatchUpdate:
		return false
	case *txn.Apply:
		return slices.ContainsFunc(c.Ops, func(op txn.Op) bool { return op.KV == nil })
	}
	return true
}
