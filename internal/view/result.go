package view

import (
	"bytes"
	"reflect"
	"sync"
	"sync/atomic"

	"lictor/internal/state"
)

// A Result is the answer to a query as of one change. It is shared by all who ask.
type Result struct {
	meter
	index   uint64
	applied atomic.Uint64 // see appliedIndex; for a result from a server, changed under mirror.mu
	tag     Tag
	changed chan struct{} // closed once there is a Result with a higher index
	query   *query

	value  any       // for a list, set on first use
	joined sync.Once // guards value for a list
	list   *rowList  // nil for other queries, and for a list from a server without delta support

	watch  *state.WatchSet // set if this agent evaluated the result
	mirror *mirror         // set if it came from a server
	served uint64          // the index that the server sent

	published bool // it is or was the mirror's current result; guarded by mirror.mu

	sent    atomic.Bool // another agent has the rows
	history []version   // newest first

	plain, gzipped body
	wire           body // for Packed.Body
}

// Index is the log index at which the answer last changed; at least 1.
func (r *Result) Index() uint64 { return r.index }

// Fresh tells whether the result still is what the query would give, as far as this agent can know: one that came from
// servers is fresh until the next one comes, even if that cannot be because the servers are away.
func (r *Result) Fresh() bool {
	if r.mirror != nil {
		return r.mirror.shows(r)
	}
	return r.watch != nil && !r.watch.Fired()
}

// packed returns the whole result in its RPC encoding, which is made once.
func (r *Result) packed() ([]byte, error) {
	b := &r.wire
	b.once.Do(func() {
		b.part.Data, b.err = r.query.encode(r.whole())
		r.count(len(b.part.Data))
	})
	return b.part.Data, b.err
}

// follow makes the index of r continue that of the result before it: it never goes back, and where somebody waits and
// the answer is the same to the letter, it stands still, so that nobody is woken. After a restore of older state all are.
func (r *Result) follow(old *Result, waited bool) {
	if old.watch != nil && old.watch.Abandoned() {
		r.index = max(r.index, old.index+1)
		return
	}
	r.index = max(r.index, old.index)
	if r.index > old.index && !(waited && r.same(old)) {
		return
	}
	r.index, r.changed = old.index, old.changed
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
	return err == nil && err2 == nil && bytes.Equal(a, b) && sameOmitted(r.whole(), old.whole())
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
