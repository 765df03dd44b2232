package summary

import (
	"maps"
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// addPeerNodes appends the imported nodes that a request selects.
func addPeerNodes(tx *state.Tx, az acl.Authorizer, q *NodesRequest, to *acl.Listing[*Node]) uint64 {
	for _, group := range catalog.PeerNodes(tx.Unwatched(), q.Peer, q.Node) {
		n := group[0].Node
		if !n.Readable(az) {
			to.Filtered = true
			continue
		}
		row := &Node{ID: n.ID, Node: n.Node, PeerName: n.PeerName, Address: n.Address, TaggedAddresses: n.TaggedAddresses, Meta: n.Meta,
			Services: []*catalog.Instance{}, Checks: []*catalog.Check{}}
		entries, filtered := Readable(az, group)
		to.Filtered = to.Filtered || filtered
		for _, e := range entries {
			row.Services = append(row.Services, withNilTags(e.Service))
			for _, c := range e.Checks {
				row.Checks = append(row.Checks, withNilServiceTags(c))
			}
		}
		to.Rows = append(to.Rows, row)
	}
	return catalog.WatchPeers(tx)
}

// addPeerServices appends a summary of each service imported from the requested peer, or from all peers.
func addPeerServices(tx *state.Tx, az acl.Authorizer, q *ServicesRequest, to *Listing[*ListedService]) (uint64, error) {
	filter, err := catalog.NewFilter[*catalog.Entry](q.Filter)
	if err != nil {
		return 0, err
	}
	entries, filtered := Readable(az, slices.Collect(catalog.PeerEntries(tx.Unwatched(), q.Peer)))
	to.Filtered = to.Filtered || filtered
	if entries, err = filter.Rows(tx.Work(), entries); err != nil {
		return 0, err
	}
	to.revision.add(entries)
	peers := map[string][]*catalog.Entry{}
	for _, e := range entries {
		peers[e.Node.PeerName] = append(peers[e.Node.PeerName], e)
	}
	for _, peer := range slices.Sorted(maps.Keys(peers)) {
		all := newAggregates(q)
		all.add(peers[peer])
		to.Rows = append(to.Rows, all.sorted()...)
	}
	return catalog.WatchPeers(tx), nil
}

// withNilTags replaces an empty tag list, which peering does not distinguish from nil. Consul's node dump has null there.
func withNilTags(i *catalog.Instance) *catalog.Instance {
	if i.Tags == nil || len(i.Tags) > 0 {
		return i
	}
	copied := *i
	copied.Tags = nil
	return &copied
}
