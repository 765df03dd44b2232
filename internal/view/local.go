package view

import (
	"context"
	"sync/atomic"

	"lictor/internal/acl"
	"lictor/internal/view/rowset"
)

// A localEntry holds the result of one query and arguments, evaluated from local state for one set of permissions. While it has
// waiters, one watcher goroutine evaluates the query after each change.
type localEntry struct {
	slot
	az         acl.Authorizer // of the first reader; all others have the same permissions
	shared     *sharedList    // nil unless the query is a list
	oneOff     bool           // the entry serves one read and is never cached
	cachedRead atomic.Bool    // a cached read has used the entry; affects only Answer.Hit

	// slot.mu guards changes of these fields, and is held during an evaluation.
	current atomic.Pointer[Result] // nil before the first evaluation and after the watcher's has failed
	visible rowset.Selection       // the rows of shared that az may read
	err     error                  // of the last evaluation, if that had waiters
	cancel  context.CancelFunc     // stops the watcher; nil unless it runs
}

// localEntryFor returns the entry of a query, and creates it if needed. plain means that the caller will not wait.
func (v *Views) localEntryFor(def *query, az acl.Authorizer, args any, plain bool) *localEntry {
	if def.personalize != nil {
		args = def.personalize(args, az.Accessor())
	}
	k := key{def.name, az.ID(), "", args, quotaMarks{}}
	if found, ok := v.entries.Load(k); ok {
		e := found.(*localEntry)
		e.markUsed()
		return e
	}
	e := &localEntry{slot: slot{views: v, key: k, query: def}, az: az}
	if plain && def.skipsCache(k) {
		e.oneOff, e.evicted = true, true
		return e
	}
	e.key = k.detached()
	e.keySize = localEntrySize + k.size()
	if def.list != nil {
		e.shared = v.acquireList(def.list, az, e.key)
	}
	winner := v.add(e.key, e, e.keySize).(*localEntry)
	if winner != e && e.shared != nil {
		e.shared.unref()
	}
	return winner
}

// fresh returns the result, and evaluates the query first if its inputs have changed.
func (e *localEntry) fresh() (*Result, error) {
	if r := e.current.Load(); r != nil && r.Fresh() {
		return r, nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	r, err := e.refresh()
	if err == nil && e.oneOff {
		// If the query was cached meanwhile, use that entry: its index may be lower, and the client's next read must not see the
		// index go back.
		if other, ok := e.views.entries.Load(e.key); ok {
			return other.(*localEntry).fresh()
		}
	}
	return r, err
}

// cachedResult returns the result that the entry holds for cached reads, which is nil for the first of them.
func (e *localEntry) cachedResult() *Result {
	if !e.cachedRead.Load() {
		e.cachedRead.Store(true)
		return nil
	}
	return e.current.Load()
}

// refresh evaluates the query unless the result is fresh. The caller holds e.mu.
func (e *localEntry) refresh() (*Result, error) {
	old := e.current.Load()
	if old != nil && old.Fresh() {
		return old, nil
	}
	return e.evaluate(old)
}

// evaluate replaces old, which may be nil, with a new result. The caller holds e.mu.
func (e *localEntry) evaluate(old *Result) (*Result, error) {
	r := &Result{meter: meter{views: e.views}, query: e.query, changed: make(chan struct{})}
	if e.evicted {
		r.release()
	}
	var err error
	if e.shared != nil {
		err = e.evaluateList(r)
	} else {
		err = e.evaluateWhole(r)
	}
	e.err = nil
	if err != nil {
		if e.waiters > 0 { // nobody else needs it, and its text may quote a long filter
			e.err = err
		}
		r.release()
		return nil, err
	}
	if old != nil {
		r.continueIndex(old, e.waiters > 0)
		r.inheritHistory(old)
	}
	e.current.Store(r)
	e.startWatcher()
	if old != nil {
		old.retire(r)
	}
	r.countContent()
	if !e.oneOff {
		e.views.countOutdated()
	}
	return r, nil
}

// evaluateWhole fills in r for a query that is not a list. A one-off result is never fresh, and leaves no watch channel in the state.
func (e *localEntry) evaluateWhole(r *Result) error {
	tx, version := e.views.beginEvaluation()
	if e.oneOff {
		tx = tx.Unwatched()
	}
	value, index, err := e.query.eval(tx, e.az, e.key.args)
	r.value, r.index, r.watch, r.version = value, max(index, tx.Floor(), 1), tx.Watch(), version
	r.applied.Store(tx.Applied())
	return err
}

// newerThan returns r, or a new evaluation if the client holds a later version from this server. That version was made for the
// token's previous permissions, and the client would prefer it to r.
func (e *localEntry) newerThan(clientVersion Version, r *Result) (*Result, error) {
	if clientVersion.Server != r.version.Server || clientVersion.Seq <= r.version.Seq {
		return r, nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	current := e.current.Load()
	if current != nil && current.version.Seq > clientVersion.Seq && current.Fresh() {
		return current, nil
	}
	return e.evaluate(current)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// latest returns the current result, or the error of the evaluation that dropped it.
func (e *localEntry) latest() (*Result, error) {
	if r := e.current.Load(); r != nil {
		return r, nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err != nil {
		return nil, e.err
	}
	return e.refresh()
}

// join adds a waiter and returns a fresh result. Unless it fails, the caller must call leave.
func (e *localEntry) join() (*Result, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r, err := e.refresh()
	if err != nil {
		return nil, err
	}
	e.addWaiters(1)
	e.views.Metrics.Blocking.Add(1)
	e.startWatcher()
	return r, nil
}

func (e *localEntry) leave() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.views.Metrics.Blocking.Add(-1)
	e.addWaiters(-1)
	if e.waiters == 0 {
		e.stopWatcher()
	}
}

// startWatcher starts the watcher if there are waiters and it is not running. The caller holds e.mu.
func (e *localEntry) startWatcher() {
	if e.waiters == 0 || e.cancel != nil {
		return
	}
	ctx, cancel := context.WithCancel(e.views.ctx)
	if e.views.spawn(func() { e.watch(ctx) }) != nil {
		cancel()
		return
	}
	e.cancel = cancel
}

// stopWatcher cancels the watcher. The caller holds e.mu.
func (e *localEntry) stopWatcher() {
	if e.cancel != nil {
		e.cancel()
		e.cancel = nil
	}
}

// watch evaluates the query after each change. The last waiter to leave stops it.
func (e *localEntry) watch(ctx context.Context) {
	for {
		r := e.current.Load()
		if r == nil || r.watch.Wait(ctx) != nil {
			return
		}
		start := e.views.clock()
		if !e.advance(ctx) {
			return
		}
		e.query.throttle(ctx, e.views.clock()-start)
	}
}

// advance refreshes the result for the watcher, and reports whether that should continue. An error goes to all waiters.
func (e *localEntry) advance(ctx context.Context) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	if _, err := e.refresh(); err == nil {
		return true
	}
	e.stopWatcher()
	e.current.Swap(nil).retire(nil) // it may be newer than the watched result
	return false
}

func (e *localEntry) evict() bool {
	if !e.mu.TryLock() {
		return false
	}
	defer e.mu.Unlock()
	removed := e.remove(e.current.Load())
	if removed && e.shared != nil {
		e.shared.unref()
	}
	return removed
}

func (e *localEntry) footprint() int64 {
	size := e.sizeWith(e.current.Load())
	if e.shared != nil {
		size += e.shared.bytes() / max(1, e.shared.refs.Load())
	}
	return size
}
