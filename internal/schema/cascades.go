package schema

import (
	"lictor/catalog/clusterreg"
	"lictor/catalog/preparedquery"
	"lictor/catalog/timeline"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/txn"
	"lictor/raftstore"
)

// txnCleanupRelease is the finalization from which a transaction also deletes the definitions of cluster checks.
const txnCleanupRelease = "0.4.0"

// cascades lists the handlers of in-transaction events. Their order does not matter.
func cascades() state.Cascades {
	return state.Cascades{cascadeClusterChecks, session.Cascade, preparedquery.Cascade, timeline.Cascade}
}

// cascadeClusterChecks is clusterreg.Cascade, except for transactions in logs from before txnCleanupRelease: it keeps the definitions.
func cascadeClusterChecks(tx *state.Tx, event any) {
	if !clusterreg.Handles(event) {
		return
	}
	_, inTxn := tx.Command().(*txn.Apply)
	if inTxn && !raftstore.FinalizedFor(tx, txnCleanupRelease) {
		return
	}
	clusterreg.Cascade(tx, event)
}
