// Package filter parses and evaluates the filter expressions of the HTTP API for any row type.
//
// Results and error texts are those of Consul, which behaves like go-bexpr 0.1.2. The work has three steps:
//
//   - parser.go parses "and", "or", "not" and parentheses. The parse time of go-bexpr grows tenfold with each level of
//     parentheses, so it gets one match at a time.
//   - syntax.go parses a match, such as "Node == n1", with go-bexpr's grammar.
//   - match.go checks the match against the row type and compiles it. The current go-bexpr evaluator cannot do this: it
//     finds invalid selectors only when there is a row, and it does not select through slices.
package filter

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/go-bexpr/grammar"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/inputlimit"
	"lictor/internal/rpc"
)

// A Filter is a compiled expression over the exported fields of T. A bexpr tag renames a field, or hides it with "-".
// A Filter is safe for concurrent use. A nil Filter keeps every row.
type Filter[T any] struct {
	rowType reflect.Type
	matches predicate
	fields  []string // the first part of each selector
	size    int
}

// A predicate reports whether a row, or a value inside it, satisfies part of an expression.
type predicate func(reflect.Value) bool

// maxLength limits the length of an expression, in bytes.
const maxLength = 16 << 10

// New parses the expression of a request. It returns nil for an empty expression. Its errors have Consul's texts.
func New[T any](expression string) (*Filter[T], error) { return NewFor(expression, *new(T)) }

// NewFor is New for rows that have the dynamic type of sample.
func NewFor[T any](expression string, sample T) (*Filter[T], error) {
	if expression == "" {
		return nil, nil
	}
	f, err := parse(expression, sample, true)
	if err != nil {
		return nil, rpc.Errorf(rpc.Internal, "Failed to create boolean expression evaluator: %v", err)
	}
	return f, nil
}

// Check validates an expression that a request wants to store. It applies the limits of New.
func Check[T any](expression string) error {
	_, err := parse(expression, *new(T), true)
	return err
}

// Parse parses an expression that is stored or configured. It does not limit the size of regular expressions, because
// the expression may be older than that limit.
func Parse[T any](expression string) (*Filter[T], error) { return parse(expression, *new(T), false) }

func parse[T any](expression string, sample T, limitRegexps bool) (*Filter[T], error) {
	if len(expression) > maxLength {
		return nil, fmt.Errorf("the expression is longer than %d bytes", maxLength)
	}
	column := 1
	for i := 0; i < len(expression); column++ {
		r, size := utf8.DecodeRuneInString(expression[i:])
		if r == utf8.RuneError && size == 1 { // go-bexpr would report every invalid byte repeatedly, which takes seconds
			return nil, fmt.Errorf("1:%d (%d): invalid encoding", column, i)
		}
		i += size
	}
	p := &parser{text: expression, tokens: tokenize(expression), rowType: reflect.TypeOf(sample)}
	if limitRegexps {
		p.regexps = &inputlimit.RegexpBudget{Limit: inputlimit.MaxRegexp}
	}
	matches, err := p.or()
	if err != nil {
		return nil, err
	}
	if p.pos < len(p.tokens) {
		return nil, p.unexpected()
	}
	const bytesPerToken = 160 // a match of three tokens compiles to a syntax node and several closures
	size := len(expression) + bytesPerToken*len(p.tokens)
	if limitRegexps {
		size += p.regexps.Bytes()
	}
	return &Filter[T]{p.rowType, matches, p.fields, size}, nil
}

// MatchedKeys returns the selectors, such as value.email or Service.Meta.version, by which a stored expression applies "matches"
// to a claim or a key of metadata. A missing one fails that operator here, but satisfies it in Consul and in releases up to 0.12.0.
func MatchedKeys(expression string) []string {
	var selectors []string
	p := &parser{text: expression, tokens: tokenize(expression)}
	p.visit = func(m match) {
		path := m.Selector.Path
		if m.is(grammar.MatchMatches) && slices.ContainsFunc(path[:len(path)-1], isMapField) {
			selectors = append(selectors, strings.Join(path, "."))
		}
	}
	_, _ = p.or() // an invalid expression matches nothing in any release
	return selectors
}

// isMapField reports whether a field of an identity or an instance is a map.
func isMapField(name string) bool {
	return slices.Contains([]string{"value", "list", "fact", "entity_tags", "Meta", "TaggedAddresses", "Header"}, name)
}

// Size estimates the memory of a filter from New or NewFor, in bytes.
func (f *Filter[T]) Size() int {
	if f == nil {
		return 0
	}
	return f.size
}

// Selects reports whether a selector starts with the given field of the row. The other fields do not affect a match.
func (f *Filter[T]) Selects(field string) bool { return f != nil && slices.Contains(f.fields, field) }

// Keep reports whether row matches. It fails only if row has a different type than the sample given to NewFor.
func (f *Filter[T]) Keep(row T) (bool, error) {
	if f == nil {
		return true, nil
	}
	if reflect.TypeOf(row) != f.rowType {
		return false, fmt.Errorf("cannot apply a filter for %v to %T", f.rowType, row)
	}
	return f.matches(reflect.ValueOf(row)), nil
}

// KeepFor is Keep, and counts the evaluation towards w. A longer expression costs more.
func (f *Filter[T]) KeepFor(w *fairqueue.Work, row T) (bool, error) {
	w.Count(f.Size() / 4)
	return f.Keep(row)
}

// Rows returns the rows that match, and counts towards w. It does not modify rows.
func (f *Filter[T]) Rows(w *fairqueue.Work, rows []T) ([]T, error) {
	if f == nil {
		return rows, nil
	}
	var matched []T
	for _, row := range rows {
		ok, err := f.KeepFor(w, row)
		if err != nil {
			return nil, err
		}
		if ok {
			matched = append(matched, row)
		}
	}
	return matched, nil
}
