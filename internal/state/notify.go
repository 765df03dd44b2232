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
		root.fireMissing("", e.trees[slot].root)
	}
}

// fireMissing fires the triggers of the nodes and leaves under n that are not part of the tree at root. parent is the key of n's parent.
func (n *node) fireMissing(parent string, root *node) {
	key := parent + n.prefix
	l, current := root.find(key)
	if current == n {
		return
	}
	n.changed.fire()
	if n.leaf != nil && n.leaf != l {
		n.leaf.changed.fire()
	}
	for _, e := range n.edges {
		if i, found := current.edge(e.label); found && current.edges[i].node == e.node {
			continue // saves the search from the root
		}
		e.node.fireMissing(key, root)
	}
}
