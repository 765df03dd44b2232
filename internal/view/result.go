package view

import (
	"bytes"
	"reflect"
	"sync"
	"sync/atomic"

	"lictor/internal/state"
)

// A Result is one version of a query's result. It is shared by all its readers.
type Result struct {
	meter
	index   uint64
	applied atomic.Uint64 // see appliedIndex; for a result from a server, changed under remoteEntry.mu
	version Version
	changed chan struct{} // closed once there is a Result with a higher index
	query   *query

	value  any       // for a list, set on first use
	joined sync.Once // guards value for a list
	list   *rowList  // nil for other queries, and for a list from a server without delta support

	watch       *state.WatchSet // set if this agent evaluated the result
	remote      *remoteEntry    // set if it came from a server
	serverIndex uint64          // the index that the server sent
	volatile    bool            // see Response.Volatile

	published bool // it is or was the cached result; guarded by remoteEntry.mu

	sent    atomic.Bool  // another agent has the rows
	history []heldResult // newest first

	plain, gzipped body
	wire           body // for Response.Body
}

// Index returns the Raft index at which the result last changed. It is at least 1.
func (r *Result) Index() uint64 { return r.index }

// Fresh reports whether the result is still current, as far as this agent knows. A subscribed result from a server is fresh until
// the next one arrives, even while the servers are unreachable.
func (r *Result) Fresh() bool {
	if r.remote != nil {
		return !r.volatile && r.remote.isCurrent(r)
	}
	return r.watch != nil && !r.watch.Fired()
}

// rpcBody returns the whole result in its RPC encoding, which is made once.
func (r *Result) rpcBody() ([]byte, error) {
	b := &r.wire
	b.once.Do(func() {
		b.part.Data, b.err = r.query.encode(r.fullValue())
		r.count(len(b.part.Data))
	})
	return b.part.Data, b.err
}

// continueIndex keeps the index of a local result from going back. If there are waiters and the content is identical, the index
// stays, so that none wakes. A snapshot restore always raises it.
func (r *Result) continueIndex(old *Result, hasWaiters bool) {
	if old.watch != nil && old.watch.Abandoned() {
		r.index = max(r.index, old.index+1)
		return
	}
	r.index = max(r.index, old.index)
	if r.index > old.index && !(hasWaiters && r.same(old)) {
		return
	}
	r.index, r.changed = old.index, old.changed
}

// continueRemoteIndex is continueIndex for a result from a server. If the server's index is not above old's, as after a restore or
// on a lagging server, the index rises only if the content differs. With waiters the content always decides: permissions may have
// changed at an equal server index, and equal content at a higher one must wake no blocking query.
func (r *Result) continueRemoteIndex(old *Result, hasWaiters bool) {
	switch {
	case !hasWaiters && r.serverIndex == old.serverIndex, (hasWaiters || r.serverIndex <= old.index) && r.same(old):
		r.index, r.changed = old.index, old.changed
	case r.serverIndex <= old.index:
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
