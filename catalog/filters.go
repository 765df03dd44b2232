package catalog

import "lictor/internal/filter"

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
