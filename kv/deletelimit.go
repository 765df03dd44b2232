package kv

import (
	"context"
	"iter"
	"math"
	"slices"
	"strings"

	"golang.org/x/sync/semaphore"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/state/scan"
	"lictor/kv/revision"
)

const (
	// MaxDeleteSize limits what one request deletes. A key without KV history has size 1, and so has a held revision that the delete
	// releases. Servers apply nothing else meanwhile, and after five seconds they count as stalled, so the limit must suit small hosts.
	MaxDeleteSize = 250_000
	// historyWeight is the size of a key with KV history, whose deletion stores two revisions.
	historyWeight = 5
	// revisionWeight is the size of a revision that is purged, or whose history is disabled.
	revisionWeight = 2
)

// A DeleteLimiter refuses recursive deletes that would stall the servers. It also limits the total size of those in flight, because
// servers apply a batch of log entries as one transaction. A nil DeleteLimiter admits everything.
type DeleteLimiter struct {
	db       *state.DB
	maxSize  int
	inFlight *semaphore.Weighted
}

// NewDeleteLimiter returns a limiter that counts the keys in db.
func NewDeleteLimiter(db *state.DB, maxSize int) *DeleteLimiter {
	return &DeleteLimiter{db: db, maxSize: maxSize, inFlight: semaphore.NewWeighted(int64(maxSize))}
}

// AdmitTrees waits until one command may delete the keys under the prefixes. The caller must call done after applying it, unless
// there is an error.
func (l *DeleteLimiter) AdmitTrees(ctx context.Context, az acl.Authorizer, prefixes ...string) (done func(), err error) {
	if l == nil || len(prefixes) == 0 {
		return func() {}, nil
	}
	return l.admit(ctx, az, func(tx *state.Tx) (int, error) {
		var keys, withHistory, held int
		for _, prefix := range outermost(prefixes) {
			n := countWithHistory(tx, prefix)
			keys += Entries.Count(tx, prefix)
			withHistory += n
			if n > 0 && keys <= l.maxSize { // a refusal need not wait for this scan
				held += revision.CountReleased(tx, prefix, currentRevisions(tx, prefix))
			}
		}
		const advice = "Delete longer prefixes in separate requests, such as the subfolders that 'lictor kv get -keys PREFIX' lists, " +
			"or the prefix with each character that follows it"
		size := keys + (historyWeight-1)*withHistory + held
		switch {
		case size <= l.maxSize:
			return size, nil
		case withHistory == 0:
			return 0, rpc.Errorf(rpc.Invalid, "Cannot delete %d keys at once: the limit is %d. %s", keys, l.maxSize, advice)
		}
		return 0, rpc.Errorf(rpc.Invalid, "Cannot delete %d keys at once: the limit is %d, but %d keys with KV history count as %d each, "+
			"and %d held revisions count too. %s", keys, l.maxSize, withHistory, historyWeight, held, advice)
	})
}

// AdmitRevisions is AdmitTrees for a command that removes revisions. count returns their number.
func (l *DeleteLimiter) AdmitRevisions(ctx context.Context, az acl.Authorizer, count func(*state.Tx) int) (done func(), err error) {
	if l == nil {
		return func() {}, nil
	}
	return l.admit(ctx, az, func(tx *state.Tx) (int, error) {
		n := count(tx)
		if n > l.RevisionLimit() {
			return 0, rpc.Errorf(rpc.Invalid, "Cannot remove %d revisions at once: the limit is %d. "+
				"First purge longer prefixes, each with 'lictor kv purge -recurse PREFIX'", n, l.RevisionLimit())
		}
		return n * revisionWeight, nil
	})
}

// RevisionLimit returns how many revisions one command may remove.
func (l *DeleteLimiter) RevisionLimit() int {
	if l == nil {
		return math.MaxInt
	}
	return l.maxSize / revisionWeight
}

func (l *DeleteLimiter) admit(ctx context.Context, az acl.Authorizer, sizeOf func(*state.Tx) (int, error)) (done func(), err error) {
	size, err := scan.Value(ctx, l.db, az, sizeOf)
	if err != nil {
		return nil, err
	}
	if err := l.inFlight.Acquire(ctx, int64(size)); err != nil {
		return nil, err
	}
	return func() { l.inFlight.Release(int64(size)) }, nil
}

// countWithHistory returns the number of keys under a prefix that have KV history.
func countWithHistory(tx *state.Tx, prefix string) (n int) {
	if revision.SettingFor(tx, prefix) != nil {
		return Entries.Count(tx, prefix)
	}
	var enabled []string
	for _, s := range revision.Settings(tx) {
		if strings.HasPrefix(s.Prefix, prefix) {
			enabled = append(enabled, s.Prefix)
		}
	}
	for _, inner := range outermost(enabled) {
		n += Entries.Count(tx, inner)
	}
	return n
}

// currentRevisions yields the state of each key under a prefix.
func currentRevisions(tx *state.Tx, prefix string) iter.Seq[*revision.Revision] {
	return func(yield func(*revision.Revision) bool) {
		for e := range Entries.Prefix(tx, "id", prefix) {
			if !yield(e.InitialRevision()) {
				return
			}
		}
	}
}

// outermost returns the fewest of the prefixes that cover the same keys.
func outermost(prefixes []string) (outer []string) {
	for _, prefix := range slices.Sorted(slices.Values(prefixes)) {
		if len(outer) == 0 || !strings.HasPrefix(prefix, outer[len(outer)-1]) {
			outer = append(outer, prefix)
		}
	}
	return outer
}
