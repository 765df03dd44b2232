package list

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view/rowset"
)

// A Span selects the rows whose keys start with Prefix or, with Exact, equal it. The zero value selects all rows.
type Span struct {
	Prefix string
	Exact  bool
}

func (s Span) keys() rowset.Range {
	if s.Exact {
		return rowset.Exact(s.Prefix)
	}
	return rowset.Prefix(s.Prefix)
}

// A Yield receives a row. excluded is nil for a row of the result: see Verdict.
type Yield[T any] func(key string, row T, excluded error)

// Verdict converts the outcome of a filter for a Yield.
func Verdict(matches bool, err error) error {
	if err == nil && !matches {
		return rowset.ErrNoMatch
	}
	return err
}

// A Source produces the rows of one query with fixed arguments, regardless of the token. Any read of the state may unwind an
// evaluation (see state.DB.ReadFor), so only Prepare may change the source, and only after its last read.
type Source[T rowset.Value] struct {
	// Prepare, if set, starts each evaluation. It reads and watches whatever selects the rows, such as a stored definition, and
	// reports whether that has changed, which rescans all rows. If it fails, it must leave the source as it was.
	Prepare func(tx *state.Tx) (changed bool, err error)
	// Scan yields the rows of the zero Span, or of one that Changed marked, in any order. Its tx is not watched.
	Scan func(tx *state.Tx, span Span, yield Yield[T])
	// Changed marks every span whose rows may have changed. If it is nil, each change rescans all rows.
	Changed func(changes *Changes)
	// Index watches everything that the rows depend on and returns the index for blocking queries. scanned lists the spans
	// that were just evaluated, and previous is the last index, or 0 if all rows were evaluated.
	Index func(tx *state.Tx, scanned []Span, previous uint64) uint64
	// Readable reports whether a token may read a row.
	Readable func(az acl.Authorizer, row T) bool
	// FilterSize is the memory of the compiled filter that Scan retains, in bytes. It is 0 with Query.CutFilter.
	FilterSize int

	redefined bool // Prepare has reported a change, and no Update has completed since
}

// An Evaluation is the rows of a Source at one version of the state.
type Evaluation struct {
	Rows    *rowset.Set
	Index   uint64
	version state.Version // 0 before the first evaluation
}

// Update brings an evaluation up to the state of tx. The first one starts from Shape.Empty.
func (s *Source[T]) Update(tx *state.Tx, last Evaluation) (Evaluation, error) {
	redefined, err := s.prepare(tx)
	if err != nil {
		return last, err
	}
	s.redefined = s.redefined || redefined
	// With more changes than rows, a full scan is cheaper.
	changes := Changes{Tx: tx.Unwatched(), since: last.version, limit: last.Rows.Total() + 16}
	if changes.all = s.redefined || last.version == 0 || s.Changed == nil; !changes.all {
		s.Changed(&changes)
	}
	if changes.all {
		changes.spans, last.Index = []Span{{}}, 0
	}
	spans := disjoint(changes.spans)
	edits := make([]rowset.Edit, len(spans))
	for i, span := range spans {
		edits[i] = rowset.Edit{Range: span.keys(), Rows: s.scan(tx, span)}
	}
	next := Evaluation{last.Rows.UpdateFor(tx.Work(), edits...), s.Index(tx, spans, last.Index), tx.Version()}
	s.redefined = false
	return next, nil
}

func (s *Source[T]) prepare(tx *state.Tx) (changed bool, err error) {
	if s.Prepare == nil {
		return false, nil
	}
	return s.Prepare(tx)
}

// Size estimates the memory of the source's functions and filter, in bytes.
func (s *Source[T]) Size() int {
	const closures = 320
	return closures + s.FilterSize
}

// Allow is Readable for a row of a set.
func (s *Source[T]) Allow(az acl.Authorizer, row rowset.Value) bool { return s.Readable(az, row.(T)) }

func (s *Source[T]) scan(tx *state.Tx, span Span) []*rowset.Row {
	var rows []*rowset.Row
	s.Scan(tx.Unwatched(), span, func(key string, row T, excluded error) {
		if strings.HasPrefix(key, span.Prefix) { // a name with a key separator in it can match rows of other spans
			rows = append(rows, &rowset.Row{Key: key, Value: row, Excluded: excluded})
		}
	})
	return sorted(rows)
}

// sorted orders rows by key and drops duplicates. It takes linear time if they are in order.
func sorted(rows []*rowset.Row) []*rowset.Row {
	slices.SortFunc(rows, func(a, b *rowset.Row) int { return cmp.Compare(a.Key, b.Key) })
	return slices.CompactFunc(rows, func(a, b *rowset.Row) bool { return a.Key == b.Key })
}

// disjoint sorts spans and drops those that another one covers.
func disjoint(spans []Span) []Span {
	slices.SortFunc(spans, func(a, b Span) int { return cmp.Compare(a.Prefix, b.Prefix) })
	out := spans[:0]
	for _, s := range spans {
		if len(out) > 0 {
			last := &out[len(out)-1]
			if s.Prefix == last.Prefix || !last.Exact && strings.HasPrefix(s.Prefix, last.Prefix) {
				last.Exact = last.Exact && s.Exact
				continue
			}
		}
		out = append(out, s)
	}
	return out
}

// Changes collects the spans to evaluate again.
type Changes struct {
	Tx    *state.Tx // the new state; not watched
	since state.Version
	limit int
	spans []Span
	all   bool
}

// A Table is a state.Table with tracked indexes.
type Table interface {
	Changes(tx *state.Tx, index string, since state.Version) (keys iter.Seq[string], complete bool)
}

// Each visits the keys of a tracked index that have changed since the last evaluation.
func (c *Changes) Each(table Table, index string, visit func(key string)) {
	keys, complete := table.Changes(c.Tx, index, c.since)
	c.all = c.all || !complete
	for key := range keys {
		if c.all {
			return
		}
		visit(key)
	}
}

// Mark schedules a span for evaluation.
func (c *Changes) Mark(span Span) {
	c.spans = append(c.spans, span)
	c.all = c.all || len(c.spans) > c.limit
}

// MarkPrefix schedules the rows whose keys start with prefix.
func (c *Changes) MarkPrefix(prefix string) { c.Mark(Span{Prefix: prefix}) }
