package proxystate

import (
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/federationstate"
)

// GatewayFederation is the state of a mesh gateway for WAN federation through mesh gateways. It is empty unless that is in effect.
type GatewayFederation struct {
	// Unreported lists the other datacenters without a federation state. Only a query to each of them can find its gateways.
	Unreported []string

	// The remaining fields are set only for a gateway with federationstate.ExposeMeta.
	Domain  string // of the servers' names
	Servers []ExposedServer
	Remotes []RemoteServers // sorted by datacenter
}

// An ExposedServer is a server of this datacenter.
type ExposedServer struct {
	Node     string
	Endpoint *catalog.Entry // its RPC address
}

// RemoteServers are the servers of another datacenter.
type RemoteServers struct {
	Datacenter string
	Gateways   []*catalog.Entry // only those that expose the servers
}

// federationRoutes reads local data only. Its result is empty unless federation through mesh gateways is in effect.
func (b *builder) federationRoutes() federationstate.Routes {
	if b.Roots != nil && b.Roots.FromConsul {
		return b.routesFromConsul()
	}
	if b.Roots == nil || !b.Roots.GatewayFederation {
		return federationstate.Routes{}
	}
	r := query(b, federationstate.RoutesQuery, struct{}{}, decodeFederationRoutes)
	routes := r.optional()
	if routes.InEffect && r.former.InEffect {
		return b.keepUnreadableRoutes(routes, r.former)
	}
	return routes
}

// keepUnreadableRoutes is keepUnreadable for servers and gateways.
func (b *builder) keepUnreadableRoutes(routes, former federationstate.Routes) federationstate.Routes {
	readable := func(s federationstate.Server) bool {
		return b.canReadService("consul") && b.stream.Allow(acl.Node, s.Node, acl.Read)
	}
	byNode := func(a, b federationstate.Server) int { return strings.Compare(a.Node, b.Node) }
	routes.Servers = keepUnreadable(result[[]federationstate.Server]{value: routes.Servers, former: former.Servers}, readable, byNode).value
	routes.Gateways = maps.Clone(routes.Gateways)
	for datacenter, gateways := range former.Gateways {
		r := keepUnreadable(result[[]*catalog.Entry]{value: routes.Gateways[datacenter], former: gateways}, b.canReadInstance, compareInstances)
		if len(r.value) > 0 {
			routes.Gateways[datacenter] = r.value
		}
	}
	return routes
}

// decodeFederationRoutes spells datacenters in lower case, as their agents do.
func decodeFederationRoutes(r federationstate.Routes) (federationstate.Routes, error) {
	if !r.InEffect {
		return federationstate.Routes{}, nil
	}
	gateways := make(map[string][]*catalog.Entry, len(r.Gateways))
	for datacenter, entries := range r.Gateways {
		gateways[strings.ToLower(datacenter)] = entries
	}
	r.Gateways = gateways
	return r, nil
}

// storedGateways returns the mesh gateways in the federation state of another datacenter, and whether it has one.
func (b *builder) storedGateways(datacenter string) (gateways []*catalog.Entry, stored bool) {
	if datacenter != b.Datacenter {
		gateways, stored = b.federationRoutes().Gateways[datacenter]
	}
	return gateways, stored
}

// remoteDatacenters adds the datacenters with a federation state to those in the WAN pool, which is empty after a full restart.
func (b *builder) remoteDatacenters() []string {
	names := slices.AppendSeq(slices.Clone(b.datacenters()), maps.Keys(b.federationRoutes().Gateways))
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == b.Datacenter })
}

func (b *builder) buildGatewayFederation() {
	routes, state := b.federationRoutes(), &b.MeshGateway.Federation
	if !routes.InEffect {
		return
	}
	exposes := federationstate.Marked(&catalog.Entry{Service: b.Service})
	for _, remote := range b.MeshGateway.Remotes {
		gateways, stored := routes.Gateways[remote.Datacenter]
		if !stored {
			state.Unreported = append(state.Unreported, remote.Datacenter)
		} else if exposes {
			marked := slices.DeleteFunc(slices.Clone(gateways), func(e *catalog.Entry) bool { return !federationstate.Marked(e) })
			state.Remotes = append(state.Remotes, RemoteServers{remote.Datacenter, marked})
		}
	}
	if !exposes {
		return
	}
	if len(routes.Servers) == 0 {
		b.problemf(`the gateway exposes no server: its token needs service:read on "consul" and node:read on the servers`)
	}
	state.Domain = strings.Trim(b.watch.manager.DNSDomains[0], ".")
	for _, server := range routes.Servers {
		state.Servers = append(state.Servers, ExposedServer{server.Node, entryAt(server.Address)})
	}
}

// entryAt returns an instance at HOST:PORT. If that is invalid, the instance has no address, and does not become an endpoint.
func entryAt(address string) *catalog.Entry {
	host, port, _ := net.SplitHostPort(address)
	n, _ := strconv.Atoi(port)
	return &catalog.Entry{Node: &catalog.Node{Address: host}, Service: &catalog.Instance{Port: n}}
}
