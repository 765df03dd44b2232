package summary

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"lictor/catalog"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
)

// A pager searches, sorts and pages one kind of list.
type pager[T any] struct {
	terms    func(row T, text *searchText)
	statuses func(row T) healthSet       // nil if the rows have none
	order    func(a, b T) int            // the default order, in which no two rows are equal
	sortKeys map[string]func(a, b T) int // ascending
}

// A healthSet has one bit for each health.
type healthSet uint8

func (h health) set() healthSet { return 1 << h }

// page returns the requested rows, which are not nil. It overwrites rows, and its result does not refer to that array.
func (p pager[T]) page(w *fairqueue.Work, rows []T, q *PageRequest) ([]T, PageCounts, error) {
	wanted, statusErr := q.statuses()
	compare, sortErr := p.comparison(q.Sort)
	if err := cmp.Or(q.validate(), statusErr, sortErr); err != nil {
		return nil, PageCounts{}, err
	}
	counts := PageCounts{Total: len(rows)}
	var tally healthTally
	var text searchText
	words := bytes.Fields([]byte(strings.ToLower(q.Search)))
	rows = slices.DeleteFunc(rows, func(row T) bool {
		w.Count(fairqueue.LookupCost * (1 + len(words)))
		if len(words) > 0 {
			text = text[:0]
			if p.terms(row, &text); !text.containsAll(words) {
				return true
			}
		}
		var statuses healthSet
		if p.statuses != nil {
			statuses = p.statuses(row)
		}
		tally.add(statuses)
		return wanted != 0 && wanted&statuses == 0
	})
	counts.Matches, counts.Statuses = len(rows), tally.byName()
	start := min(q.Offset, len(rows))
	counted := func(a, b T) int {
		w.Count(fairqueue.LookupCost)
		return compare(a, b)
	}
	return append([]T{}, lowest(rows, start+cmp.Or(q.Limit, DefaultLimit), counted)[start:]...), counts, nil
}

// lowest returns the first n rows in an order, and overwrites rows. Most rows of a long list cost only one comparison.
func lowest[T any](rows []T, n int, compare func(a, b T) int) []T {
	kept, bounded := rows[:0], false
	for _, row := range rows {
		if bounded && compare(row, kept[n-1]) > 0 {
			continue
		}
		if kept = append(kept, row); len(kept) == 2*n {
			slices.SortFunc(kept, compare)
			kept, bounded = kept[:n], true
		}
	}
	slices.SortFunc(kept, compare)
	return kept[:min(n, len(kept))]
}

func (q *PageRequest) validate() error {
	switch {
	case q.Limit < 0 || q.Limit > MaxLimit:
		return rpc.Errorf(rpc.Invalid, "invalid limit %d: use 1 to %d", q.Limit, MaxLimit)
	case q.Offset < 0:
		return rpc.Errorf(rpc.Invalid, "invalid offset %d: use 0 or more", q.Offset)
	case len(q.Search) > maxSearchLength:
		return rpc.Errorf(rpc.Invalid, "search is too long: use at most %d bytes", maxSearchLength)
	}
	return nil
}

func (q *PageRequest) statuses() (wanted healthSet, err error) {
	if q.Status == "" {
		return 0, nil
	}
	for name := range strings.SplitSeq(q.Status, ",") {
		i := slices.Index(healthNames[:], name)
		if i < 0 {
			return 0, rpc.Errorf(rpc.Invalid, "invalid status %q: use %s", name, strings.Join(healthNames[:], ", "))
		}
		wanted |= health(i).set()
	}
	return wanted, nil
}

// comparison returns the order for a PageRequest.Sort.
func (p pager[T]) comparison(sort string) (func(a, b T) int, error) {
	name, descending := strings.CutPrefix(sort, "-")
	byKey := p.sortKeys[name]
	switch {
	case sort == "":
		return p.order, nil
	case len(p.sortKeys) == 0:
		return nil, rpc.Errorf(rpc.Invalid, "invalid sort %q: this list has a fixed order", sort)
	case byKey == nil:
		return nil, rpc.Errorf(rpc.Invalid, "invalid sort %q: use %s", sort, strings.Join(slices.Sorted(maps.Keys(p.sortKeys)), ", "))
	}
	return func(a, b T) int {
		switch order := byKey(a, b); {
		case order == 0:
			return p.order(a, b)
		case descending:
			return -order
		default:
			return order
		}
	}, nil
}

// A healthTally counts rows by health.
type healthTally [len(healthNames)]int

func (t *healthTally) add(statuses healthSet) {
	for h := range t {
		t[h] += int(statuses >> h & 1)
	}
}

// byName returns the counts that are not zero.
func (t *healthTally) byName() map[string]int {
	counts := map[string]int{}
	for h, count := range t {
		if count > 0 {
			counts[healthNames[h]] = count
		}
	}
	return counts
}

// searchText holds the searchable fields of a row in lower case, one per line.
type searchText []byte

func (t *searchText) add(fields ...string) {
	for _, field := range fields {
		t.addUntil(field, '\n')
	}
}

func (t *searchText) addUntil(field string, separator byte) {
	text := *t
	for _, r := range field {
		text = utf8.AppendRune(text, unicode.ToLower(r))
	}
	*t = append(text, separator)
}

// addMeta adds each pair as KEY=VALUE.
func (t *searchText) addMeta(meta map[string]string) {
	for key, value := range meta {
		t.addUntil(key, '=')
		t.add(value)
	}
}

// addOrigin adds the label that the web UI gives a node without an agent.
func (t *searchText) addOrigin(n *catalog.Node) {
	if n.Meta["lictor-cluster-registration"] == "true" {
		t.add("Registered with the cluster")
	} else if n.Meta["external-node"] == "true" {
		t.add("External")
	}
}

func (t *searchText) containsAll(words [][]byte) bool {
	return !slices.ContainsFunc(words, func(word []byte) bool { return !bytes.Contains(*t, word) })
}

// compareNames ignores ASCII case and orders digits by their value, so that web-2 precedes Web-10. Only identical names are equal.
func compareNames(a, b string) int {
	x, y := a, b
	for x != "" && y != "" {
		var order int
		if isDigit(x[0]) && isDigit(y[0]) {
			var m, n string
			m, x = cutNumber(x)
			n, y = cutNumber(y)
			order = cmp.Or(cmp.Compare(len(m), len(n)), strings.Compare(m, n))
		} else {
			order, x, y = cmp.Compare(lower(x[0]), lower(y[0])), x[1:], y[1:]
		}
		if order != 0 {
			return order
		}
	}
	return cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(a, b))
}

// cutNumber splits s after its leading digits, and drops leading zeros.
func cutNumber(s string) (digits, rest string) {
	start, end := 0, 0
	for ; end < len(s) && isDigit(s[end]); end++ {
		if start == end && s[end] == '0' {
			start++
		}
	}
	return s[start:end], s[end:]
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}
