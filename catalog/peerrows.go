package catalog

import (
	"iter"
	"slices"
	"strings"

	"lictor/internal/state"
)

// peerEntries holds the instances imported from cluster peers. Each row has its own copy of the node and at most one check,
// so importing never touches a local table.
var peerEntries = state.NewTable("peer-services", (*Entry).peerKey,
	state.Index[Entry]{Name: "node", Keys: state.One(func(e *Entry) string { return state.FoldKey(e.Node.PeerName, e.Node.Node) })},
).Track("id")

func (e *Entry) peerKey() string {
	return state.FoldKey(e.Node.PeerName) + PeerEntryKey(e.Service.Service, e.Node.Node, e.Service.ID)
}

// PeerEntryKey identifies an instance among those of one peer.
func PeerEntryKey(service, node, id string) string { return state.FoldKey(service, node, id) }

// peerIndex returns the prefix of the index rows of a peer's services.
func peerIndex(peer string) string { return "peer-service/" + strings.ToLower(peer) + "/" }

// FindPeerEntry returns the imported instance with a PeerEntryKey, or nil.
func FindPeerEntry(tx *state.Tx, peer, key string) *Entry {
	return peerEntries.Get(tx, state.FoldKey(peer)+key)
}

// PutPeerEntry stores an imported instance. It takes ownership of e, and sets its peer name and indexes.
func PutPeerEntry(tx *state.Tx, peer string, e *Entry) {
	e.Node.PeerName, e.Service.PeerName = peer, peer
	created := tx.Index()
	if old := peerEntries.Get(tx, e.peerKey()); old != nil {
		created = old.Service.CreateIndex
	}
	e.Node.CreateIndex, e.Node.ModifyIndex = created, tx.Index()
	e.Service.CreateIndex, e.Service.ModifyIndex = created, tx.Index()
	for _, c := range e.Checks {
		c.PeerName, c.CreateIndex, c.ModifyIndex = peer, created, tx.Index()
	}
	peerEntries.Insert(tx, e)
	touch(tx, peerIndex(peer), e.Service.Service)
}

// DeletePeerEntry removes a stored imported instance.
func DeletePeerEntry(tx *state.Tx, e *Entry) {
	peerEntries.Delete(tx, e)
	index := peerIndex(e.Node.PeerName) + strings.ToLower(e.Service.Service)
	for range peerEntries.Prefix(tx, "id", state.FoldKey(e.Node.PeerName, e.Service.Service)) {
		tx.Touch(index)
		return
	}
	tx.RemoveIndex(index)
}

// PeerEntries iterates over the instances imported from a peer, or from all peers if peer is "", in order of peer and node.
func PeerEntries(tx *state.Tx, peer string) iter.Seq[*Entry] {
	return peerEntries.Prefix(tx, "node", optionalKey(peer))
}

// PeerNodes groups the imported instances by node. Empty arguments select all peers or all nodes.
func PeerNodes(tx *state.Tx, peer, node string) (groups [][]*Entry) {
	last := ""
	for e := range peerEntries.Prefix(tx, "node", optionalKey(peer)+optionalKey(node)) {
		if key := state.FoldKey(e.Node.PeerName, e.Node.Node); key != last {
			groups, last = append(groups, nil), key
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], e)
	}
	for _, group := range groups {
		slices.SortStableFunc(group, func(a, b *Entry) int { return strings.Compare(a.Service.ID, b.Service.ID) })
	}
	return groups
}

// WatchPeers watches all imported instances, and returns the index of their last change.
func WatchPeers(tx *state.Tx) uint64 { return tx.Changed(peerEntries.Name()) }
