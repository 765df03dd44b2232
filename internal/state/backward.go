package state

import (
	"iter"
	"strings"
)

// LastOf returns the last row whose key in an index starts with prefix, or nil.
func (t *Table[T]) LastOf(tx *Tx, index, prefix string) *T {
	slot, _ := t.indexSlot(tx, index)
	subtree := tx.seek(slot, tx.root(slot), prefix)
	if subtree == nil {
		return nil
	}
	return rowOf[T](subtree.last())
}

// Backward iterates in descending order over the rows whose key in an index starts with prefix and is less than prefix+end. In a
// non-unique index, the primary key follows the row's key. It is not watched.
func (t *Table[T]) Backward(tx *Tx, index, prefix, end string) iter.Seq[*T] {
	slot, _ := t.indexSlot(tx, index)
	root := tx.frozenRoot(slot)
	return func(yield func(*T) bool) {
		subtree, _ := root.seek(prefix)
		if subtree == nil {
			return
		}
		key := prefix + end // becomes relative to the parent of subtree
		for n := root; n != subtree; {
			key = key[len(n.prefix):]
			pos, _ := n.edge(key[0])
			n = n.edges[pos].node
		}
		subtree.walkBelow(key, func(row any) bool { return yield(counted[T](tx.work, row)) })
	}
}

// walkBelow visits the rows under n whose keys are less than key, in descending order. key is relative to n's parent.
func (n *node) walkBelow(key string, visit func(row any) bool) bool {
	if !strings.HasPrefix(key, n.prefix) {
		return n.prefix > key || n.walkBackward(len(n.edges), visit)
	}
	if key = key[len(n.prefix):]; key == "" {
		return true
	}
	pos, found := n.edge(key[0])
	return (!found || n.edges[pos].node.walkBelow(key, visit)) && n.walkBackward(pos, visit)
}

// walkBackward visits the rows under the first count children of n in descending order, and then n's own row.
func (n *node) walkBackward(count int, visit func(row any) bool) bool {
	for i := count - 1; i >= 0; i-- {
		if child := n.edges[i].node; !child.walkBackward(len(child.edges), visit) {
			return false
		}
	}
	return n.leaf == nil || visit(n.leaf.row)
}
