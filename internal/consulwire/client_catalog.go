package consulwire

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

var catalogWrites = []namedTranslation{
	forMethod(catalog.RegisterMethod, register),
	forMethod(catalog.DeregisterMethod, deregister),
	forMethod(catalog.SetManualMethod, setManualVirtualIPs),
	forMethod(coordinate.UpdateMethod, func(ctx context.Context, c *call, u *coordinate.Update) (struct{}, error) {
		return struct{}{}, c.send(ctx, "Coordinate.Update", coordinateUpdateRequest{c.request, u.Node, u.Segment, u.Coord})
	}),
}

var catalogReads = slices.Concat(
	withPeers(catalog.NodesQuery, listNodes),
	withPeers(catalog.NodeQuery, readNode),
	withPeers(catalog.NodeServicesQuery, listNodeServices),
	withPeers(catalog.ServicesQuery, listServices),
	withPeers(catalog.NodeChecksQuery, listNodeChecks),
	withPeers(catalog.ServiceChecksQuery, listServiceChecks),
	withPeers(catalog.ChecksInStateQuery, listChecksInState),
	[]namedTranslation{
		forQuery(catalog.ServiceNodesQuery, listServiceNodes),
		forQuery(catalog.ServiceHealthQuery, listServiceHealth),
		forQuery(catalog.GatewayQuery, listGatewayServices),
		forQuery(catalog.AddressQuery, findAddress),
		forQuery(catalog.VirtualAddressQuery, readVirtualIP),
		forQuery(catalog.UsageQuery, readUsage),
		forQuery(coordinate.NodesQuery, listCoordinates),
		forQuery(coordinate.NodeQuery, readCoordinates),
	},
)

// withPeers translates a query under both of its names.
func withPeers[A comparable, R any](q rpc.Query[A, R], run func(context.Context, *call, *A) (R, queryMeta, error)) []namedTranslation {
	return []namedTranslation{forQuery(q, run), forQuery(catalog.PeerQuery(q), run)}
}

// checkInstance fails if Consul would drop a part of the instance.
func (c *call) checkInstance(i *catalog.Instance) error {
	switch {
	case i == nil:
		return nil
	case len(i.Ports) > 0:
		return c.needsLictor("a service with named ports")
	case i.Proxy.Expose.Port != 0:
		return c.needsLictor("Proxy.Expose.Port")
	}
	return cmp.Or(c.requireVersion(i.SocketPath != "", 10, "a service with a socket path"), c.requireVersion(i.Proxy.Mode == "transparent", 10, "a transparent proxy"),
		c.requireVersion(i.Locality != nil, 17, "a service with a locality"))
}

// checkCheck fails if Consul would drop a part of the check.
func (c *call) checkCheck(check *catalog.Check) error {
	switch {
	case check == nil:
		return nil
	case check.Definition.HasThresholds():
		return c.needsLictor("a check definition with thresholds")
	}
	return c.requireVersion(check.Definition.SessionName != "", 21, "a session check")
}

func register(ctx context.Context, c *call, r *catalog.Register) (bool, error) {
	err := cmp.Or(c.checkInstance(r.Service), c.checkCheck(r.Check))
	for _, check := range r.Checks {
		if check == nil {
			return false, rpc.Errorf(rpc.Invalid, "A check may not be null")
		}
		err = cmp.Or(err, c.checkCheck(check))
	}
	if err != nil {
		return false, err
	}
	return true, c.send(ctx, "Catalog.Register", catalogRegisterRequest{request: c.request, ID: r.ID, Node: r.Node, Address: r.Address,
		TaggedAddresses: r.TaggedAddresses, NodeMeta: r.NodeMeta, Locality: r.Locality, Service: toCatalogService(r.Service),
		Check: r.Check, Checks: r.Checks, SkipNodeUpdate: r.SkipNodeUpdate, PeerName: r.PeerName})
}

func deregister(ctx context.Context, c *call, d *catalog.Deregister) (bool, error) {
	if err := c.requirePeering(d.PeerName); err != nil {
		return false, err
	}
	err := c.send(ctx, "Catalog.Deregister", catalogDeregisterRequest{c.request, d.Node, d.ServiceID, d.CheckID, d.PeerName})
	if isAlreadyDeregistered(err) {
		err = nil
	}
	return true, err
}

func setManualVirtualIPs(ctx context.Context, c *call, s *catalog.SetManual) (catalog.SetManualResult, error) {
	reply, err := invoke[manualVirtualIPsReply](ctx, c, "Internal.AssignManualServiceVIPs", manualVirtualIPsRequest{c.request, s.Service, s.Addresses})
	result := catalog.SetManualResult{Found: reply.Found}
	for _, from := range reply.UnassignedFrom {
		result.From = append(result.From, from.ServiceName.Name)
	}
	return result, err
}

func (c *call) requirePeering(peer string) error {
	return c.requireVersion(peer != "", 13, "a request for a peer")
}

// A selection holds the arguments that Lictor's catalog queries share.
type selection struct {
	filter, near, peer string
	nodeMeta           catalog.Pairs
	mergeCentralConfig bool
}

// readCatalog makes a catalog or health read. args builds its arguments around the shared ones.
func readCatalog[R any](ctx context.Context, c *call, method string, s selection, args func(catalogRequest) any) (reply R, err error) {
	if err := cmp.Or(c.requirePeering(s.peer), c.requireVersion(s.mergeCentralConfig, 13, "merge-central-config")); err != nil {
		return reply, err
	}
	return invoke[R](ctx, c, method, args(catalogRequest{queryRequest: c.filtered(s.filter), NodeMetaFilters: s.nodeMeta.Map(), PeerName: s.peer,
		Source: catalogSource{Datacenter: c.Datacenter, Node: s.near}}))
}

func noMoreArgs(r catalogRequest) any { return r }

// listingOf converts the rows of a reply.
func listingOf[F, T any](rows []F, convert func(F) T, meta queryMeta) acl.Listing[T] {
	return acl.Listing[T]{Rows: convertRows(rows, convert), Filtered: meta.ResultsFilteredByACLs}
}

func unchanged[T any](row T) T { return row }

func listNodes(ctx context.Context, c *call, q *catalog.Nodes) (catalog.Listing[*catalog.Node], queryMeta, error) {
	reply, err := readCatalog[catalogNodesReply](ctx, c, "Catalog.ListNodes", selection{filter: q.Filter, near: q.Near, peer: q.Peer, nodeMeta: q.NodeMeta}, noMoreArgs)
	return listingOf(reply.Nodes, unchanged, reply.queryMeta), reply.queryMeta, err
}

func listNodeServices(ctx context.Context, c *call, q *catalog.OnNode) (*catalog.NodeServiceList, queryMeta, error) {
	reply, err := readCatalog[catalogNodeListReply](ctx, c, "Catalog.NodeServiceList", selection{filter: q.Filter, peer: q.Peer, mergeCentralConfig: q.MergeCentralConfig},
		func(r catalogRequest) any { return catalogNodeRequest{r, q.Node, q.MergeCentralConfig} })
	return reply.list(q), reply.queryMeta, err
}

func (reply *catalogNodeListReply) list(q *catalog.OnNode) *catalog.NodeServiceList {
	list := &catalog.NodeServiceList{Node: reply.NodeServices.Node, Filtered: reply.ResultsFilteredByACLs}
	if list.Node == nil {
		return list
	}
	if reply.NodeServices.Services != nil {
		list.Services = []*catalog.Instance{}
	}
	for _, service := range reply.NodeServices.Services {
		i := instanceOn(list.Node.Node, service)
		if !q.KeepNilTags {
			i.Tags = nonNil(i.Tags)
		}
		list.Services = append(list.Services, i)
	}
	return list
}

// readNode prefers Catalog.NodeServices, because a blocked Catalog.NodeServiceList misses that its node is deregistered or renamed.
func readNode(ctx context.Context, c *call, q *catalog.OnNode) (*catalog.NodeServices, queryMeta, error) {
	if q.MergeCentralConfig { // only the list supports this
		list, meta, err := listNodeServices(ctx, c, q)
		return list.ByID(), meta, err
	}
	reply, err := readCatalog[catalogNodeReply](ctx, c, "Catalog.NodeServices", selection{filter: q.Filter, peer: q.Peer},
		func(r catalogRequest) any { return catalogNodeRequest{catalogRequest: r, Node: q.Node} })
	asList := catalogNodeListReply{queryMeta: reply.queryMeta}
	if found := reply.NodeServices; found != nil {
		asList.NodeServices.Node, asList.NodeServices.Services = found.Node, slices.Collect(maps.Values(found.Services))
	}
	return asList.list(q).ByID(), reply.queryMeta, err
}

func listServices(ctx context.Context, c *call, q *catalog.Services) (catalog.ServiceTags, queryMeta, error) {
	if err := c.requireVersion(q.Filter != "", 14, "a filter on the service list"); err != nil {
		return catalog.ServiceTags{}, queryMeta{}, err
	}
	reply, err := readCatalog[catalogServicesReply[catalog.Lists]](ctx, c, "Catalog.ListServices", selection{filter: q.Filter, peer: q.Peer, nodeMeta: q.NodeMeta}, noMoreArgs)
	services := catalog.ServiceTags{Tags: catalog.Lists{}, Filtered: reply.ResultsFilteredByACLs}
	for name, tags := range reply.Services {
		slices.Sort(tags) // Consul's order is random, which would look like a change
		services.Tags[name] = nonNil(tags)
	}
	return services, reply.queryMeta, err
}

func serviceRequest(r catalogRequest, service string, tags catalog.List) catalogServiceRequest {
	return catalogServiceRequest{catalogRequest: r, ServiceName: service, ServiceTags: tags.Items(), TagFilter: tags != ""}
}

func listServiceNodes(ctx context.Context, c *call, q *catalog.ServiceNodes) (catalog.Listing[*catalog.ServiceNode], queryMeta, error) {
	if q.Imported && q.Peer == "" {
		return catalog.Listing[*catalog.ServiceNode]{}, volatileMeta, nil
	}
	reply, err := readCatalog[catalogServiceNodesReply](ctx, c, "Catalog.ServiceNodes", selection{q.Filter, q.Near, q.Peer, q.NodeMeta, q.MergeCentralConfig},
		func(r catalogRequest) any {
			args := serviceRequest(r, q.Service, q.Tags)
			args.Connect, args.MergeCentralConfig = q.Connect, q.MergeCentralConfig
			return args
		})
	return listingOf(reply.ServiceNodes, fromCatalogServiceNode, reply.queryMeta), reply.queryMeta, err
}

func listServiceHealth(ctx context.Context, c *call, q *catalog.ServiceHealth) (none catalog.Listing[*catalog.Entry], _ queryMeta, _ error) {
	if err := c.requireVersion(q.Ingress, 8, "an ingress query"); err != nil || q.Imported && q.Peer == "" {
		return none, volatileMeta, err
	}
	reply, err := readCatalog[healthNodesReply](ctx, c, "Health.ServiceNodes", selection{q.Filter, q.Near, q.Peer, q.NodeMeta, q.MergeCentralConfig},
		func(r catalogRequest) any {
			args := serviceRequest(r, q.Service, q.Tags)
			args.Connect, args.Ingress, args.MergeCentralConfig = q.Connect, q.Ingress, q.MergeCentralConfig
			return args
		})
	if q.FilterDenied && isDenial(err) {
		return none, volatileMeta, nil
	}
	found := listingOf(reply.Nodes, fromHealthEntry, reply.queryMeta)
	if q.Near == "" && !q.Ingress { // the order of a result that is built from events
		sortEntries(found.Rows, q.Connect)
	}
	if q.Passing { // only servers since 1.19 could do this
		found.Rows = slices.DeleteFunc(found.Rows, func(e *catalog.Entry) bool {
			return slices.ContainsFunc(e.Checks, func(c *catalog.Check) bool { return c.Status != catalog.Passing })
		})
	}
	return found, reply.queryMeta, err
}

// isDenial reports whether a valid token lacks a permission.
func isDenial(err error) bool {
	return rpc.CodeOf(err) == rpc.PermissionDenied && !isUnknownToken(err)
}

func isUnknownToken(err error) bool {
	return errors.Is(err, acl.ErrNotFound) || errors.Is(err, acl.ErrNoToken) || errors.Is(err, acl.ErrNotBootstrapped)
}

func listNodeChecks(ctx context.Context, c *call, q *catalog.NodeChecks) (catalog.Listing[*catalog.Check], queryMeta, error) {
	reply, err := readCatalog[healthChecksReply](ctx, c, "Health.NodeChecks", selection{filter: q.Filter, peer: q.Peer},
		func(r catalogRequest) any { return catalogNodeRequest{catalogRequest: r, Node: q.Node} })
	if q.KeepNilTags {
		return listingOf(reply.HealthChecks, unchanged, reply.queryMeta), reply.queryMeta, err
	}
	return listingOf(reply.HealthChecks, fromCatalogCheck, reply.queryMeta), reply.queryMeta, err
}

func listServiceChecks(ctx context.Context, c *call, q *catalog.ServiceChecks) (catalog.Listing[*catalog.Check], queryMeta, error) {
	reply, err := readCatalog[healthChecksReply](ctx, c, "Health.ServiceChecks", selection{filter: q.Filter, near: q.Near, peer: q.Peer, nodeMeta: q.NodeMeta},
		func(r catalogRequest) any { return serviceRequest(r, q.Service, "") })
	return listingOf(reply.HealthChecks, fromCatalogCheck, reply.queryMeta), reply.queryMeta, err
}

func listChecksInState(ctx context.Context, c *call, q *catalog.ChecksInState) (catalog.Listing[*catalog.Check], queryMeta, error) {
	reply, err := readCatalog[healthChecksReply](ctx, c, "Health.ChecksInState", selection{filter: q.Filter, near: q.Near, peer: q.Peer, nodeMeta: q.NodeMeta},
		func(r catalogRequest) any { return healthStateRequest{r, q.State} })
	return listingOf(reply.HealthChecks, fromCatalogCheck, reply.queryMeta), reply.queryMeta, err
}

// named returns the arguments of a read that takes only a service name.
func (c *call) named(service string) catalogServiceRequest {
	return serviceRequest(catalogRequest{queryRequest: c.queryRequest}, service, "")
}

func listGatewayServices(ctx context.Context, c *call, q *catalog.GatewayServices) (catalog.Listing[*catalog.GatewayService], queryMeta, error) {
	reply, err := invoke[catalogServicesReply[[]*catalog.GatewayService]](ctx, c, "Catalog.GatewayServices", c.named(q.Gateway))
	return listingOf(reply.Services, unchanged, reply.queryMeta), reply.queryMeta, err
}

func findAddress(ctx context.Context, c *call, q *catalog.AtAddress) (*catalog.AddressOwners, queryMeta, error) {
	nodes, meta, err := listNodes(ctx, c, &catalog.Nodes{Filter: "Address == " + strconv.Quote(q.Address)})
	if err != nil {
		return nil, meta, err
	}
	args := c.named("")
	args.ServiceAddress = q.Address
	reply, err := invoke[catalogServiceNodesReply](ctx, c, "Catalog.ServiceNodes", args)
	owners := &catalog.AddressOwners{Nodes: nodes.Rows}
	for _, row := range reply.ServiceNodes {
		if row.ServiceAddress == q.Address {
			owners.Instances = append(owners.Instances, &catalog.Entry{
				Node:    &catalog.Node{ID: row.ID, Node: row.Node, Address: row.Address, Datacenter: row.Datacenter},
				Service: &catalog.Instance{ID: row.ServiceID, Service: row.ServiceName, Address: row.ServiceAddress, Port: row.ServicePort, Node: row.Node},
			})
		}
	}
	return owners, meta.asVolatile(), err
}

func readVirtualIP(ctx context.Context, c *call, q *catalog.VirtualAddress) (string, queryMeta, error) {
	if c.predates(11) { // it assigns none
		return "", volatileMeta, nil
	}
	ip, err := invoke[string](ctx, c, "Catalog.VirtualIPForService", c.named(q.Service))
	return ip, volatileMeta, err
}

// readUsage takes another datacenter's usage from the global report, because Consul does not forward Operator.Usage.
func readUsage(ctx context.Context, c *call, _ *catalog.Count) (catalog.Usage, queryMeta, error) {
	args := usageRequest{queryRequest: c.queryRequest, Global: c.Datacenter != c.Server.Datacenter}
	args.Datacenter = c.Server.Datacenter
	reply, err := invoke[usageReply](ctx, c, "Operator.Usage", args)
	usage, listed := reply.Usage[c.Datacenter]
	if err == nil && !listed {
		err = rpc.ErrNoDatacenter
	}
	reply.volatile = args.Global // the index is that of the server's own datacenter
	return usage, reply.queryMeta, err
}

func listCoordinates(ctx context.Context, c *call, q *coordinate.Nodes) (acl.Listing[*coordinate.Entry], queryMeta, error) {
	reply, err := invoke[coordinatesReply](ctx, c, "Coordinate.ListNodes", c.queryRequest)
	return listingOf(reply.inSegment(q.Segment), unchanged, reply.queryMeta), reply.queryMeta, err
}

func readCoordinates(ctx context.Context, c *call, q *coordinate.OneNode) ([]*coordinate.Entry, queryMeta, error) {
	reply, err := invoke[coordinatesReply](ctx, c, "Coordinate.Node", catalogNodeRequest{catalogRequest: catalogRequest{queryRequest: c.queryRequest}, Node: q.Node})
	return nonNil(reply.inSegment(q.Segment)), reply.queryMeta, err
}

// inSegment returns the coordinates of one segment, or all for "".
func (r *coordinatesReply) inSegment(segment string) []*coordinate.Entry {
	return slices.DeleteFunc(r.Coordinates, func(e *coordinate.Entry) bool { return segment != "" && e.Segment != segment })
}
