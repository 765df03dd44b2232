package consulwire

import (
	"context"
	"slices"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/rpc"
)

var summaryMethods = map[string]Method{
	"Internal.NodeDump":           readMethod(summaryNodeDump),
	"Internal.NodeInfo":           readMethod(summaryNodeInfo),
	"Internal.ServiceDump":        readMethod(summaryServiceDump),
	"Internal.GatewayServiceDump": readMethod(summaryGatewayDump),
	"Internal.CatalogOverview":    readMethod(summaryOverview),
}

// summaryNode is a node with its services and checks.
type summaryNode struct {
	ID              string
	Node            string
	PeerName        string
	Address         string
	TaggedAddresses map[string]string
	Meta            map[string]string
	Services        []*catalogService
	Checks          []*catalogCheck
}

func toSummaryNode(n *summary.Node) summaryNode {
	return summaryNode{ID: n.ID, Node: n.Node, PeerName: n.PeerName, Address: n.Address, TaggedAddresses: n.TaggedAddresses, Meta: n.Meta,
		Services: convertRows(n.Services, toCatalogService), Checks: n.Checks}
}

// emptyIfFiltered follows Consul, which sends nil for no rows, but an empty list if ACLs removed them all.
func emptyIfFiltered[T any](rows []T, filtered bool) []T {
	if rows == nil && filtered {
		return []T{}
	}
	return rows
}

type summaryNodesReply struct {
	Dump []summaryNode
	queryMeta
}

func summaryNodeDump(ctx context.Context, a *Adapter, args *catalogRequest) (summaryNodesReply, error) {
	return summaryNodes(ctx, a, args, summary.NodesRequest{Filter: args.Filter})
}

func summaryNodeInfo(ctx context.Context, a *Adapter, args *catalogNodeRequest) (summaryNodesReply, error) {
	if args.Node == "" {
		return summaryNodesReply{}, rpc.Errorf(rpc.Invalid, "Missing node name")
	}
	return summaryNodes(ctx, a, &args.catalogRequest, summary.NodesRequest{Node: args.Node})
}

func summaryNodes(ctx context.Context, a *Adapter, args *catalogRequest, q summary.NodesRequest) (summaryNodesReply, error) {
	q.Peer = args.PeerName
	nodes, meta, err := query(ctx, a, &args.queryRequest, catalog.ForPeer(summary.NodesQuery, q.Peer), q)
	rows := slices.DeleteFunc(convertRows(nodes.Rows, toSummaryNode), func(n summaryNode) bool { return n.PeerName != args.PeerName })
	return summaryNodesReply{emptyIfFiltered(rows, nodes.Filtered), meta}, err
}

type summaryDumpRequest struct {
	catalogRequest
	ServiceKind    string
	UseServiceKind bool
	NodesOnly      bool
}

type summaryDumpReply struct {
	Nodes    []healthEntry
	Gateways []*catalog.GatewayService
	queryMeta
}

func summaryServiceDump(ctx context.Context, a *Adapter, args *summaryDumpRequest) (summaryDumpReply, error) {
	dump, meta, err := query(ctx, a, &args.queryRequest, summary.ServiceDumpQuery, summary.DumpRequest{
		ServicesRequest: summary.ServicesRequest{Filter: args.Filter, Peer: args.PeerName},
		Kind:            args.ServiceKind, UseKind: args.UseServiceKind, NoGateways: args.NodesOnly,
	})
	nodes := convertRows(dump.Entries, toHealthEntry)
	return summaryDumpReply{emptyIfFiltered(nodes, dump.Filtered), emptyIfFiltered(dump.Gateways, dump.Filtered), meta}, err
}

// summaryGatewayRow is an instance behind a gateway. Only GatewayService is set for a service without instances.
type summaryGatewayRow struct {
	healthEntry
	GatewayService *catalog.GatewayService
}

type summaryGatewayReply struct {
	Dump []summaryGatewayRow
	queryMeta
}

func summaryGatewayDump(ctx context.Context, a *Adapter, args *catalogServiceRequest) (summaryGatewayReply, error) {
	targets, meta, err := query(ctx, a, &args.queryRequest, summary.GatewayDumpQuery, summary.GatewayRequest{Gateway: args.ServiceName})
	var rows []summaryGatewayRow
	for _, target := range targets.Rows {
		if len(target.Entries) == 0 {
			rows = append(rows, summaryGatewayRow{GatewayService: target.Link})
		}
		for _, e := range target.Entries {
			rows = append(rows, summaryGatewayRow{toHealthEntry(e), target.Link})
		}
	}
	return summaryGatewayReply{emptyIfFiltered(rows, targets.Filtered), meta}, err
}

func summaryOverview(ctx context.Context, a *Adapter, args *queryRequest) (summary.Overview, error) {
	args.MinQueryIndex = 0 // the reply has no index to block on
	overview, _, err := query(ctx, a, args, summary.OverviewQuery, struct{}{})
	return overview, err
}
