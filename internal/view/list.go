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
	join      func(rows *rowset.Set, filtered bool) any
	split     func(result any) *rowset.Set
	length    func(result any) int
}

// A rowSource is a list.Source.
type rowSource interface {
	Update(tx *state.Tx, last list.Evaluation) (list.Evaluation, error)
	Allow(az acl.Authorizer, row rowset.Value) bool
	Size() int
}

// HandleList is Handle for a list query. Its result is maintained row by row, once for all tokens, and sent as deltas.
func HandleList[A comparable, T rowset.Value, R any](v *Views, q rpc.Query[A, R], definition list.Query[A, T, R]) {
	Handle(v, q, nil)
	_, v.queries[q.Name].summary = any(*new(T)).(rowset.Revised)
	v.queries[q.Name].list = &listQuery{
		empty: definition.Empty(),
		authorize: func(az acl.Authorizer, args any) error {
			if definition.Authorize == nil {
				return nil
			}
			return definition.Authorize(az, new(args.(A)))
		},
		shared: func(az acl.Authorizer, args any) bool { return definition.Shared(az, new(args.(A))) },
		open:   func(az acl.Authorizer, args any) (rowSource, error) { return definition.Source(az, new(args.(A))) },
		join:   func(rows *rowset.Set, filtered bool) any { return definition.Result(rows, filtered) },
		split:  func(result any) *rowset.Set { return definition.Rows(result.(R)) },
		length: func(result any) int {
			rows, _ := definition.Split(result.(R))
			return len(rows)
		},
	}
}

// A sharedList is the rows of a list query before ACLs. It lives as long as the entry of any token refers to it.
type sharedList struct {
	meter
	key  key
	refs atomic.Int64 // changed under Views.listsMu

	mu     fairqueue.Mutex // guards the fields below
	source rowSource
	last   list.Evaluation
	floor  uint64
	watch  *state.WatchSet
	rows   atomic.Pointer[rowset.Set] // last.Rows, for readers without mu
}

// acquireList returns the shared list for an entry's key. The caller must call its unref.
func (v *Views) acquireList(q *listQuery, az acl.Authorizer, k key) *sharedList {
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
	if s.watch == nil || s.watch.Fired() {
		next, err := s.source.Update(tx, s.last)
		if err != nil {
			return nil, err
		}
		s.last, s.floor, s.watch = next, tx.Floor(), tx.Watch()
		s.rows.Store(s.last.Rows)
	}
	r.index, r.version, r.watch = max(s.last.Index, s.floor, 1), version, s.watch
	r.applied.Store(tx.Applied())
	return s.last.Rows, nil
}

// recount updates the list's share of the cache size. It omits what the rows share with the state: see countOutdated.
func (s *sharedList) recount() {
	rows := s.rows.Load()
	s.countRows(sharedListSize + s.source.Size() + rows.Footprint() + rows.Memory().Private)
}

// evaluateList fills in r with the shared rows that the entry's readers may see. The caller holds e.evaluating.
func (e *localEntry) evaluateList(w *fairqueue.Work, r *Result) error {
	s := e.shared
	if err := e.query.list.authorize(e.az, s.key.args); err != nil {
		return err
	}
	all, err := s.refresh(w, r, e.az)
	if err != nil {
		return err
	}
	e.visible = e.visible.Next(all, func(row rowset.Value) bool {
		w.Count(fairqueue.LookupCost)
		return s.source.Allow(e.az, row)
	})
	rows := e.visible.Rows
	r.list = &rowList{set: rows, length: rows.Len(), filtered: e.visible.Partial(), shared: s, selection: e.visible}
	r.recount()
	return rows.Err()
}
