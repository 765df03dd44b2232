package state

import (
	"slices"
	"strings"
)

// Each table index is a copy-on-write radix tree. A node's key is the concatenation of the prefixes on the path to it. Every node
// other than the root has a row or at least two children.
//
//	root ""
//	  "re"            row of the key "re"
//	    "d"           row of the key "red"
//	    "x\x00"       row of the key "rex\x00"
//	  "tom"           row of the key "tom"
//
// A reader holds a root and sees an immutable tree. A writer (edit.go) copies nodes that readers may see, and modifies its own
// copies in place.
//
// A leaf's trigger fires when its row is replaced or removed. A node's trigger fires when the node or any descendant changes, so a
// prefix scan watches its subtree. A missing key has neither: see keywatch.go.

// A node is immutable, except for its trigger, once a reader may see it.
type node struct {
	changed trigger
	leaf    *leaf  // nil if no key ends here
	prefix  string // key bytes between the parent and this node; empty only for the root
	*branch
}

// A branch holds the fields that only inner nodes and roots need.
type branch struct {
	owner uint64 // owner ID that may modify the node in place; see edit
	edges []edge // sorted by label
}

// childless is the branch that all twigs share. No edit owns it, so a twig is never changed in place.
var childless = &branch{}

// newInner allocates a node together with a branch of its own.
func newInner(owner uint64, prefix string, l *leaf) *node {
	n := &struct {
		node   node
		branch branch
	}{}
	n.branch.owner = owner
	n.node.prefix, n.node.leaf, n.node.branch = prefix, l, &n.branch
	return &n.node
}

// newRoot returns an empty tree.
func newRoot() *node { return newInner(0, "", nil) }

// An edge leads to the child whose prefix begins with label.
type edge struct {
	label byte
	node  *node
}

// A leaf holds a row. It keeps its identity while the nodes around it are split, merged and copied.
type leaf struct {
	changed trigger
	row     any
}

// newTwig allocates a node without children together with its leaf. Most nodes are twigs, and one fills the allocator's
// 64-byte size class exactly.
func newTwig(prefix string, row any) *node {
	t := &struct {
		node node
		leaf leaf
	}{}
	t.leaf.row = row
	t.node.prefix, t.node.leaf, t.node.branch = prefix, &t.leaf, childless
	return &t.node
}

// edge returns the position of label in n.edges, or where to insert it.
func (n *node) edge(label byte) (pos int, found bool) {
	lo, hi := 0, len(n.edges)
	for lo < hi {
		if m := int(uint(lo+hi) >> 1); n.edges[m].label < label {
			lo = m + 1
		} else {
			hi = m
		}
	}
	return lo, lo < len(n.edges) && n.edges[lo].label == label
}

// addEdge inserts a child at a position. It grows the slice by less than append would, because unused capacity stays
// allocated for as long as the node.
func (n *node) addEdge(pos int, child *node) {
	if used := len(n.edges); used == cap(n.edges) {
		n.edges = append(make([]edge, 0, used+max(2, used/3)), n.edges...)
	}
	n.edges = slices.Insert(n.edges, pos, edge{child.prefix[0], child})
}

// find looks up key in the tree rooted at n. It returns the leaf, or nil, and the deepest node on the path.
func (n *node) find(key string) (*leaf, *node) {
	for key != "" {
		pos, found := n.edge(key[0])
		if !found {
			return nil, n
		}
		if n = n.edges[pos].node; !strings.HasPrefix(key, n.prefix) {
			return nil, n
		}
		key = key[len(n.prefix):]
	}
	return n.leaf, n
}

// seek returns the subtree that holds exactly the keys with the given prefix, or nil, and the deepest node on the path.
func (n *node) seek(prefix string) (subtree, deepest *node) {
	for prefix != "" {
		pos, found := n.edge(prefix[0])
		if !found {
			return nil, n
		}
		n = n.edges[pos].node
		if strings.HasPrefix(n.prefix, prefix) {
			break
		}
		if !strings.HasPrefix(prefix, n.prefix) {
			return nil, n
		}
		prefix = prefix[len(n.prefix):]
	}
	return n, n
}

// first returns the leaf with the lowest key under n, or nil.
func (n *node) first() *leaf {
	for n != nil {
		if n.leaf != nil {
			return n.leaf
		}
		if len(n.edges) == 0 {
			return nil
		}
		n = n.edges[0].node
	}
	return nil
}

// last returns the leaf with the highest key under n, or nil.
func (n *node) last() *leaf {
	for len(n.edges) > 0 {
		n = n.edges[len(n.edges)-1].node
	}
	return n.leaf
}

// walk visits the rows under n, which may be nil, in the order of their keys, until visit returns false.
func (n *node) walk(visit func(row any) bool) bool {
	if n == nil {
		return true
	}
	if n.leaf != nil && !visit(n.leaf.row) {
		return false
	}
	for i := range n.edges {
		if !n.edges[i].node.walk(visit) {
			return false
		}
	}
	return true
}

// walkFrom visits the rows under n whose keys are at least key. key is relative to n's parent.
func (n *node) walkFrom(key string, visit func(row any) bool) bool {
	if !strings.HasPrefix(key, n.prefix) {
		return n.prefix < key || n.walk(visit)
	}
	key = key[len(n.prefix):]
	if key == "" {
		return n.walk(visit)
	}
	pos, found := n.edge(key[0])
	if found {
		if !n.edges[pos].node.walkFrom(key, visit) {
			return false
		}
		pos++
	}
	for _, e := range n.edges[pos:] {
		if !e.node.walk(visit) {
			return false
		}
	}
	return true
}
