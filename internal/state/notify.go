package state

// maxReplaced limits the triggers that an edit lists. Each keeps its node or row in memory until the commit, even one that the edit
// itself created and replaced again. A larger edit finds its triggers by comparing the old trees with the new ones, which is slower
// but needs no memory.
const maxReplaced = 4096

// replace schedules n's trigger to fire on commit if readers may have seen n.
func (e *edit) replace(n *node) {
	if n.owner < e.firstOwner {
		e.schedule(&n.changed)
	}
}

// replaceLeaf schedules l's trigger to fire on commit.
func (e *edit) replaceLeaf(l *leaf) { e.schedule(&l.changed) }

func (e *edit) schedule(t *trigger) {
	e.conserver.count()
	if len(e.replaced) < maxReplaced {
		e.replaced = append(e.replaced, t)
	}
}

// notify fires the triggers of the nodes and leaves that the edit has replaced. old holds the roots with which it started.
func (e *edit) notify(old []*node) {
	if len(e.replaced) < maxReplaced {
		for _, t := range e.replaced {
			t.fire()
		}
		return
	}
	for slot, root := range old {
		root.fireMissing(cursor{node: e.trees[slot].root})
	}
}

// fireMissing fires the triggers of the nodes and leaves under n that are not part of another tree. other is at n's key in that tree.
func (n *node) fireMissing(other cursor) {
	if other.node == n {
		return
	}
	n.changed.fire()
	if n.leaf != nil && n.leaf != other.leaf() {
		n.leaf.changed.fire()
	}
	for _, e := range n.edges {
		if other.child(e.label) != e.node { // an unchanged child need not be read
			e.node.fireMissing(other.advance(e.node.prefix))
		}
	}
}

// A cursor is at a key in a tree. It is zero if no key of the tree starts with that key.
type cursor struct {
	node *node
	rest string // the end of node's prefix, which lies beyond the key
}

// leaf returns the leaf of the cursor's key, or nil.
func (c cursor) leaf() *leaf {
	if c.node == nil || c.rest != "" {
		return nil
	}
	return c.node.leaf
}

// child returns the node whose prefix follows the cursor's key and begins with label, or nil.
func (c cursor) child(label byte) *node {
	if c.node == nil || c.rest != "" {
		return nil
	}
	if pos, found := c.node.edge(label); found {
		return c.node.edges[pos].node
	}
	return nil
}

// advance returns the cursor of c's key followed by suffix.
func (c cursor) advance(suffix string) cursor {
	for suffix != "" {
		if c.rest == "" {
			next := c.child(suffix[0])
			if next == nil {
				return cursor{}
			}
			c = cursor{next, next.prefix}
		}
		common := commonPrefix(suffix, c.rest)
		if common == 0 {
			return cursor{}
		}
		suffix, c.rest = suffix[common:], c.rest[common:]
	}
	return c
}
