package view

import (
	"bytes"
	"reflect"
	"sync/atomic"

	"lictor/internal/state"
)

// A Result is one version of a query's result. It is shared by all its readers.
type Result struct {
	position
	*content
	own     meter // counts all but the content
	query   *query
	changed chan struct{} // closed once there is a Result with a higher index

	// Where the result came from. A one-off local result has neither.
	watch  *state.WatchSet // if this agent evaluated it
	remote *remoteOrigin   // if a server sent it

	history deltaHistory

	// unannounced is set if a lapse has changed the content under this index, so that waiters may hold other content.
	unannounced bool
}

// A position orders a result among others. DESIGN.md defines the fields, and remoteOrigin.serverIndex.
type position struct {
	index   uint64
	version Version
	applied atomic.Uint64 // see appliedIndex; for a result from a server, changed under remoteEntry.mu
}

// A remoteOrigin is the part of a Result that exists only if a server sent it.
type remoteOrigin struct {
	entry       *remoteEntry
	serverIndex uint64 // Response.Index
	volatile    bool   // Response.Volatile
	shared      bool   // the content is from query.contents
	published   bool   // the result is or was the cached one; guarded by entry.mu
}

// isVolatile reports whether the result can change without notice. See Response.Volatile.
func (r *Result) isVolatile() bool { return r.remote != nil && r.remote.volatile }

// Index returns the Raft index at which the result last changed. It is at least 1.
func (r *Result) Index() uint64 { return r.index }

// Fresh reports whether the result is still current, as far as this agent knows. A subscribed result from a server is fresh until
// the next one arrives, even while the servers are unreachable.
func (r *Result) Fresh() bool {
	if r.remote != nil {
		return !r.remote.volatile && r.remote.entry.isCurrent(r)
	}
	return r.watch != nil && !r.watch.Fired()
}

// continueIndex keeps the index of a local result from going back. If there are waiters and the content and revision are
// identical to what they hold, the index stays, so that none wakes. A snapshot restore always raises it, and so does
// other content from outside the state.
func (r *Result) continueIndex(old *Result, hasWaiters bool) {
	if old.watch != nil && old.watch.Abandoned() {
		r.index = max(r.index, old.index+1)
		return
	}
	r.index = max(r.index, old.index)
	switch {
	case r.index == old.index && r.watch.Outside() && !r.same(old):
		r.index++
	case r.index == old.index:
		r.unannounced = old.unannounced || (old.watch != nil && old.watch.Lapsed() && !r.same(old))
		r.keepIndex(old)
	case hasWaiters && !old.unannounced && r.revision() == old.revision() && r.same(old):
		r.keepIndex(old)
	}
}

// keepIndex gives r the index of old, and takes over its waiters without waking them.
func (r *Result) keepIndex(old *Result) { r.index, r.changed = old.index, old.changed }

// continueRemoteIndex is continueIndex for a result from a server. If the server's index is not above old's, as after a restore or
// on a lagging server, the index rises only if the content differs. With waiters the content always decides: permissions may have
// changed at an equal server index, and equal content at a higher one must wake no blocking query. The exception is a summary,
// whose index rises with the server's. A new order at an equal server index, as for ?near, wakes no waiter, as on the server.
func (r *Result) continueRemoteIndex(old *Result, hasWaiters bool) {
	serverIsAhead := r.remote.serverIndex > old.index
	switch {
	case r.revisedSince(old):
		r.index = max(r.index, old.index+1)
	case r.remote.serverIndex == old.remote.serverIndex && (!hasWaiters || r.sameRows(old)):
		r.keepIndex(old)
	case !hasWaiters && serverIsAhead:
		// The server's index stands, without the cost of a comparison.
	case r.same(old):
		r.keepIndex(old)
	case !serverIsAhead:
		r.index = old.index + 1
	}
}

// retire removes r from the cache size once next, which may be nil, has replaced it. It wakes r's waiters unless next has
// taken them over.
func (r *Result) retire(next *Result) {
	r.release()
	if next == nil || next.changed != r.changed {
		close(r.changed)
	}
}

// appliedIndex returns the highest Raft index at which r is known to be the query's result, or 0 if none is known.
func (r *Result) appliedIndex() uint64 {
	if r.watch != nil {
		if now := r.views.Log.DB().Applied(); !r.watch.Fired() {
			return now
		}
	}
	return r.applied.Load()
}

// same reports whether callers cannot tell the results apart, by body or by headers.
func (r *Result) same(old *Result) bool {
	if r.content == old.content {
		return true
	}
	if r.Filtered() != old.Filtered() {
		return false
	}
	if r.list != nil && old.list != nil {
		return r.list.rows().Equal(old.list.rows())
	}
	a, err := old.JSON()
	b, err2 := r.JSON()
	return err == nil && err2 == nil && bytes.Equal(a, b) && sameOmitted(r.fullValue(), old.fullValue())
}

// sameRows reports whether both results are lists that differ at most in their order.
func (r *Result) sameRows(old *Result) bool {
	if r.list == nil || old.list == nil {
		return false
	}
	return r.content == old.content || (r.Filtered() == old.Filtered() && r.list.rows().SameValues(old.list.rows()))
}

// sameOmitted compares the top-level fields that JSON omits, such as whether a prepared query fails over. a and b have the
// same type.
func sameOmitted(a, b any) bool {
	x, y := reflect.Indirect(reflect.ValueOf(a)), reflect.Indirect(reflect.ValueOf(b))
	if x.Kind() != reflect.Struct || y.Kind() != reflect.Struct {
		return true
	}
	for i := range x.NumField() {
		field := x.Type().Field(i)
		if field.IsExported() && field.Tag.Get("json") == "-" && !reflect.DeepEqual(x.Field(i).Interface(), y.Field(i).Interface()) {
			return false
		}
	}
	return true
}
