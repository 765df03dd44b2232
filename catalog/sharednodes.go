package catalog

import (
	"hash/maphash"
	"reflect"
	"sync"
	"weak"
)

const sharedNodeSlots = 8192

// sharedNodes lets the rows that an agent decodes share their node, as they do on a server. It keeps no node alive. The zero value is ready to use.
type sharedNodes struct {
	mu    sync.Mutex // guards the fields below
	seed  maphash.Seed
	nodes []weak.Pointer[Node] // by the hash of the name; a collision only costs a copy
}

// share returns a node that equals n, which may be nil. Neither may be changed afterwards.
func (s *sharedNodes) share(n *Node) *Node {
	if n == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.nodes == nil {
		s.seed, s.nodes = maphash.MakeSeed(), make([]weak.Pointer[Node], sharedNodeSlots)
	}
	slot := &s.nodes[maphash.String(s.seed, n.Node)%uint64(len(s.nodes))]
	if known := slot.Value(); known != nil && reflect.DeepEqual(known, n) {
		return known
	}
	*slot = weak.Make(n)
	return n
}
