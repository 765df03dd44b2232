package state

import (
	"slices"
	"sync/atomic"
)

// An edit holds the uncommitted changes of a write transaction. Trees are copied on write.
//
// Each modified tree gets a unique owner ID, which also marks the inner nodes created for it. Nodes with the tree's current ID are
// modified in place, so the commands of a batch share their copies. Starting an iteration retires the ID, so later writes copy the
// nodes that the iterator can see.
type edit struct {
	origin     Origin     // of the current command
	queue      eventQueue // of the current command
	trees      []tree
	lastOwner  *atomic.Uint64 // last owner ID issued
	firstOwner uint64         // nodes with a lower owner ID may be visible to readers
	replaced   []*trigger     // triggers to fire on commit; incomplete if it has maxReplaced
	conserver  *conserver     // nil during a restore, whose caller decides
	touched    map[string]uint64
	pending    []pendingKey      // for the journals
	announced  []pendingKey      // for the key watches; incomplete if it has maxAnnounced
	streamed   map[int]rowWriter // by table number: see Builder
	scratch    []byte            // for packing one row
}

// A tree is one table index within an edit.
type tree struct {
	root  *node
	owner uint64 // 0 means that the next change assigns a new ID
}

func newEdit(lastOwner *atomic.Uint64) *edit {
	return &edit{lastOwner: lastOwner, touched: map[string]uint64{}}
}

// start begins an edit of the given trees.
func (e *edit) start(roots []*node) {
	e.firstOwner = e.lastOwner.Add(1)
	for _, r := range roots {
		e.trees = append(e.trees, tree{root: r})
	}
}

// reset clears the edit for reuse. It retains its buffers unless they are large.
func (e *edit) reset() {
	const maxRetained = 1 << 12
	e.queue = eventQueue{}
	clear(e.trees)
	e.trees = e.trees[:0]
	if len(e.touched) > maxRetained {
		e.touched = map[string]uint64{}
	}
	clear(e.touched)
	clear(e.pending)
	e.pending = e.pending[:0]
	clear(e.announced)
	e.announced = e.announced[:0]
	clear(e.replaced)
	e.replaced = e.replaced[:0]
}

// roots returns the current root of each tree.
func (e *edit) roots() []*node {
	roots := make([]*node, len(e.trees))
	for i := range e.trees {
		roots[i] = e.trees[i].root
	}
	return roots
}

// freeze returns the root of a tree and makes its current nodes immutable.
func (e *edit) freeze(slot int) *node {
	e.trees[slot].owner = 0
	return e.trees[slot].root
}

// mutable returns a tree for modification, assigning it an owner ID if it has none.
func (e *edit) mutable(slot int) *tree {
	t := &e.trees[slot]
	if t.owner == 0 {
		t.owner = e.lastOwner.Add(1)
	}
	return t
}

// own returns n if t owns it, and otherwise a mutable copy with capacity for extra more edges.
func (e *edit) own(t *tree, n *node, extra int) *node {
	if n.owner == t.owner {
		return n
	}
	e.replace(n)
	c := newInner(t.owner, n.prefix, n.leaf)
	if len(n.edges)+extra > 0 {
		c.edges = append(make([]edge, 0, len(n.edges)+extra), n.edges...)
	}
	return c
}

// insert stores row under key and returns the previous row, or nil.
func (e *edit) insert(slot int, key string, row any) (old any) {
	t := e.mutable(slot)
	link, rest := &t.root, key
	for rest != "" {
		i, found := (*link).edge(rest[0])
		if !found {
			n := e.own(t, *link, 1)
			n.addEdge(i, newTwig(rest, row))
			*link = n
			return nil
		}
		n := e.own(t, *link, 0)
		*link = n
		child := n.edges[i].node
		common := commonPrefix(rest, child.prefix)
		if common < len(child.prefix) {
			n.edges[i].node = e.split(t, child, common, rest, row)
			return nil
		}
		link, rest = &n.edges[i].node, rest[common:]
	}
	n := *link
	if n.leaf != nil {
		old = n.leaf.row
		e.replaceLeaf(n.leaf)
	}
	prefix := key[len(key)-len(n.prefix):] // Slice the new key, so that the old row's key can be freed.
	if len(n.edges) == 0 && n != t.root {
		e.replace(n)
		*link = newTwig(prefix, row)
		return old
	}
	n = e.own(t, n, 0)
	n.leaf, n.prefix = &leaf{row: row}, prefix
	*link = n
	return old
}

// split returns a new parent for child and row. The remaining key, rest, shares its first common bytes with child's prefix.
func (e *edit) split(t *tree, child *node, common int, rest string, row any) *node {
	lower := e.trimPrefix(t, child, common)
	upper := newInner(t.owner, rest[:common], nil)
	upper.edges = append(make([]edge, 0, 2), edge{lower.prefix[0], lower})
	if rest = rest[common:]; rest == "" {
		upper.leaf = &leaf{row: row}
		return upper
	}
	added := edge{rest[0], newTwig(rest, row)}
	if added.label < upper.edges[0].label {
		upper.edges = append(upper.edges[:0], added, upper.edges[0])
	} else {
		upper.edges = append(upper.edges, added)
	}
	return upper
}

// trimPrefix returns n, or a copy of it, without the first count bytes of its prefix.
func (e *edit) trimPrefix(t *tree, n *node, count int) *node {
	if n.branch == childless {
		e.replace(n)
		return &node{leaf: n.leaf, prefix: n.prefix[count:], branch: childless}
	}
	n = e.own(t, n, 0)
	n.prefix = n.prefix[count:]
	return n
}

// delete removes key if it exists.
func (e *edit) delete(slot int, key string) {
	if l, _ := e.trees[slot].root.find(key); l == nil {
		return
	}
	t := e.mutable(slot)
	n := e.own(t, t.root, 0)
	t.root = n
	for rest := key; rest != ""; {
		i, _ := n.edge(rest[0])
		child := n.edges[i].node
		rest = rest[len(child.prefix):]
		if rest == "" && len(child.edges) == 0 { // Remove the node together with its leaf.
			e.replace(child)
			e.replaceLeaf(child.leaf)
			n.edges = slices.Delete(n.edges, i, i+1)
			if n.leaf == nil {
				e.merge(t, n)
			}
			return
		}
		child = e.own(t, child, 0)
		n.edges[i].node = child
		n = child
	}
	e.replaceLeaf(n.leaf)
	n.leaf = nil
	e.merge(t, n)
}

// merge collapses n with its child if it has exactly one. n must have no leaf and be owned by t.
func (e *edit) merge(t *tree, n *node) {
	if n == t.root || len(n.edges) != 1 {
		return
	}
	child := n.edges[0].node
	e.replace(child)
	n.prefix += child.prefix
	n.leaf = child.leaf
	if child.owner == t.owner {
		n.edges = child.edges
	} else {
		n.edges = slices.Clone(child.edges)
	}
}

func commonPrefix(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}
