package consulwire

import (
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

type catalogRegisterRequest struct {
	request
	ID              string
	Node            string
	Address         string
	TaggedAddresses map[string]string
	NodeMeta        map[string]string
	Locality        *catalog.Locality
	Service         *catalogService
	Check           *catalogCheck
	Checks          []*catalogCheck
	SkipNodeUpdate  bool
	PeerName        string
}

func catalogRegister(ctx context.Context, a *Adapter, args *catalogRegisterRequest) (struct{}, error) {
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

type catalogDeregisterRequest struct {
	request
	Node, ServiceID, CheckID, PeerName string
}

func catalogDeregister(ctx context.Context, a *Adapter, args *catalogDeregisterRequest) (struct{}, error) {
	_, err := catalog.DeregisterMethod.Call(ctx, a.Caller, args.header(), &catalog.Deregister{
		Datacenter: args.Datacenter, Node: args.Node, ServiceID: args.ServiceID, CheckID: args.CheckID, PeerName: args.PeerName,
	})
	return struct{}{}, err
}

func catalogListDatacenters(ctx context.Context, a *Adapter, args *request) ([]string, error) {
	return coordinate.NamesMethod.Call(ctx, a.Caller, rpc.Header{Token: args.Token}, &struct{}{})
}

type catalogNodesReply struct {
	Nodes []*catalogNode
	queryMeta
}

func catalogListNodes(ctx context.Context, a *Adapter, args *catalogRequest) (catalogNodesReply, error) {
	nodes, meta, err := query(ctx, a, &args.queryRequest, catalog.ForPeer(catalog.NodesQuery, args.PeerName), catalog.Nodes{Peer: args.PeerName, NodeMeta: args.nodeMeta(), Filter: args.Filter, Near: args.near(a)})
	return catalogNodesReply{nodes.Rows, meta}, err
}

type catalogServicesReply[T any] struct {
	Services T
	queryMeta
}

func catalogListServices(ctx context.Context, a *Adapter, args *catalogRequest) (catalogServicesReply[catalog.Lists], error) {
	services, meta, err := query(ctx, a, &args.queryRequest, catalog.ForPeer(catalog.ServicesQuery, args.PeerName), catalog.Services{Peer: args.PeerName, NodeMeta: args.nodeMeta(), Filter: args.Filter})
	return catalogServicesReply[catalog.Lists]{services.Tags, meta}, err
}

type catalogServiceName struct{ Name string }

func catalogServiceList(ctx context.Context, a *Adapter, args *catalogRequest) (catalogServicesReply[[]catalogServiceName], error) {
	all, err := catalogListServices(ctx, a, args)
	names := convertRows(slices.Sorted(maps.Keys(all.Services)), func(name string) catalogServiceName { return catalogServiceName{name} })
	return catalogServicesReply[[]catalogServiceName]{names, all.queryMeta}, err
}

func catalogGatewayServices(ctx context.Context, a *Adapter, args *catalogServiceRequest) (catalogServicesReply[[]*catalog.GatewayService], error) {
	services, meta, err := catalogQuery(ctx, a, &args.catalogRequest, catalog.GatewayQuery, catalog.GatewayServices{Gateway: args.ServiceName})
	// The client passes a nil list on as null.
	return catalogServicesReply[[]*catalog.GatewayService]{append([]*catalog.GatewayService{}, services.Rows...), meta}, err
}

type catalogServiceNodesReply struct {
	ServiceNodes []*catalogServiceNode
	queryMeta
}

func catalogServiceNodes(ctx context.Context, a *Adapter, args *catalogServiceRequest) (catalogServiceNodesReply, error) {
	if args.ServiceAddress != "" {
		return catalogServicesAtAddress(ctx, a, args)
	}
	if err := args.validate(); err != nil {
		return catalogServiceNodesReply{}, err
	}
	nodes, meta, err := queryService(ctx, a, args, catalog.ServiceNodesQuery, catalog.ServiceNodes{
		Service: args.ServiceName, Tags: args.tags(), NodeMeta: args.nodeMeta(), Filter: args.Filter, Near: args.near(a),
		Connect: args.Connect, MergeCentralConfig: args.MergeCentralConfig, Peer: args.PeerName, Imported: args.PeerName != "",
	})
	return catalogServiceNodesReply{convertRows(nodes.Rows, toCatalogServiceNode), meta}, err
}

// catalogServicesAtAddress serves a client's reverse DNS lookups.
func catalogServicesAtAddress(ctx context.Context, a *Adapter, args *catalogServiceRequest) (catalogServiceNodesReply, error) {
	found, meta, err := catalogQuery(ctx, a, &args.catalogRequest, catalog.AddressQuery, catalog.AtAddress{Address: args.ServiceAddress})
	reply := catalogServiceNodesReply{queryMeta: meta}
	if found != nil {
		reply.ServiceNodes = convertRows(found.Instances, func(e *catalog.Entry) *catalogServiceNode { return toCatalogServiceNode(e.ServiceNode()) })
	}
	return reply, err
}

type catalogNodeListReply struct {
	NodeServices struct {
		Node     *catalogNode
		Services []*catalogService
	}
	queryMeta
}

// catalogNodeServiceList returns services as they were registered. A client that finds [] where it sent nil, or the
// reverse, registers the service again on every anti-entropy sync.
func catalogNodeServiceList(ctx context.Context, a *Adapter, args *catalogNodeRequest) (catalogNodeListReply, error) {
	if args.Node == "" {
		return catalogNodeListReply{}, rpc.Errorf(rpc.Invalid, "Must provide node")
	}
	found, meta, err := query(ctx, a, &args.queryRequest, catalog.ForPeer(catalog.NodeServicesQuery, args.PeerName),
		catalog.OnNode{Peer: args.PeerName, Node: args.Node, KeepNilTags: true, Filter: args.Filter, MergeCentralConfig: args.MergeCentralConfig})
	reply := catalogNodeListReply{queryMeta: meta}
	if found != nil {
		reply.NodeServices.Node, reply.NodeServices.Services = found.Node, convertRows(found.Services, toCatalogService)
	}
	return reply, err
}

type catalogServicesByID struct {
	Node     *catalogNode
	Services map[string]*catalogService
}

type catalogNodeReply struct {
	NodeServices *catalogServicesByID
	queryMeta
}

func catalogNodeServices(ctx context.Context, a *Adapter, args *catalogNodeRequest) (catalogNodeReply, error) {
	list, err := catalogNodeServiceList(ctx, a, args)
	reply := catalogNodeReply{queryMeta: list.queryMeta}
	if node := list.NodeServices.Node; node != nil {
		reply.NodeServices = &catalogServicesByID{node, map[string]*catalogService{}}
		for _, service := range list.NodeServices.Services {
			reply.NodeServices.Services[service.ID] = service
		}
	}
	return reply, err
}

func catalogVirtualIP(ctx context.Context, a *Adapter, args *catalogServiceRequest) (string, error) {
	ip, _, err := catalogQuery(ctx, a, &args.catalogRequest, catalog.VirtualAddressQuery, catalog.VirtualAddress{Service: args.ServiceName})
	return ip, err
}

// The fields of these two types are those of the HTTP endpoint in Consul's API client. No recording has this RPC.
type manualVirtualIPsRequest struct {
	request
	Service    string
	ManualVIPs []string
}

type manualVirtualIPsReply struct {
	Found          bool
	UnassignedFrom []struct{ ServiceName catalogServiceName }
}

func catalogAssignVirtualIPs(ctx context.Context, a *Adapter, args *manualVirtualIPsRequest) (manualVirtualIPsReply, error) {
	moved, err := catalog.SetManualMethod.Call(ctx, a.Caller, args.header(), &catalog.SetManual{Service: args.Service, Addresses: args.ManualVIPs})
	return manualVirtualIPsReply{moved.Found, convertRows(moved.From, func(name string) (s struct{ ServiceName catalogServiceName }) {
		s.ServiceName.Name = name
		return s
	})}, err
}
