package view

import (
	"sync/atomic"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view/list"
	"lictor/internal/view/rowset"
)

// A listQuery is a list.Query without its type parameters.
type listQuery struct {
	empty     *rowset.Set
	authorize func(az acl.Authorizer, args any) error
	shared    func(az acl.Authorizer, args any) bool
	open      func(az acl.Authorizer, args any) (rowSource, error)
	cutFilter func(args any) any
	filter    func(w *fairqueue.Work, args any) (*rowset.Filter, error)
	join      func(rows *rowset.Set, filtered bool) any
	split     func(result any) *rowset.Set
	length    func(result any) int

	wakesWhileEmpty func(args any) bool
}

// A rowSource is a list.Source.
type rowSource interface {
	Update(tx *state.Tx, last list.Evaluation) (list.Evaluation, error)
	Allow(az acl.Authorizer, row rowset.Value) bool
	Size() int
}

// HandleList is Handle for a list query. Its result is maintained row by row, once for all tokens and filters, and sent as deltas.
func HandleList[A comparable, T rowset.Value, R any](v *Views, q rpc.Query[A, R], definition list.Query[A, T, R]) {
	HandleLookup(v, q, nil)
	_, v.queries[q.Name].summary = any(*new(T)).(rowset.Revised)
	v.queries[q.Name].list = &listQuery{
		empty: definition.Empty(),
		authorize: func(az acl.Authorizer, args any) error {
			if definition.Authorize == nil {
				return nil
			}
			return definition.Authorize(az, new(args.(A)))
		},
		cutFilter: func(args any) any {
			if definition.CutFilter != nil {
				if rest, expression := definition.CutFilter(args.(A)); expression != "" {
					return rest
				}
			}
			return args
		},
		filter: func(w *fairqueue.Work, args any) (*rowset.Filter, error) { return definition.Filter(w, args.(A)) },
		shared: func(az acl.Authorizer, args any) bool { return definition.Shared(az, new(args.(A))) },
		open:   func(az acl.Authorizer, args any) (rowSource, error) { return definition.Source(az, new(args.(A))) },
		join:   func(rows *rowset.Set, filtered bool) any { return definition.Result(rows, filtered) },
		split:  func(result any) *rowset.Set { return definition.Rows(result.(R)) },
		length: func(result any) int {
			rows, _ := definition.Split(result.(R))
			return len(rows)
		},
		wakesWhileEmpty: func(args any) bool { return definition.WakesWhileEmpty != nil && definition.WakesWhileEmpty(args.(A)) },
	}
}

// A sharedList is the rows of a list query before ACLs and the filter. It lives as long as any entry refers to it.
type sharedList struct {
	meter
	key  key
	refs atomic.Int64 // changed under Views.listsMu

	outdated atomic.Bool // countOutdated found the rows to be older than the state
	costly   atomic.Bool // an evaluation has cost as much as a large result
	borrowed readMark    // by a read without an entry of its own

	mu     fairqueue.Mutex // guards changes of the fields below
	source rowSource
	last   list.Evaluation
	floor  uint64
	watch  atomic.Pointer[state.WatchSet] // nil until rows is set
	rows   atomic.Pointer[rowset.Set]     // last.Rows, for readers without mu
}

// acquireList returns the shared list for an entry's key. The caller must call its unref.
func (v *Views) acquireList(q *listQuery, az acl.Authorizer, k key) *sharedList {
	k.args = q.cutFilter(k.args)
	if q.shared(az, k.args) {
		k.reader = ""
	}
	v.listsMu.Lock()
	defer v.listsMu.Unlock()
	s := v.lists[k]
	if s == nil {
		s = &sharedList{meter: meter{views: v}, key: k, last: list.Evaluation{Rows: q.empty}}
		v.lists[k] = s
	}
	s.refs.Add(1)
	return s
}

// maxBorrowedRows limits the ACL checks that a read repeats because its result is not cached.
const maxBorrowedRows = 128

// borrowList returns the shared list for an entry's key if it exists, is small, and is the token's whole result: there is no filter, and all
// rows are readable. An entry would then cache nothing but the ACL checks. Unless the list is nil, the caller must call its unref.
func (v *Views) borrowList(q *listQuery, az acl.Authorizer, k key) *sharedList {
	if !q.shared(az, k.args) {
		return nil
	}
	k.reader = ""
	v.listsMu.Lock()
	s := v.lists[k] // no list has a filter in its key, unless its source applies it
	if s != nil {
		s.refs.Add(1)
		s.borrowed.set(v)
	}
	v.listsMu.Unlock()
	if s != nil && !s.isSmallAndReadable(az) {
		s.unref()
		return nil
	}
	return s
}

func (s *sharedList) isSmallAndReadable(az acl.Authorizer) bool {
	rows := s.rows.Load()
	if rows == nil || rows.Total() > maxBorrowedRows || rows.Size() >= rowset.LargeSize {
		return false
	}
	for row := range rows.All() {
		if !s.source.Allow(az, row.Value) {
			return false
		}
	}
	return true
}

func (s *sharedList) unref() {
	s.views.listsMu.Lock()
	defer s.views.listsMu.Unlock()
	if s.refs.Add(-1) == 0 {
		delete(s.views.lists, s.key)
		s.release()
	}
}

// refresh applies the commits since the last call. It sets the index, version and watch of r, and returns the rows.
func (s *sharedList) refresh(w *fairqueue.Work, r *Result, az acl.Authorizer) (*rowset.Set, error) {
	s.mu.Lock(w)
	defer s.mu.Unlock(w)
	if s.source == nil {
		source, err := r.query.list.open(az, s.key.args)
		if err != nil {
			return nil, err
		}
		s.source = source
	}
	tx, version := s.views.beginEvaluation(w) // before the watch is checked, so that the rows are those of tx either way
	if watch := s.watch.Load(); watch == nil || watch.Fired() {
		before := w.Total()
		next, err := s.source.Update(tx, s.last)
		if err != nil {
			return nil, err
		}
		if max(w.Total()-before, next.Rows.Size()) >= rowset.LargeSize {
			s.costly.Store(true)
		}
		if s.refs.Load() > 1 {
			s.views.supersededBytes.Add(int64(s.last.Rows.SizeNotIn(next.Rows)))
		}
		s.last, s.floor = next, tx.Floor()
		s.rows.Store(s.last.Rows)
		s.watch.Store(tx.Watch())
		s.outdated.Store(false)
		s.recount() // the rows stay even if this reader leaves or its filter fails
	}
	r.index, r.version, r.watch = max(s.last.Index, s.floor, 1), version, s.watch.Load()
	r.applied.Store(tx.Applied())
	return s.last.Rows, nil
}

// recount updates the list's share of the cache size. What the rows share with the state counts only once they are outdated.
func (s *sharedList) recount() {
	rows := s.rows.Load()
	bytes := rows.Memory().Private
	if s.outdated.Load() {
		bytes = rows.Memory().Total
	}
	s.countRows(sharedListSize + s.source.Size() + rows.Footprint() + bytes)
}

// evaluateList fills in r with the shared rows that pass the entry's ACLs and filter. The caller holds e.evaluating.
func (e *localEntry) evaluateList(w *fairqueue.Work, r *Result) error {
	s := e.shared
	if err := e.query.list.authorize(e.az, s.key.args); err != nil {
		return err
	}
	visible := e.visible // the entry retains the filter only with a result, which counts its memory
	if visible.Rows == nil {
		filter, err := e.query.list.filter(w, e.key.args)
		if err != nil {
			return err
		}
		visible.Filter = filter
	}
	all, err := s.refresh(w, r, e.az)
	if err != nil {
		return err
	}
	visible, err = visible.Next(w, all, func(row rowset.Value) bool { return s.source.Allow(e.az, row) })
	if err != nil {
		return err
	}
	e.visible = visible
	rows := e.visible.Rows
	r.list = &rowList{set: rows, length: rows.Len(), filtered: e.visible.Hidden(), shared: s, selection: e.visible}
	r.recount()
	return rows.Err()
}
