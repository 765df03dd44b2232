// Package filter parses and evaluates the filter expressions of the HTTP API, in go-bexpr syntax, for any row type.
package filter

import (
	"fmt"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/hashicorp/go-bexpr"

	"lictor/internal/inputlimit"
	"lictor/internal/rpc"
)

// A Filter decides by an expression that a client wrote which rows it gets. The fields of T that it may name are those
// that T's bexpr tags leave in. The nil Filter keeps all.
//
// Go-bexpr, in the version whose messages Consul's clients know, takes time that grows tenfold with each parenthesis,
// and its recursion is not bounded. So what stands around the matches ("and", "or", "not" and parentheses) is parsed
// here, and go-bexpr sees one match at a time.
type Filter[T any] struct{ holds predicate[T] }

// A predicate tells whether a row fulfils a part of an expression.
type predicate[T any] func(row T) (bool, error)

// maxFilter bounds the length of an expression, in bytes.
const maxFilter = 16 << 10

// New parses what a client asks with; the empty expression gives nil. The texts of its errors are those of Consul.
func New[T any](expression string) (*Filter[T], error) { return NewFor(expression, *new(T)) }

// NewFor is New for rows that have the dynamic type of sample.
func NewFor[T any](expression string, sample T) (*Filter[T], error) {
	if expression == "" {
		return nil, nil
	}
	holds, err := parse(expression, sample, true)
	if err != nil {
		return nil, rpc.Errorf(rpc.Internal, "Failed to create boolean expression evaluator: %v", err)
	}
	return &Filter[T]{holds}, nil
}

// Check validates an expression that a request wants to store. It applies the limits of New.
func Check[T any](expression string) error {
	_, err := parse(expression, *new(T), true)
	return err
}

// Parse parses an expression that is stored or configured. It does not limit the size of regular expressions, because
// the expression may be older than that limit.
func Parse[T any](expression string) (*Filter[T], error) {
	holds, err := parse(expression, *new(T), false)
	if err != nil {
		return nil, err
	}
	return &Filter[T]{holds}, nil
}

func parse[T any](expression string, sample T, limitRegexps bool) (predicate[T], error) {
	if len(expression) > maxFilter {
		return nil, fmt.Errorf("the expression is longer than %d bytes", maxFilter)
	}
	column := 1
	for i := 0; i < len(expression); column++ {
		r, size := utf8.DecodeRuneInString(expression[i:])
		if r == utf8.RuneError && size == 1 { // go-bexpr would tell of each such byte, again and again, which takes seconds
			return nil, fmt.Errorf("1:%d (%d): invalid encoding", column, i)
		}
		i += size
	}
	p := &filterParser[T]{text: expression, words: split(expression), sample: sample}
	if limitRegexps {
		p.regexps = &inputlimit.RegexpBudget{Limit: inputlimit.MaxRegexp}
	}
	holds, err := p.or()
	if err == nil && p.at < len(p.words) {
		err = p.unexpected()
	}
	return holds, err
}

// Keep tells whether the expression holds for a row.
func (f *Filter[T]) Keep(row T) (bool, error) {
	if f == nil {
		return true, nil
	}
	return f.holds(row)
}

// Rows keeps the rows for which the expression holds.
func (f *Filter[T]) Rows(rows []T) ([]T, error) {
	if f == nil {
		return rows, nil
	}
	var kept []T
	for _, r := range rows {
		ok, err := f.holds(r)
		if err != nil {
			return nil, err
		}
		if ok {
			kept = append(kept, r)
		}
	}
	return kept, nil
}

// match makes a predicate of one match, such as "Node == n1".
func match[T any](text string, sample T) (predicate[T], error) {
	eval, err := bexpr.CreateEvaluatorForType(text, nil, sample)
	if err != nil {
		return nil, err
	}
	withoutValue := sync.OnceValue(func() bool { return holdsWithoutValue(text) })
	return func(row T) (holds bool, err error) {
		defer func() { // go-bexpr panics where a selector leads through a nil pointer
			if recover() != nil {
				holds, err = withoutValue(), nil
			}
		}()
		return eval.Evaluate(row)
	}, nil
}

// regexpOf returns the regular expression of a match, or "" if it has none or is invalid.
func regexpOf(match string) string {
	if !strings.Contains(match, "matches") { // parsing is slow
		return ""
	}
	parsed, err := bexpr.Parse("", []byte(match))
	m, ok := parsed.(*bexpr.MatchExpression)
	if err != nil || !ok || m.Operator != bexpr.MatchMatches && m.Operator != bexpr.MatchNotMatches {
		return ""
	}
	return m.Value.Raw
}

// holdsWithoutValue tells whether a match holds for a row that does not have what it selects. It does as go-bexpr for keys that a
// map does not have, but for "matches": nothing matches no expression.
func holdsWithoutValue(match string) bool {
	parsed, err := bexpr.Parse("", []byte(match))
	m, ok := parsed.(*bexpr.MatchExpression)
	if err != nil || !ok {
		return false
	}
	switch m.Operator {
	case bexpr.MatchNotEqual, bexpr.MatchNotIn, bexpr.MatchNotMatches, bexpr.MatchIsEmpty:
		return true
	}
	return false
}
