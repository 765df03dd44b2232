// Package list is how a data domain defines a query whose result is an ordered list of keyed rows. From that one
// definition, package view derives incremental evaluation, sharing between tokens, delta streams and HTTP bodies.
package list

import (
	"errors"
	"reflect"
	"slices"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/state"
	"lictor/internal/view/rowset"
)

// A Query defines a list query with arguments A, rows T and result R.
type Query[A any, T rowset.Value, R any] struct {
	Shape[T, R]
	// Authorize, if set, refuses a token that may not run the query at all.
	Authorize func(az acl.Authorizer, args *A) error
	// Open validates the arguments and returns the source of the rows.
	Open func(args *A) (*Source[T], error)
	// PerToken, if set, reports whether Source.Readable is not enough for a token, because its permissions change the content
	// or order of rows. OpenFor then replaces Open, and only tokens with equal permissions share the rows.
	PerToken func(az acl.Authorizer, args *A) bool
	OpenFor  func(az acl.Authorizer, args *A) (*Source[T], error)
	// CutFilter, if set, separates the filter expression from the other arguments. All filters then share the rows of one source,
	// which must ignore the expression. Compile compiles one that is not empty.
	CutFilter func(args A) (rest A, expression string)
	Compile   func(args A, expression string) (*rowset.Filter, error)
	// WakesWhileEmpty, if set, reports whether Source.Index follows other data while the source has no rows. Blocking queries then
	// return whenever that index rises, although the result stays the same. It cannot be combined with a filter.
	WakesWhileEmpty func(args A) bool
}

// Filter returns the filter to apply to the source's readable rows, or nil.
func (q Query[A, T, R]) Filter(w *fairqueue.Work, args A) (*rowset.Filter, error) {
	if q.CutFilter == nil {
		return nil, nil
	}
	rest, expression := q.CutFilter(args)
	if expression == "" {
		return nil, nil
	}
	const parseCost = 64 // per byte
	w.Count(parseCost * len(expression))
	return q.Compile(rest, expression)
}

// Shared reports whether a token reads the rows that Open produces for all tokens.
func (q Query[A, T, R]) Shared(az acl.Authorizer, args *A) bool {
	return q.PerToken == nil || !q.PerToken(az, args)
}

// Source returns the source of a token's rows.
func (q Query[A, T, R]) Source(az acl.Authorizer, args *A) (*Source[T], error) {
	if q.Shared(az, args) {
		return q.Open(args)
	}
	return q.OpenFor(az, args)
}

// A Shape converts between rows and the whole result, which Go callers and agents without delta support use.
type Shape[T rowset.Value, R any] struct {
	// Join builds a result. filtered reports that ACLs hid a row.
	Join func(rows []T, filtered bool) R
	// Split reverses Join.
	Split func(R) (rows []T, filtered bool)
	// Key returns a row's key in the default order.
	Key func(T) string
	// Member is set if the result is a JSON object instead of an array. It returns a row's name and content.
	Member func(T) (name string, content any)
	// Share is rowset.Format.Share, and may be nil.
	Share func(T)
}

// Listing returns the shape of an acl.Listing.
func Listing[T rowset.Value](key func(T) string) Shape[T, acl.Listing[T]] {
	return Shape[T, acl.Listing[T]]{
		Join:  func(rows []T, filtered bool) acl.Listing[T] { return acl.Listing[T]{Rows: rows, Filtered: filtered} },
		Split: func(l acl.Listing[T]) ([]T, bool) { return l.Rows, l.Filtered },
		Key:   key,
	}
}

// Empty returns a set for rows of this shape.
func (s Shape[T, R]) Empty() *rowset.Set {
	f := &rowset.Format{New: func() rowset.Value { return reflect.New(reflect.TypeFor[T]().Elem()).Interface().(T) }}
	if s.Member != nil {
		f.Member = func(v rowset.Value) (string, any) { return s.Member(v.(T)) }
	}
	if s.Share != nil {
		f.Share = func(v rowset.Value) { s.Share(v.(T)) }
	}
	return rowset.Empty(f)
}

// Result returns the whole result for a set.
func (s Shape[T, R]) Result(set *rowset.Set, filtered bool) R {
	values := slices.Grow([]T(nil), set.Len())
	for row := range set.All() {
		values = append(values, row.Value.(T))
	}
	return s.Join(values, filtered)
}

// Rows returns the rows of a whole result in the default order.
func (s Shape[T, R]) Rows(result R) *rowset.Set {
	values, _ := s.Split(result)
	rows := make([]*rowset.Row, len(values))
	for i, v := range values {
		rows[i] = &rowset.Row{Key: s.Key(v), Value: v}
	}
	return s.Empty().Update(rowset.Edit{Rows: sorted(rows)})
}

// Evaluate computes the result and its index from scratch, for one token.
func (q Query[A, T, R]) Evaluate(tx *state.Tx, az acl.Authorizer, args *A) (result R, index uint64, err error) {
	if q.Authorize != nil {
		if err := q.Authorize(az, args); err != nil {
			return result, 0, err
		}
	}
	filter, err := q.Filter(tx.Work(), *args)
	if err != nil {
		return result, 0, err
	}
	source, err := q.Source(az, args)
	if err != nil {
		return result, 0, err
	}
	if _, err := source.prepare(tx); err != nil {
		return result, 0, err
	}
	var values []T
	filtered := false
	for _, row := range source.scan(tx, Span{}) {
		tx.Work().Count(fairqueue.LookupCost)
		switch value := row.Value.(T); {
		case !source.Readable(az, value):
			filtered = true
		case row.Excluded == nil && filter == nil:
			values = append(values, value)
		case row.Excluded == nil:
			if keep, err := filter.Keep(tx.Work(), value); err != nil {
				return result, 0, err
			} else if keep {
				values = append(values, value)
			}
		case !errors.Is(row.Excluded, rowset.ErrNoMatch):
			return result, 0, row.Excluded
		}
	}
	return q.Join(values, filtered), source.Index(tx, []Span{{}}, 0), nil
}
