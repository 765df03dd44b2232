package schema

import (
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
	"lictor/internal/quota/manager"
	"lictor/internal/replicator"
	"lictor/internal/session"
	"lictor/internal/snapshot/backup"
	"lictor/internal/state"
	"lictor/internal/txn"
	"lictor/kv"
	"lictor/kv/history"
	"lictor/kv/replication"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

// commands lists every replicated command. IDs are part of the log format: never change or reuse one.
var commands = []raftstore.Command{
	command[kv.Put](1, "kvs"),
	command[kv.Delete](2, "kvs"),
	command[kv.ReapTombstones](3, "tombstone"),
	command[catalog.Register](4, "register"),
	command[catalog.Deregister](5, "deregister"),
	command[catalog.SetManual](64, "virtual_ips"),
	command[catalog.SetMaintenance](77, "maintenance"),
	command[catalog.AckMaintenance](78, "maintenance"),
	command[catalog.UpdateChecks](84, "register"),
	command[clusterreg.Register](85, "register"),
	command[coordinate.BatchUpdate](6, "coordinate.batch-update"),
	command[session.Create](7, "session"),
	command[session.Destroy](8, "session"),
	command[session.Lock](9, "kvs"),
	command[txn.Apply](10, "txn"),
	command[autopilot.SetConfig](12, "autopilot"),
	command[raftstore.NameCluster](13, "cluster"),
	command[raftstore.Begin](14, "begin"),
	command[preparedquery.Set](15, "prepared-query"),
	command[preparedquery.Delete](16, "prepared-query"),
	command[configentry.Put](18, "config_entry.apply"),
	command[configentry.Delete](19, "config_entry.delete"),
	command[configentry.ChangeIntention](60, "intention"),
	command[ca.Initialize](20, "ca"),
	command[ca.Reconfigure](61, "ca"),
	command[ca.NumberLeaf](62, "ca.leaf"),
	command[ca.SetIssuer](68, "ca"),
	command[ca.SetProvider](102, "ca"),
	command[aclstore.Initialize](30, "acl.bootstrap"),
	command[aclstore.SetPolicy](31, "acl.policy"),
	command[aclstore.DeletePolicy](32, "acl.policy"),
	command[aclstore.SetRole](33, "acl.role"),
	command[aclstore.DeleteRole](34, "acl.role"),
	command[aclstore.SetToken](35, "acl.token"),
	command[aclstore.DeleteTokens](36, "acl.token"),
	command[aclstore.SetAuthMethod](37, "acl.authmethod"),
	command[aclstore.DeleteAuthMethod](38, "acl.authmethod"),
	command[aclstore.SetBindingRule](39, "acl.bindingrule"),
	command[aclstore.DeleteBindingRule](40, "acl.bindingrule"),
	command[aclstore.ReplicatePolicies](41, "acl.policy"),
	command[aclstore.ReplicateRoles](42, "acl.role"),
	command[aclstore.ReplicateTokens](43, "acl.token"),
	command[aclstore.DeleteLocalMethod](44, "acl.authmethod"),
	command[configentry.Copy](45, "config_entry.copy"),
	command[kv.Expire](21, "kvs"),
	command[backup.Note](22, "backup"),
	command[replication.Configure](26, "kv-replication"),
	command[replication.Batch](27, "kvs"),
	command[replicator.SetOrigins](110, "replication-origin"),
	command[peering.Initialize](90, "peering"),
	command[peering.Offer](91, "peering"),
	command[peering.Redeem](92, "peering"),
	command[peering.Establish](93, "peering"),
	command[peering.Delete](94, "peering"),
	command[peering.Terminate](95, "peering"),
	command[peering.Connect](96, "peering"),
	command[peering.Disconnect](97, "peering"),
	command[peering.Import](98, "peering"),
	command[raftstore.RequireFeature](70, "cluster"),
	command[history.Enable](71, "kv-history"),
	command[history.Disable](72, "kv-history"),
	command[history.Purge](73, "kv-history"),
	command[history.Rollback](74, "kv-history"),
	command[history.Prune](75, "kv-history"),
	command[history.StartUndo](99, "kv-history"),
	command[history.Restore](100, "kv-history"),
	command[history.StartBounds](101, "kv-history"),
	command[raftstore.FinalizeUpgrade](76, "cluster"),
	command[raftstore.RequireRelease](79, "cluster"),
	command[timeline.Configure](80, "health-history"),
	command[timeline.Prune](81, "health-history"),
	command[manager.Set](86, "quota"),
	command[manager.Delete](87, "quota"),
	command[ca.RecordRootUse](103, "ca"),
	command[ca.RemoveRoots](104, "ca"),
	command[peering.SetRoute](111, "peering"),
	command[enrollment.Change](105, "enrollment"),
	command[federationstate.Change](112, "federation_state"),
}

func command[T any, P interface {
	*T
	state.Command
}](id byte, name string) raftstore.Command {
	return raftstore.Command{ID: id, Name: name, New: func() state.Command { return P(new(T)) }, Operations: operations[name], WriteMetric: writeMetrics[name]}
}
