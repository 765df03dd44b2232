package catalog

import (
	"lictor/internal/filter"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/view/rowset"
)

// A Filter selects rows by a client's ?filter expression.
type Filter[T any] = filter.Filter[T]

// NewFilter parses an expression. It returns nil for an empty one. Errors use Consul's texts.
func NewFilter[T any](expression string) (*Filter[T], error) { return filter.New[T](expression) }

// CheckEntryFilter validates an expression for filtering Entry rows.
func CheckEntryFilter(expression string) error {
	if expression == "" {
		return nil
	}
	_, err := filter.Parse[*Entry](expression)
	return err
}

// compileFilter is list.Query.Compile for rows of type T.
func compileFilter[A any, T rowset.Value](_ A, expression string) (*rowset.Filter, error) {
	f, err := NewFilter[T](expression)
	if err != nil {
		return nil, err
	}
	keep := func(w *fairqueue.Work, row rowset.Value) (bool, error) { return f.KeepFor(w, row.(T)) }
	return &rowset.Filter{Keep: keep, Size: f.Size()}, nil
}

// filterable is implemented by the arguments of a list query. See list.Query.CutFilter.
type filterable[A any] interface {
	cutFilter() (rest A, expression string)
}

func (q Nodes) cutFilter() (rest Nodes, expression string) {
	expression, q.Filter = q.Filter, ""
	return q, expression
}

func (q ServiceNodes) cutFilter() (rest ServiceNodes, expression string) {
	expression, q.Filter = q.Filter, ""
	return q, expression
}

func (q ServiceHealth) cutFilter() (rest ServiceHealth, expression string) {
	expression, q.Filter = q.Filter, ""
	return q, expression
}

func (q NodeChecks) cutFilter() (rest NodeChecks, expression string) {
	expression, q.Filter = q.Filter, ""
	return q, expression
}

func (q ServiceChecks) cutFilter() (rest ServiceChecks, expression string) {
	expression, q.Filter = q.Filter, ""
	return q, expression
}

func (q ChecksInState) cutFilter() (rest ChecksInState, expression string) {
	expression, q.Filter = q.Filter, ""
	return q, expression
}
