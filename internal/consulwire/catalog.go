package consulwire

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/internal/rpc"
)

var catalogMethods = map[string]Method{
	"Catalog.Register":            writeMethod(catalogRegister),
	"Catalog.Deregister":          writeMethod(catalogDeregister),
	"Catalog.ListDatacenters":     readMethod(catalogListDatacenters),
	"Catalog.ListNodes":           readMethod(catalogListNodes),
	"Catalog.ListServices":        readMethod(catalogListServices),
	"Catalog.ServiceList":         readMethod(catalogServiceList),
	"Catalog.ServiceNodes":        readMethod(catalogServiceNodes),
	"Catalog.NodeServices":        readMethod(catalogNodeServices),
	"Catalog.NodeServiceList":     readMethod(catalogNodeServiceList),
	"Catalog.GatewayServices":     readMethod(catalogGatewayServices),
	"Catalog.VirtualIPForService": readMethod(catalogVirtualIP),

	"Internal.AssignManualServiceVIPs": writeMethod(catalogAssignVirtualIPs),
}

type CatalogRegisterRequest struct {
	Request
	ID              string
	Node            string
	Address         string
	TaggedAddresses map[string]string
	NodeMeta        map[string]string
	Locality        *catalog.Locality
	Service         *CatalogService
	Check           *CatalogCheck
	Checks          []*CatalogCheck
	SkipNodeUpdate  bool
	PeerName        string
}

func catalogRegister(ctx context.Context, a *Adapter, args *CatalogRegisterRequest) (struct{}, error) {
	service, err := args.Service.instance()
	if err != nil {
		return struct{}{}, err
	}
	_, err = catalog.RegisterMethod.Call(ctx, a.Caller, args.header(), &catalog.Register{
		Datacenter: args.Datacenter, ID: args.ID, Node: args.Node, Address: args.Address, TaggedAddresses: args.TaggedAddresses,
		NodeMeta: args.NodeMeta, Locality: args.Locality, Service: service, Check: args.Check, Checks: args.Checks,
		SkipNodeUpdate: args.SkipNodeUpdate, PeerName: args.PeerName,
	})
	return struct{}{}, err
}

type CatalogDeregisterRequest struct {
	Request
	Node, ServiceID, CheckID, PeerName string
}

func catalogDeregister(ctx context.Context, a *Adapter, args *CatalogDeregisterRequest) (struct{}, error) {
	_, err := catalog.DeregisterMethod.Call(ctx, a.Caller, args.header(), &catalog.Deregister{
		Datacenter: args.Datacenter, Node: args.Node, ServiceID: args.ServiceID, CheckID: args.CheckID, PeerName: args.PeerName,
	})
	return struct{}{}, err
}

func catalogListDatacenters(ctx context.Context, a *Adapter, args *Request) ([]string, error) {
	return coordinate.NamesMethod.Call(ctx, a.Caller, rpc.Header{Token: args.Token}, &struct{}{})
}

type CatalogNodesReply struct {
	Nodes []*CatalogNode
	QueryMeta
}

func catalogListNodes(ctx context.Context, a *Adapter, args *CatalogRequest) (CatalogNodesReply, error) {
	nodes, meta, err := query(ctx, a, &args.QueryRequest, catalog.NodesQuery, catalog.Nodes{Peer: args.PeerName, NodeMeta: args.nodeMeta(), Filter: args.Filter, Near: args.near(a)})
	return CatalogNodesReply{nodes.Rows, meta}, err
}

type CatalogServicesReply[T any] struct {
	Services T
	QueryMeta
}

func catalogListServices(ctx context.Context, a *Adapter, args *CatalogRequest) (CatalogServicesReply[catalog.Lists], error) {
	services, meta, err := query(ctx, a, &args.QueryRequest, catalog.ServicesQuery, catalog.Services{Peer: args.PeerName, NodeMeta: args.nodeMeta(), Filter: args.Filter})
	return CatalogServicesReply[catalog.Lists]{services.Tags, meta}, err
}

type CatalogServiceName struct{ Name string }

func catalogServiceList(ctx context.Context, a *Adapter, args *CatalogRequest) (CatalogServicesReply[[]CatalogServiceName], error) {
	all, err := catalogListServices(ctx, a, args)
	names := ConvertRows(slices.Sorted(maps.Keys(all.Services)), func(name string) CatalogServiceName { return CatalogServiceName{name} })
	return CatalogServicesReply[[]CatalogServiceName]{names, all.QueryMeta}, err
}

func catalogGatewayServices(ctx context.Context, a *Adapter, args *CatalogServiceRequest) (CatalogServicesReply[[]*catalog.GatewayService], error) {
	services, meta, err := catalogQuery(ctx, a, &args.CatalogRequest, catalog.GatewayQuery, catalog.GatewayServices{Gateway: args.ServiceName})
	// The client passes a nil list on as null.
	return CatalogServicesReply[[]*catalog.GatewayService]{append([]*catalog.GatewayService{}, services.Rows...), meta}, err
}

type CatalogServiceNodesReply struct {
	ServiceNodes []*CatalogServiceNode
	QueryMeta
}

func catalogServiceNodes(ctx context.Context, a *Adapter, args *CatalogServiceRequest) (CatalogServiceNodesReply, error) {
	if args.ServiceAddress != "" {
		return catalogServicesAtAddress(ctx, a, args)
	}
	if err := args.validate(); err != nil {
		return CatalogServiceNodesReply{}, err
	}
	nodes, meta, err := queryService(ctx, a, args, catalog.ServiceNodesQuery, catalog.ServiceNodes{
		Service: args.ServiceName, Tags: args.tags(), NodeMeta: args.nodeMeta(), Filter: args.Filter, Near: args.near(a),
		Connect: args.Connect, MergeCentralConfig: args.MergeCentralConfig, Peer: args.PeerName, Imported: args.PeerName != "",
	})
	rows, canceled := convertInTurn(ctx, args.Token, nodes.Rows, toCatalogServiceNode)
	return CatalogServiceNodesReply{rows, meta}, cmp.Or(err, canceled)
}

// catalogServicesAtAddress serves a client's reverse DNS lookups.
func catalogServicesAtAddress(ctx context.Context, a *Adapter, args *CatalogServiceRequest) (CatalogServiceNodesReply, error) {
	found, meta, err := catalogQuery(ctx, a, &args.CatalogRequest, catalog.AddressQuery, catalog.AtAddress{Address: args.ServiceAddress})
	reply := CatalogServiceNodesReply{QueryMeta: meta}
	if found != nil {
		reply.ServiceNodes = ConvertRows(found.Instances, func(e *catalog.Entry) *CatalogServiceNode { return toCatalogServiceNode(e.ServiceNode()) })
	}
	return reply, err
}

type CatalogNodeListReply struct {
	NodeServices struct {
		Node     *CatalogNode
		Services []*CatalogService
	}
	QueryMeta
}

// catalogNodeServiceList returns services as they were registered. A client that finds [] where it sent nil, or the
// reverse, registers the service again on every anti-entropy sync.
func catalogNodeServiceList(ctx context.Context, a *Adapter, args *CatalogNodeRequest) (CatalogNodeListReply, error) {
	if args.Node == "" {
		return CatalogNodeListReply{}, rpc.Errorf(rpc.Invalid, "Must provide node")
	}
	found, meta, err := query(ctx, a, &args.QueryRequest, catalog.NodeServicesQuery,
		catalog.OnNode{Peer: args.PeerName, Node: args.Node, KeepNilTags: true, Filter: args.Filter, MergeCentralConfig: args.MergeCentralConfig})
	reply := CatalogNodeListReply{QueryMeta: meta}
	if found != nil {
		reply.NodeServices.Node, reply.NodeServices.Services = found.Node, ConvertRows(found.Services, ToCatalogService)
	}
	return reply, err
}

type catalogServicesByID struct {
	Node     *CatalogNode
	Services map[string]*CatalogService
}

type CatalogNodeReply struct {
	NodeServices *catalogServicesByID
	QueryMeta
}

func catalogNodeServices(ctx context.Context, a *Adapter, args *CatalogNodeRequest) (CatalogNodeReply, error) {
	list, err := catalogNodeServiceList(ctx, a, args)
	reply := CatalogNodeReply{QueryMeta: list.QueryMeta}
	if node := list.NodeServices.Node; node != nil {
		reply.NodeServices = &catalogServicesByID{node, map[string]*CatalogService{}}
		for _, service := range list.NodeServices.Services {
			reply.NodeServices.Services[service.ID] = service
		}
	}
	return reply, err
}

func catalogVirtualIP(ctx context.Context, a *Adapter, args *CatalogServiceRequest) (string, error) {
	ip, _, err := catalogQuery(ctx, a, &args.CatalogRequest, catalog.VirtualAddressQuery, catalog.VirtualAddress{Service: args.ServiceName})
	return ip, err
}

// The fields of these two types are those of the HTTP endpoint in Consul's API client. No recording has this RPC.
type ManualVirtualIPsRequest struct {
	Request
	Service    string
	ManualVIPs []string
}

type ManualVirtualIPsReply struct {
	Found          bool
	UnassignedFrom []struct{ ServiceName CatalogServiceName }
}

func catalogAssignVirtualIPs(ctx context.Context, a *Adapter, args *ManualVirtualIPsRequest) (ManualVirtualIPsReply, error) {
	moved, err := catalog.SetManualMethod.Call(ctx, a.Caller, args.header(), &catalog.SetManual{Service: args.Service, Addresses: args.ManualVIPs})
	return ManualVirtualIPsReply{moved.Found, ConvertRows(moved.From, func(name string) (s struct{ ServiceName CatalogServiceName }) {
		s.ServiceName.Name = name
		return s
	})}, err
}
