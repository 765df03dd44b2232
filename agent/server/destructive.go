package server

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"sync"
	"time"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/acl"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/txn"
	"lictor/kv"
	"lictor/kv/history"
	"lictor/kv/revision"
)

const (
	// massCount is the number of removed keys or instances from which the log record is a warning.
	massCount = 10
	// burstWindow is how long single deregistrations by one caller are added up.
	burstWindow = 5 * time.Second
	// maxBurstCallers limits the callers that one window tells apart. The rest are added up as one.
	maxBurstCallers = 1024
)

// A destructiveLog wraps the RPCs that can destroy much data at once, and logs who destroyed how much. It counts revisions and
// instances outside the write, so a concurrent write can make those counts differ.
type destructiveLog struct {
	services *services
	db       *state.DB
	log      *slog.Logger

	wake   chan struct{}  // capacity 1; signals that bursts is not empty
	mu     sync.Mutex     // guards bursts
	bursts map[caller]int // instances deregistered in the current window
}

// A caller is the origin of a request.
type caller struct{ accessor, source string }

func callerOf(ctx context.Context, az acl.Authorizer) caller {
	return caller{accessorName(az), rpc.SourceOf(ctx)}
}

func accessorName(az acl.Authorizer) string {
	if az.Accessor() == "" {
		return "anonymous"
	}
	return az.Accessor()
}

func newDestructiveLog(s *services, db *state.DB, log *slog.Logger) *destructiveLog {
	return &destructiveLog{services: s, db: db, log: log, wake: make(chan struct{}, 1), bursts: map[caller]int{}}
}

// record logs an operation that affected count keys or instances, if any.
func (d *destructiveLog) record(by caller, message string, count int, args ...any) {
	level := slog.LevelInfo
	if count >= massCount {
		level = slog.LevelWarn
	}
	if count > 0 {
		d.log.Log(context.Background(), level, message, append(args, "count", count, "accessor", by.accessor, "source", by.source)...)
	}
}

func count[T any](rows iter.Seq[T]) (n int) {
	for range rows {
		n++
	}
	return n
}

// deleteKeys serves kv.DeleteMethod.
func (d *destructiveLog) deleteKeys(ctx context.Context, az acl.Authorizer, del *kv.Delete) (bool, error) {
	if !del.Recurse {
		return d.services.kv.Delete(ctx, az, del)
	}
	removal, err := d.services.kv.DeleteTree(ctx, az, del)
	if err != nil {
		return false, err
	}
	d.recordTree(callerOf(ctx, az), removal)
	return true, nil
}

// recordTree logs a recursive delete. A rollback to previous_index undoes it.
func (d *destructiveLog) recordTree(by caller, r kv.Removal) {
	d.record(by, "deleted keys recursively", r.Count, "prefix", r.Prefix, "previous_index", r.Index-1)
}

// purgeHistory serves history.PurgeMethod.
func (d *destructiveLog) purgeHistory(ctx context.Context, az acl.Authorizer, p *history.Purge) (bool, error) {
	before := d.db.ReadUnwatched()
	done, err := d.services.kvHistory.Purge(ctx, az, p)
	switch {
	case err != nil:
	case p.Recurse:
		d.record(callerOf(ctx, az), "purged KV history", revision.Count(before, p.Key), "prefix", p.Key)
	default:
		d.record(callerOf(ctx, az), "purged KV history", len(revision.Of(before, p.Key)), "key", p.Key)
	}
	return done, err
}

// disableHistory serves history.DisableMethod.
func (d *destructiveLog) disableHistory(ctx context.Context, az acl.Authorizer, c *history.Disable) (bool, error) {
	before := d.db.ReadUnwatched()
	done, err := d.services.kvHistory.Disable(ctx, az, c)
	if err == nil { // also without revisions, because later writes can no longer be undone
		by := callerOf(ctx, az)
		d.log.Warn("disabled KV history", "prefix", c.Prefix, "count", d.lostRevisions(before, c.Prefix), "accessor", by.accessor, "source", by.source)
	}
	return done, err
}

// enableHistory serves history.EnableMethod, which evicts revisions if it lowers a limit.
func (d *destructiveLog) enableHistory(ctx context.Context, az acl.Authorizer, s *revision.Setting) (bool, error) {
	removed, err := d.services.kvHistory.Enable(ctx, az, s)
	d.record(callerOf(ctx, az), "lowered the limits of KV history", removed, "prefix", s.Prefix) // a failed request may have taken some steps
	return err == nil, err
}

// lostRevisions returns by how much the number of revisions under a prefix has fallen.
func (d *destructiveLog) lostRevisions(before *state.Tx, prefix string) int {
	return max(0, revision.Count(before, prefix)-revision.Count(d.db.ReadUnwatched(), prefix))
}

// restoreKeys serves history.RestoreMethod.
func (d *destructiveLog) restoreKeys(ctx context.Context, az acl.Authorizer, r *history.Restore) (history.Restored, error) {
	result, err := d.services.kvHistory.Restore(ctx, az, r)
	if result.Applied > 0 {
		d.record(callerOf(ctx, az), "rolled back keys", result.Applied, "first_key", r.Changes[0].Key)
	}
	return result, err
}

// deregister serves catalog.DeregisterMethod.
func (d *destructiveLog) deregister(ctx context.Context, az acl.Authorizer, dereg *catalog.Deregister) (bool, error) {
	before := d.db.ReadUnwatched()
	done, err := d.services.catalog.Deregister(ctx, az, dereg)
	switch {
	case err != nil:
	case dereg.ServiceID != "":
		d.recordInstance(callerOf(ctx, az), before, dereg.Node, dereg.ServiceID)
	case dereg.CheckID == "":
		d.recordNode(callerOf(ctx, az), before, dereg.Node)
	}
	return done, err
}

// deregisterFromCluster serves clusterreg.DeregisterMethod.
func (d *destructiveLog) deregisterFromCluster(ctx context.Context, az acl.Authorizer, dereg *clusterreg.Deregister) (bool, error) {
	before := d.db.ReadUnwatched()
	done, err := d.services.clusterReg.Deregister(ctx, az, dereg)
	if err == nil {
		d.recordInstance(callerOf(ctx, az), before, clusterreg.Node, dereg.ServiceID)
	}
	return done, err
}

// transact serves txn.WriteMethod.
func (d *destructiveLog) transact(ctx context.Context, az acl.Authorizer, ops *txn.Ops) (txn.Response, error) {
	before := d.db.ReadUnwatched()
	response, err := d.services.txn.Write(ctx, az, ops)
	if committed := err == nil || errors.Is(err, txn.ErrResultsDropped); !committed || len(response.Errors) > 0 {
		return response, err
	}
	for _, removal := range response.Removals {
		d.recordTree(callerOf(ctx, az), removal)
	}
	deletes := func(verb string) bool { return verb == txn.Delete || verb == txn.DeleteCAS }
	for _, op := range *ops {
		switch {
		case op.Node != nil && deletes(op.Node.Verb):
			d.recordNode(callerOf(ctx, az), before, op.Node.Node.Node)
		case op.Service != nil && deletes(op.Service.Verb):
			d.recordInstance(callerOf(ctx, az), before, op.Service.Node, op.Service.Service.ID)
		}
	}
	return response, err
}

func (d *destructiveLog) recordNode(by caller, before *state.Tx, node string) {
	d.record(by, "deregistered a node with its service instances", count(catalog.InstancesOn(before, node)), "node", node)
}

// recordInstance adds the deregistration of one instance to its caller's burst.
func (d *destructiveLog) recordInstance(by caller, before *state.Tx, node, id string) {
	if catalog.FindInstance(before, node, id) == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.bursts[by]; !known && len(d.bursts) >= maxBurstCallers {
		by = caller{"others", "others"}
	}
	d.bursts[by]++
	retry.Wake(d.wake)
}

// run logs the callers that deregister massCount instances within burstWindow, until ctx is done.
func (d *destructiveLog) run(ctx context.Context) {
	for {
		select {
		case <-d.wake:
		case <-ctx.Done():
			return
		}
		_ = retry.Sleep(ctx, burstWindow) // when leadership ends, log at once
		d.mu.Lock()
		bursts := d.bursts
		d.bursts = map[caller]int{}
		d.mu.Unlock()
		for by, n := range bursts {
			if n >= massCount {
				d.record(by, "deregistered many service instances", n, "within", burstWindow.String())
			}
		}
	}
}

// A stateSize counts the rows that a snapshot restore replaces.
type stateSize struct{ keys, nodes, sessions int }

// sizeFor scans the state, unless the caller may not restore a snapshot. It retains nothing: a transaction that is held during
// a restore would keep the replaced state in memory.
func (d *destructiveLog) sizeFor(az acl.Authorizer) stateSize {
	if !az.Allow(acl.ACL, "", acl.Write) {
		return stateSize{}
	}
	tx := d.db.ReadUnwatched()
	return stateSize{kv.Entries.Count(tx, ""), count(catalog.AllNodes(tx)), count(session.Sessions.All(tx))}
}

// recordRestore logs a snapshot restore, with the size of the state before and after it.
func (d *destructiveLog) recordRestore(az acl.Authorizer, source string, before stateSize) {
	after := d.sizeFor(az)
	d.log.Warn("restored a snapshot", "keys", after.keys, "previous_keys", before.keys, "nodes", after.nodes, "previous_nodes", before.nodes,
		"sessions", after.sessions, "previous_sessions", before.sessions, "accessor", accessorName(az), "source", source)
}
