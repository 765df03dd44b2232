package consulwire

import (
	"context"

	"lictor/catalog/summary"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/topology"
	"lictor/internal/rpc"
)

var topologyMethods = map[string]Method{
	"Internal.ServiceTopology":               readMethod(topologyOfService),
	"Internal.GatewayIntentions":             readMethod(topologyGatewayIntentions),
	"Internal.IntentionUpstreams":            topologyUpstreams(false),
	"Internal.IntentionUpstreamsDestination": topologyUpstreams(true),
	"Internal.PeeredUpstreams":               topologyWithoutPeers([]CatalogServiceName{}),
	"Internal.ExportedPeeredServices":        topologyWithoutPeers(map[string][]CatalogServiceName{}),
	"Internal.ExportedServicesForPeer":       topologyWithoutPeers([]CatalogServiceName(nil)),
}

type topologyRequest struct {
	QueryRequest
	ServiceName string
	ServiceKind string
}

type topologyReply struct {
	ServiceTopology struct {
		Upstreams, Downstreams                 []HealthEntry
		UpstreamDecisions, DownstreamDecisions map[string]topology.Decision
		UpstreamSources, DownstreamSources     map[string]string
		MetricsProtocol                        string
		TransparentProxy                       bool
	}
	FilteredByACLs bool
	QueryMeta
}

func topologyOfService(ctx context.Context, a *Adapter, args *topologyRequest) (topologyReply, error) {
	dump, meta, err := query(ctx, a, &args.QueryRequest, topology.DumpQuery, topology.Request{Service: args.ServiceName, Kind: args.ServiceKind})
	reply := topologyReply{FilteredByACLs: dump.Filtered, QueryMeta: meta}
	t := &reply.ServiceTopology
	t.MetricsProtocol, t.TransparentProxy = dump.Protocol, dump.TransparentProxy
	t.Upstreams, t.UpstreamDecisions, t.UpstreamSources = splitTopologyEdges(dump.Upstreams)
	t.Downstreams, t.DownstreamDecisions, t.DownstreamSources = splitTopologyEdges(dump.Downstreams)
	return reply, err
}

func splitTopologyEdges(edges []topology.Edge) (entries []HealthEntry, decisions map[string]topology.Decision, sources map[string]string) {
	decisions, sources = map[string]topology.Decision{}, map[string]string{}
	for _, e := range edges {
		entries = append(entries, ConvertRows(e.Entries, ToHealthEntry)...)
		decisions[e.Service], sources[e.Service] = e.Intention, e.Source
	}
	return entries, decisions, sources
}

func topologyGatewayIntentions(ctx context.Context, a *Adapter, args *intentionQuery) (IntentionsReply, error) {
	if n := len(args.Match.Entries); n != 1 {
		return IntentionsReply{}, rpc.Errorf(rpc.Invalid, "gateway intentions require exactly one gateway name, got %d", n)
	}
	gateway := summary.GatewayRequest{Gateway: args.Match.Entries[0].Name}
	all, meta, err := queryMeshDocument[[]*configentry.Intention](ctx, a, &args.QueryRequest, topology.GatewayIntentionsQuery, gateway)
	return IntentionsReply{Intentions: completeIntentions(all...), QueryMeta: meta}, err
}

func topologyUpstreams(destinations bool) Method {
	return readMethod(func(ctx context.Context, a *Adapter, args *topologyRequest) (CatalogServicesReply[[]CatalogServiceName], error) {
		req := topology.UpstreamsRequest{Service: args.ServiceName, Destinations: destinations, Routed: !destinations}
		names, meta, err := query(ctx, a, &args.QueryRequest, topology.UpstreamsQuery, req)
		services := make([]CatalogServiceName, len(names.Rows))
		for i, name := range names.Rows {
			services[i].Name = name
		}
		return CatalogServicesReply[[]CatalogServiceName]{services, meta}, err
	})
}

// topologyWithoutPeers serves a peering read with the empty value that Consul sends when there are no peerings. It still
// resolves the token and blocks, so that the proxies which watch it do not spin.
func topologyWithoutPeers[T any](empty T) Method {
	return readMethod(func(ctx context.Context, a *Adapter, args *QueryRequest) (CatalogServicesReply[T], error) {
		_, meta, err := query(ctx, a, args, topology.PeeredServicesQuery, struct{}{})
		return CatalogServicesReply[T]{empty, meta}, err
	})
}
