package state

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

// A modelTest applies operations chosen by a byte script to a tree, and compares the tree with a sorted slice.
type modelTest struct {
	*testing.T
	script  []byte
	edit    *edit
	root    *node
	rows    []pair // of root, in the order of the keys
	clock   int
	history []treeVersion
	open    []watchedQuery // watches that have not fired
}

type pair struct {
	key string
	row int
}

// A treeVersion is an earlier version of the tree, which must not change.
type treeVersion struct {
	root *node
	rows []pair
}

// A watchedQuery is a key or prefix lookup with its result and watch.
type watchedQuery struct {
	key     string
	prefix  bool
	result  []pair
	fired   <-chan struct{}
	path    string // of the node that is watched
	parent  string // its parent's path
	present bool   // the leaf is watched
}

func (tr *modelTest) next() int {
	if len(tr.script) == 0 {
		return 0
	}
	b := tr.script[0]
	tr.script = tr.script[1:]
	return int(b)
}

// key returns an existing key, or a short one from a small alphabet, which causes frequent splits and merges.
func (tr *modelTest) key() string {
	if tr.next()%2 == 0 && len(tr.rows) > 0 {
		return tr.rows[tr.next()%len(tr.rows)].key
	}
	b := make([]byte, 1+tr.next()%5)
	for i := range b {
		b[i] = "ab\x00"[tr.next()%3]
	}
	return string(b)
}

func search(rows []pair, key string) (int, bool) {
	return slices.BinarySearchFunc(rows, key, func(p pair, key string) int { return strings.Compare(p.key, key) })
}

func withPrefix(rows []pair, prefix string) []pair {
	var out []pair
	for _, p := range rows {
		if strings.HasPrefix(p.key, prefix) {
			out = append(out, p)
		}
	}
	return out
}

// query looks up a key or prefix, checks the result and watches it.
func (tr *modelTest) query(m treeVersion, key string, prefix bool) watchedQuery {
	tr.Helper()
	q := watchedQuery{key: key, prefix: prefix}
	var deepest *node
	if prefix {
		var under *node
		under, deepest = m.root.seek(key)
		q.result = withPrefix(m.rows, key)
		tr.expectRows("prefix "+key, all(under), q.result)
		if len(q.result) > 0 {
			tr.expectRows("the first of "+key, []pair{under.first().row.(pair)}, q.result[:1])
			tr.expectRows("the last of "+key, []pair{under.last().row.(pair)}, q.result[len(q.result)-1:])
		} else if under.first() != nil {
			tr.Fatalf("a first row with prefix %q", key)
		}
		q.fired = deepest.changed.channel()
	} else {
		var l *leaf
		l, deepest = m.root.find(key)
		if i, found := search(m.rows, key); found {
			q.result, q.present = m.rows[i:i+1], true
		}
		if (l != nil) != q.present || l != nil && l.row != q.result[0] {
			tr.Fatalf("key %q: %+v, not %v", key, l, q.result)
		}
		if q.present {
			q.fired = l.changed.channel()
		} else {
			q.fired = deepest.changed.channel()
		}
	}
	q.path, q.parent = path(m.root, deepest, "", "")
	return q
}

func all(n *node) (out []pair) {
	n.walk(func(row any) bool { out = append(out, row.(pair)); return true })
	return out
}

// path returns the keys of wanted and of its parent, or "?" if wanted is not under n.
func path(n, wanted *node, here, parent string) (string, string) {
	if n == wanted {
		return here, parent
	}
	for _, e := range n.edges {
		if p, q := path(e.node, wanted, here+e.node.prefix, here); p != "?" {
			return p, q
		}
	}
	return "?", "?"
}

func (tr *modelTest) expectRows(label string, got, want []pair) {
	tr.Helper()
	if !slices.Equal(got, want) {
		tr.Fatalf("%q: %v, not %v", label, got, want)
	}
}

// checkShape checks that the tree has no redundant nodes and that edges are sorted.
func (tr *modelTest) checkShape(n *node, root bool) {
	tr.Helper()
	if (n.prefix == "") != root || !root && n.leaf == nil && len(n.edges) < 2 {
		tr.Fatalf("a node with prefix %q, leaf %v and %d children", n.prefix, n.leaf, len(n.edges))
	}
	for i, e := range n.edges {
		if e.node.prefix == "" || e.node.prefix[0] != e.label || i > 0 && e.label <= n.edges[i-1].label {
			tr.Fatalf("edge %q of %q", e.label, n.prefix)
		}
		tr.checkShape(e.node, false)
	}
}

// queries runs several key and prefix lookups.
func (tr *modelTest) queries(m treeVersion) (out []watchedQuery) {
	for range 1 + tr.next()%4 {
		out = append(out, tr.query(m, tr.key(), false), tr.query(m, tr.key(), true))
	}
	return append(out, tr.query(m, "", true))
}

// transaction modifies the tree and checks which watches fire.
func (tr *modelTest) transaction() {
	before := treeVersion{tr.root, slices.Clone(tr.rows)}
	watches := tr.queries(before)
	e := tr.edit
	defer e.reset()
	e.start([]*node{tr.root})
	var put, removed []string
	type iterator struct {
		treeVersion
		from string
	}
	var iterators []iterator
	for range tr.next() % 16 {
		key := tr.key()
		i, found := search(tr.rows, key)
		switch tr.next() % 8 {
		case 0, 1, 2, 3:
			tr.clock++
			row := pair{key, tr.clock}
			old := e.insert(0, strings.Clone(key), row)
			if (old != nil) != found || found && old != tr.rows[i] {
				tr.Fatalf("%q replaces %v", key, old)
			}
			if !found {
				tr.rows = slices.Insert(tr.rows, i, row)
			}
			tr.rows[i] = row
			put = append(put, key)
		case 4, 5:
			e.delete(0, key)
			if found {
				tr.rows = slices.Delete(tr.rows, i, i+1)
				removed = append(removed, key)
			}
		case 6: // Start an iterator that is read later.
			iterators = append(iterators, iterator{treeVersion{e.freeze(0), slices.Clone(tr.rows)}, key})
		case 7:
			var got []pair
			e.trees[0].root.walkFrom(key, func(row any) bool { got = append(got, row.(pair)); return true })
			tr.expectRows("from "+key, got, tr.rows[i:])
			if l, _ := e.trees[0].root.find(key); (l != nil) != found {
				tr.Fatalf("%q while it is written", key)
			}
		}
	}
	for _, r := range iterators {
		tr.expectRows("iterator", all(r.root), r.rows)
		var got []pair
		i, _ := search(r.rows, r.from)
		r.root.walkFrom(r.from, func(row any) bool { got = append(got, row.(pair)); return true })
		tr.expectRows("iterator from "+r.from, got, r.rows[i:])
	}
	watches = append(watches, tr.queries(before)...) // during the transaction
	if tr.next()%8 == 0 {
		tr.rows, put, removed = slices.Clone(before.rows), nil, nil // abort
	} else {
		if tr.clock%2 == 0 {
			e.notify([]*node{before.root})
		} else { // as in a large edit
			before.root.fireMissing(cursor{node: e.trees[0].root})
		}
		tr.root = e.roots()[0]
	}
	watches = append(watches, tr.queries(before)...) // on the old version, after the transaction
	tr.checkShape(tr.root, true)
	tr.expectRows("all", all(tr.root), tr.rows)
	watches = append(tr.open, watches...)
	tr.open = nil
	for _, q := range watches {
		if !tr.check(q, put, removed) {
			tr.open = append(tr.open, q)
		}
	}
	tr.open = tr.open[max(0, len(tr.open)-30):]
	if tr.history = append(tr.history, before); len(tr.history) > 5 {
		tr.history = tr.history[1:]
	}
	for _, m := range tr.history {
		tr.expectRows("old version", all(m.root), m.rows)
	}
}

// check verifies that a watch has fired if its result changed. A spurious wake-up requires a write near the watched node: an insert
// below the edge that leads to it, or a delete below its parent, which may merge the two.
func (tr *modelTest) check(q watchedQuery, put, removed []string) (fired bool) {
	tr.Helper()
	select {
	case <-q.fired:
		fired = true
	default:
	}
	var now []pair
	if i, found := search(tr.rows, q.key); q.prefix {
		now = withPrefix(tr.rows, q.key)
	} else if found {
		now = tr.rows[i : i+1]
	}
	if !fired {
		if !slices.Equal(now, q.result) {
			tr.Fatalf("%+v did not fire, but the result is now %v", q, now)
		}
		return false
	}
	near := func(keys []string, prefix string) bool {
		return slices.ContainsFunc(keys, func(k string) bool { return strings.HasPrefix(k, prefix) })
	}
	if q.present {
		if !slices.Contains(put, q.key) && !slices.Contains(removed, q.key) {
			tr.Fatalf("%+v fired after inserting %q and deleting %q", q, put, removed)
		}
		return true
	}
	edge := q.path
	if q.path != "" {
		edge = q.path[:len(q.parent)+1]
	}
	if !near(put, edge) && !near(removed, q.parent) {
		tr.Fatalf("%+v fired after inserting %q and deleting %q", q, put, removed)
	}
	return true
}

func runModelTest(t *testing.T, script []byte) {
	tr := &modelTest{T: t, script: script, root: newRoot(), edit: newEdit(&atomic.Uint64{})}
	for len(tr.script) > 0 {
		tr.transaction()
	}
}

func TestTree(t *testing.T) {
	for seed := range uint64(8) {
		r := rand.New(rand.NewPCG(seed, 1))
		script := make([]byte, 20_000)
		for i := range script {
			script[i] = byte(r.Uint32())
		}
		runModelTest(t, script)
	}
}

func FuzzTree(f *testing.F) {
	f.Add([]byte{})
	f.Add([]byte("insert, delete, look and watch: whatever these letters say, and more of it than a transaction takes"))
	f.Fuzz(func(t *testing.T, script []byte) { runModelTest(t, script[:min(len(script), 10_000)]) })
}

// Inserting and deleting many rows in one edit must not take quadratic time.
func TestLargeTree(t *testing.T) {
	var owners atomic.Uint64
	e := newEdit(&owners)
	e.start([]*node{newRoot()})
	key := func(i int) string { return string([]byte{byte(i >> 16), byte(i >> 8), byte(i)}) }
	const many = 200_000
	for i := range many {
		e.insert(0, key(i*7919%many), i)
	}
	n := 0
	e.freeze(0).walk(func(any) bool { n++; return true })
	if n != many {
		t.Errorf("%d rows", n)
	}
	for i := range many {
		e.delete(0, key(i))
	}
	if root := e.freeze(0); root.leaf != nil || len(root.edges) != 0 {
		t.Error("the tree is not empty")
	}
}

func TestTriggers(t *testing.T) {
	var early, late trigger
	ch := early.channel()
	if ch != early.channel() {
		t.Error("two channels of one trigger")
	}
	select {
	case <-ch:
		t.Error("the channel is closed before fire")
	default:
	}
	early.fire()
	early.fire()
	late.fire()
	<-ch
	<-early.channel()
	<-late.channel()
}
