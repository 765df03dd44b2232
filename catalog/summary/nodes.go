package summary

import (
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// Nodes serves NodesQuery.
func (Service) Nodes(tx *state.Tx, az acl.Authorizer, q *NodesRequest) (result acl.Listing[*Node], index uint64, err error) {
	filter, err := catalog.NewFilter[*Node](q.Filter)
	if err != nil {
		return result, 0, err
	}
	readable := func(resource acl.Resource, name string) bool {
		allowed := az.Allow(resource, name, acl.Read)
		result.Filtered = result.Filtered || !allowed
		return allowed
	}
	nodes, index := selectNodes(tx, q)
	unwatched := tx.Unwatched()
	for _, n := range nodes {
		if !readable(acl.Node, n.Node) {
			continue
		}
		row := &Node{ID: n.ID, Node: n.Node, PeerName: n.PeerName, Address: n.Address, TaggedAddresses: n.TaggedAddresses, Meta: n.Meta,
			Services: []*catalog.Instance{}, Checks: []*catalog.Check{}}
		for i := range catalog.InstancesOn(unwatched, n.Node) {
			if readable(acl.Service, i.Service) {
				row.Services = append(row.Services, i)
			}
		}
		for c := range catalog.ChecksOn(unwatched, n.Node) {
			if c.ServiceName == "" || readable(acl.Service, c.ServiceName) {
				if c.ServiceID == "" { // Lictor agents register an empty list
					c = withNilServiceTags(c)
				}
				row.Checks = append(row.Checks, c)
			}
		}
		result.Rows = append(result.Rows, row)
	}
	if q.Peer != "" || q.Node == "" {
		index = max(index, addPeerNodes(tx, az, q, &result))
	}
	result.Rows, err = filter.Rows(tx.Work(), result.Rows)
	return result, index, err
}

func selectNodes(tx *state.Tx, q *NodesRequest) (nodes []*catalog.Node, index uint64) {
	if q.Peer != "" {
		return nil, 0
	}
	name := q.Node
	if name == "" {
		return slices.Collect(catalog.AllNodes(tx.Unwatched())), catalog.WatchAll(tx)
	}
	if n := catalog.FindNode(tx.Unwatched(), name); n != nil {
		nodes = append(nodes, n)
	}
	return nodes, catalog.WatchNode(tx, name)
}

// withNilServiceTags replaces an empty tag list where Consul's node dump has null.
func withNilServiceTags(c *catalog.Check) *catalog.Check {
	if c.ServiceTags == nil || len(c.ServiceTags) > 0 {
		return c
	}
	copied := *c
	copied.ServiceTags = nil
	return &copied
}
