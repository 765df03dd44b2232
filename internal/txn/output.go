package txn

import (
	"iter"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/kv"
)

// An output holds the results of a transaction. Every server applies a transaction that writes, and again when it replays its log, but
// only one responds. So get-tree captures its part of the state, and only that server reads the entries.
type output struct {
	results  []Result
	trees    []tree
	removals []kv.Removal
}

// A tree is the result of one get-tree operation.
type tree struct {
	position int // how many of output.results precede it
	entries  iter.Seq[*kv.Entry]
}

func (o *output) addTree(entries iter.Seq[*kv.Entry]) {
	o.trees = append(o.trees, tree{len(o.results), entries})
}

// expand returns all results in order. It leaves out the entries of trees that az may not read, and reports whether there were any.
func (o output) expand(w *fairqueue.Work, az acl.Authorizer) (results []Result, filtered bool) {
	results = make([]Result, 0, len(o.results))
	next := 0
	for _, t := range o.trees {
		results = append(results, o.results[next:t.position]...)
		next = t.position
		for e := range t.entries {
			w.Count(max(fairqueue.RowCost, len(e.Value)))
			if az.Allow(acl.Key, e.Key, acl.Read) {
				results = append(results, Result{KV: e})
			} else {
				filtered = true
			}
		}
	}
	return append(results, o.results[next:]...), filtered
}
