package consulwire

import (
	"cmp"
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

// SummaryNode is a node with its services and checks.
type SummaryNode struct {
	ID              string
	Node            string
	PeerName        string
	Address         string
	TaggedAddresses map[string]string
	Meta            map[string]string
	Services        []*CatalogService
	Checks          []*CatalogCheck
}

func toSummaryNode(n *summary.Node) SummaryNode {
	return SummaryNode{ID: n.ID, Node: n.Node, PeerName: n.PeerName, Address: n.Address, TaggedAddresses: n.TaggedAddresses, Meta: n.Meta,
		Services: ConvertRows(n.Services, ToCatalogService), Checks: n.Checks}
}

// emptyIfFiltered follows Consul, which sends nil for no rows, but an empty list if ACLs removed them all.
func emptyIfFiltered[T any](rows []T, filtered bool) []T {
	if rows == nil && filtered {
		return []T{}
	}
	return rows
}

type SummaryNodesReply struct {
	Dump []SummaryNode
	QueryMeta
}

func summaryNodeDump(ctx context.Context, a *Adapter, args *CatalogRequest) (SummaryNodesReply, error) {
	return summaryNodes(ctx, a, args, summary.NodesRequest{Filter: args.Filter})
}

func summaryNodeInfo(ctx context.Context, a *Adapter, args *CatalogNodeRequest) (SummaryNodesReply, error) {
	if args.Node == "" {
		return SummaryNodesReply{}, rpc.Errorf(rpc.Invalid, "Missing node name")
	}
	return summaryNodes(ctx, a, &args.CatalogRequest, summary.NodesRequest{Node: args.Node})
}

func summaryNodes(ctx context.Context, a *Adapter, args *CatalogRequest, q summary.NodesRequest) (SummaryNodesReply, error) {
	q.Peer = args.PeerName
	nodes, meta, err := query(ctx, a, &args.QueryRequest, summary.NodesQuery, q)
	rows, canceled := convertInTurn(ctx, args.Token, nodes.Rows, toSummaryNode)
	err = cmp.Or(err, canceled)
	rows = slices.DeleteFunc(rows, func(n SummaryNode) bool { return n.PeerName != args.PeerName })
	return SummaryNodesReply{emptyIfFiltered(rows, nodes.Filtered), meta}, err
}

type SummaryDumpRequest struct {
	CatalogRequest
	ServiceKind    string
	UseServiceKind bool
	NodesOnly      bool
}

type SummaryDumpReply struct {
	Nodes    []HealthEntry
	Gateways []*catalog.GatewayService
	QueryMeta
}

func summaryServiceDump(ctx context.Context, a *Adapter, args *SummaryDumpRequest) (SummaryDumpReply, error) {
	dump, meta, err := query(ctx, a, &args.QueryRequest, summary.ServiceDumpQuery, summary.DumpRequest{
		ServicesRequest: summary.ServicesRequest{Filter: args.Filter, Peer: args.PeerName},
		Kind:            args.ServiceKind, UseKind: args.UseServiceKind, NoGateways: args.NodesOnly,
	})
	nodes, canceled := convertInTurn(ctx, args.Token, dump.Entries, ToHealthEntry)
	err = cmp.Or(err, canceled)
	return SummaryDumpReply{emptyIfFiltered(nodes, dump.Filtered), emptyIfFiltered(dump.Gateways, dump.Filtered), meta}, err
}

// summaryGatewayRow is an instance behind a gateway. Only GatewayService is set for a service without instances.
type summaryGatewayRow struct {
	HealthEntry
	GatewayService *catalog.GatewayService
}

type summaryGatewayReply struct {
	Dump []summaryGatewayRow
	QueryMeta
}

func summaryGatewayDump(ctx context.Context, a *Adapter, args *CatalogServiceRequest) (summaryGatewayReply, error) {
	targets, meta, err := query(ctx, a, &args.QueryRequest, summary.GatewayDumpQuery, summary.GatewayRequest{Gateway: args.ServiceName})
	var rows []summaryGatewayRow
	for _, target := range targets.Rows {
		if len(target.Entries) == 0 {
			rows = append(rows, summaryGatewayRow{GatewayService: target.Link})
		}
		for _, e := range target.Entries {
			rows = append(rows, summaryGatewayRow{ToHealthEntry(e), target.Link})
		}
	}
	return summaryGatewayReply{emptyIfFiltered(rows, targets.Filtered), meta}, err
}

func summaryOverview(ctx context.Context, a *Adapter, args *QueryRequest) (summary.Overview, error) {
	args.MinQueryIndex = 0 // the reply has no index to block on
	overview, _, err := query(ctx, a, args, summary.OverviewQuery, summary.OverviewRequest{})
	return overview, err
}
