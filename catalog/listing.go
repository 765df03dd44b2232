package catalog

import (
	"maps"
	"slices"
	"strings"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view/list"
	"lictor/internal/view/rowset"
)

// A Listing is the result of a query that returns rows. The rows are shared and must not be modified.
type Listing[T any] = acl.Listing[T]

// A ListQuery defines a query with arguments A whose result is a Listing.
type ListQuery[A any, T rowset.Value] = list.Query[A, T, Listing[T]]

// listQuery defines a query whose rows are shared by all tokens, except those for which perToken is true. For the shared
// rows, open gets an authorizer that allows everything.
func listQuery[A filterable[A], T rowset.Value](key func(T) string, perToken func(acl.Authorizer, *A) bool, open func(acl.Authorizer, *A) (*list.Source[T], error)) ListQuery[A, T] {
	return ListQuery[A, T]{
		Shape: list.Listing(key), PerToken: perToken, OpenFor: open, CutFilter: A.cutFilter, Compile: compileFilter[A, T],
		Open: func(q *A) (*list.Source[T], error) { return open(acl.AllowAll(), q) },
	}
}

// noRows is the source of a list that is always empty.
func noRows[T rowset.Value]() *list.Source[T] {
	return &list.Source[T]{
		Scan:  func(*state.Tx, list.Span, list.Yield[T]) {},
		Index: func(tx *state.Tx, _ []list.Span, _ uint64) uint64 { return tx.Unwatched().Changed(instances.Name()) },
	}
}

// Lists maps names to lists of strings. Unlike msgp's generated code for such a map, its encoding distinguishes nil from empty
// lists.
type Lists map[string][]string

// MarshalMsg implements msgp.Marshaler.
func (l Lists) MarshalMsg(b []byte) ([]byte, error) { return rpc.Append(b, (*map[string][]string)(&l)) }

// UnmarshalMsg implements msgp.Unmarshaler.
func (l *Lists) UnmarshalMsg(b []byte) ([]byte, error) {
	return rpc.DecodeNext(b, (*map[string][]string)(l))
}

// Msgsize implements msgp.Sizer.
func (l Lists) Msgsize() int {
	n := msgp.MapHeaderSize
	for name, list := range l {
		n += msgp.StringPrefixSize + len(name) + msgp.ArrayHeaderSize
		for _, s := range list {
			n += msgp.StringPrefixSize + len(s)
		}
	}
	return n
}

// A List is a list of strings that is comparable with ==, as query arguments must be. The zero value is empty.
type List string

// ListOf returns a List of the items, which must not contain NUL.
func ListOf(items ...string) List {
	var b strings.Builder
	for _, s := range items {
		b.WriteString(s)
		b.WriteByte(0)
	}
	return List(b.String())
}

// Items returns the strings in the list.
func (l List) Items() []string {
	if l == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(l), "\x00"), "\x00")
}

// Pairs is a string map that is comparable with ==. The zero value is empty.
type Pairs struct{ list List }

// PairsOf converts a map to Pairs.
func PairsOf(m map[string]string) Pairs {
	items := make([]string, 0, 2*len(m))
	for _, k := range slices.Sorted(maps.Keys(m)) {
		items = append(items, k, m[k])
	}
	return Pairs{ListOf(items...)}
}

// Map is the inverse of PairsOf. It returns nil for no pairs.
func (p Pairs) Map() map[string]string {
	if p.empty() {
		return nil
	}
	m := map[string]string{}
	for items := p.list.Items(); len(items) >= 2; items = items[2:] {
		m[items[0]] = items[1]
	}
	return m
}

// subsetOf reports whether m contains all of the pairs.
func (p Pairs) subsetOf(m map[string]string) bool {
	items := p.list.Items()
	for i := 0; i+1 < len(items); i += 2 {
		if v, ok := m[items[i]]; !ok || v != items[i+1] {
			return false
		}
	}
	return true
}

func (p Pairs) empty() bool { return p.list == "" }

// textOfPairs and pairsOfText are the msgp shims that encode Pairs as a string.
func textOfPairs(p Pairs) string    { return string(p.list) }
func pairsOfText(text string) Pairs { return Pairs{List(text)} }
