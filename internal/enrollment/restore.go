package enrollment

import (
	"context"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/state"
)

// A Carrier keeps the CA, the federation, the hosts, their ACL tokens, the join tokens and the removals across a snapshot
// restore. It implements raftstore.Carrier.
type Carrier struct{ Service *Service }

// HasRows reports whether the cluster uses enrollment.
func (Carrier) HasRows(tx *state.Tx) bool { return ClusterOf(tx) != nil }

// IsRow returns false: a cluster without enrollment restores the snapshot's rows as they are.
func (Carrier) IsRow(state.Row) bool { return false }

// Pause waits for the changes in flight, and holds back others until resume is called.
func (c Carrier) Pause() (resume func()) {
	_ = c.Service.writing.Acquire(context.Background(), exclusive) // fails only if the context ends
	return func() { c.Service.writing.Release(exclusive) }
}

// Carry replaces the rows of the snapshot in tx with the current ones. In a rebuild, it replaces only the servers.
func (Carrier) Carry(tx, current *state.Tx) {
	if ClusterOf(current) == nil {
		return
	}
	c := *ClusterOf(current)
	for _, t := range FederationOf(tx).replicationTokens(tx) {
		aclstore.Tokens.Delete(tx, t)
	}
	for _, t := range c.Federation.replicationTokens(current) {
		aclstore.ReplaceToken(tx, *t)
	}
	if c.Rebuilding {
		c.Rebuilding, c.RebuildTime = false, acl.TimestampOf(time.Now())
		c.Adopted = ClusterOf(tx) != nil && ClusterOf(tx).Adopted
		dropLostServers(tx, current)
	} else {
		dropSnapshotRows(tx, current)
	}
	Clusters.Insert(tx, &c)
	copyAll(tx, current, JoinTokens)
	copyAll(tx, current, Removals)
	for h := range Hosts.All(current) {
		Hosts.Insert(tx, h)
		for _, t := range h.aclTokens(current) {
			aclstore.ReplaceToken(tx, *t)
		}
	}
	if t := aclstore.FindToken(current, c.ManagementAccessor); t != nil { // backups from before a rebuild lack it
		aclstore.ReplaceToken(tx, *t)
	}
	aclstore.KeepBootstrapped(tx, current)
}

// dropLostServers frees the names of the snapshot's servers. One that survived must not enroll by itself with its old Raft log.
func dropLostServers(tx, current *state.Tx) {
	for h := range Hosts.All(tx) {
		if h.Role == RoleServer || FindHost(current, h.Node) != nil {
			deleteHost(tx, h)
			Removals.Insert(tx, new(h.removal(false)))
		}
	}
}

func dropSnapshotRows(tx, current *state.Tx) {
	for h := range Hosts.All(tx) {
		deleteHost(tx, h)
	}
	for t := range aclstore.Tokens.All(tx) { // a snapshot from before an adoption has agent tokens without hosts
		if Removals.Get(current, hash(t.SecretID)) != nil {
			aclstore.Tokens.Delete(tx, t)
		}
	}
	for t := range JoinTokens.All(tx) {
		JoinTokens.Delete(tx, t)
	}
	for r := range Removals.All(tx) {
		Removals.Delete(tx, r)
	}
}

func copyAll[T any](tx, current *state.Tx, table *state.Table[T]) {
	for row := range table.All(current) {
		table.Insert(tx, row)
	}
}
