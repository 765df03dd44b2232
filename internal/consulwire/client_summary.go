package consulwire

import (
	"cmp"
	"context"
	"slices"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/mesh/topology"
)

var summaryReads = append(withPeers(summary.NodesQuery, dumpNodes),
	forQuery(summary.ServiceDumpQuery, dumpServices),
	forQuery(summary.ServicesQuery, summarizeServices),
	forQuery(summary.MeshGatewaysQuery, listMeshGateways),
	forQuery(summary.OverviewQuery, func(ctx context.Context, c *call, _ *struct{}) (summary.Overview, queryMeta, error) {
		overview, err := invoke[summary.Overview](ctx, c, "Internal.CatalogOverview", c.queryRequest)
		return overview, volatileMeta, err
	}),
	forQuery(topology.UpstreamsQuery, listIntentionUpstreams),
)

func dumpNodes(ctx context.Context, c *call, q *summary.NodesRequest) (acl.Listing[*summary.Node], queryMeta, error) {
	method := "Internal.NodeDump"
	if q.Node != "" {
		method = "Internal.NodeInfo"
	}
	reply, err := readCatalog[summaryNodesReply](ctx, c, method, selection{filter: q.Filter, peer: q.Peer},
		func(r catalogRequest) any { return catalogNodeRequest{catalogRequest: r, Node: q.Node} })
	return listingOf(reply.Dump, fromSummaryNode, reply.queryMeta), reply.queryMeta, err
}

func fromSummaryNode(n summaryNode) *summary.Node {
	services := convertRows(n.Services, func(s *catalogService) *catalog.Instance { return instanceOn(n.Node, s) })
	return &summary.Node{ID: n.ID, Node: n.Node, PeerName: n.PeerName, Address: n.Address, TaggedAddresses: n.TaggedAddresses, Meta: n.Meta,
		Services: nonNil(services), Checks: nonNil(n.Checks)}
}

func dumpServices(ctx context.Context, c *call, q *summary.DumpRequest) (summary.Dump, queryMeta, error) {
	reply, err := readCatalog[summaryDumpReply](ctx, c, "Internal.ServiceDump", selection{filter: q.Filter, peer: q.Peer},
		func(r catalogRequest) any { return summaryDumpRequest{r, q.Kind, q.UseKind, q.NoGateways} })
	dump := summary.Dump{Entries: convertRows(reply.Nodes, fromHealthEntry), Gateways: reply.Gateways, Filtered: reply.ResultsFilteredByACLs}
	slices.SortStableFunc(dump.Entries, func(a, b *catalog.Entry) int { return cmp.Compare(a.Node.Node, b.Node.Node) })
	return dump, reply.queryMeta, err
}

func summarizeServices(ctx context.Context, c *call, q *summary.ServicesRequest) (acl.Listing[*summary.ListedService], queryMeta, error) {
	dump, meta, err := dumpServices(ctx, c, &summary.DumpRequest{ServicesRequest: *q})
	return dump.Summarize(q.InstanceHealth), meta, err
}

func listMeshGateways(ctx context.Context, c *call, _ *struct{}) ([]*catalog.Entry, queryMeta, error) {
	dump, meta, err := dumpServices(ctx, c, &summary.DumpRequest{Kind: catalog.MeshGatewayKind, UseKind: true, NoGateways: true})
	return dump.Entries, meta, err
}

func listIntentionUpstreams(ctx context.Context, c *call, q *topology.UpstreamsRequest) (acl.Listing[string], queryMeta, error) {
	method := "Internal.IntentionUpstreams"
	if q.Destinations {
		method = "Internal.IntentionUpstreamsDestination"
	}
	reply, err := invoke[catalogServicesReply[[]catalogServiceName]](ctx, c, method, c.named(q.Service))
	names := listingOf(reply.Services, func(s catalogServiceName) string { return s.Name }, reply.queryMeta)
	slices.Sort(names.Rows)
	return names, reply.queryMeta, err
}
