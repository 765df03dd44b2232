package peermesh

import (
	"cmp"
	"slices"
	"strconv"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/state"
)

// Routes say where a mesh gateway sends the connections of peerings themselves, with PeerThroughMeshGateways.
type Routes struct {
	// ServerName selects this cluster's Servers. The route outlasts a deleted peering, whose dialer must still learn of that.
	ServerName string
	Servers    []*catalog.Entry // with their gRPC TLS ports
	Acceptors  []peering.Route  // the oldest peering first
}

// ServerRoutes serves RoutesQuery.
func ServerRoutes(tx *state.Tx, az acl.Authorizer, _ *struct{}) (configentry.Document, uint64, error) {
	if err := acl.Require(az, acl.Peering, "", acl.Read); err != nil {
		return configentry.Document{}, 0, err
	}
	var routes Routes
	servers, index := catalog.ServiceEntries(tx, "consul")
	if identity := peering.FindIdentity(tx); identity != nil {
		routes.ServerName = identity.ServerName
	}
	for _, e := range servers {
		if port, _ := strconv.Atoi(e.Service.Meta["grpc_tls_port"]); port > 0 {
			routes.Servers = append(routes.Servers, &catalog.Entry{Node: &catalog.Node{Address: e.Node.Address}, Service: &catalog.Instance{Port: port},
				Checks: []*catalog.Check{{Status: cmp.Or(peering.OverallStatus(e), catalog.Passing)}}})
		}
	}
	all := slices.Collect(peering.Peerings.All(tx))
	slices.SortStableFunc(all, func(a, b *peering.Peering) int { return cmp.Compare(a.CreateIndex, b.CreateIndex) })
	for _, p := range all {
		if p.Mesh && p.Dials() {
			routes.Acceptors = append(routes.Acceptors, peering.Route{Peer: p.Name, ServerName: p.PeerServerName, Addresses: p.GatewayTargets()})
		}
	}
	for r := range peering.Routes.All(tx) {
		route := peering.Route{Peer: r.Peer, ServerName: r.ServerName, Addresses: r.Addresses}
		samePeering := func(old peering.Route) bool { return old.Peer == r.Peer && old.ServerName == r.ServerName }
		if i := slices.IndexFunc(routes.Acceptors, samePeering); i >= 0 { // a new token can have new addresses
			routes.Acceptors[i] = route
		} else {
			routes.Acceptors = append(routes.Acceptors, route)
		}
	}
	return RoutesQuery.reply(routes, max(index, peering.Changed(tx.Unwatched())))
}
