package proxystate

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/federationstate"
	"lictor/internal/foundation/retry"
)

const (
	// consulRoutesWait limits how long a gateway's configuration waits for its routes. Without any wait, a restart of the agent
	// would remove them from a running Envoy.
	consulRoutesWait = 5 * time.Second
	// gossipPollInterval applies because the agent's server list does not report that a failed server has left.
	gossipPollInterval = time.Second
)

// routesFromConsul is federationRoutes on Consul servers. A client agent cannot see their setting, so the gateway's mark decides.
func (b *builder) routesFromConsul() federationstate.Routes {
	if b.Service.Kind != catalog.MeshGatewayKind || !federationstate.Marked(&catalog.Entry{Service: b.Service}) {
		return federationstate.Routes{}
	}
	incomplete := b.incomplete
	states := query(b, federationstate.GatewaysQuery, struct{}{}, decodeStoredGateways)
	health := query(b, catalog.ServiceHealthQuery, catalog.ServiceHealth{Service: "consul"}, rows)
	routes, entries := states.optional(), health.optional()
	if read[bool](b, sourceKey{name: "wait for routes", token: b.token}, awaitConsulRoutes).value {
		b.incomplete = incomplete
	}
	if !routes.InEffect {
		return routes
	}
	routes.Servers, states.former.Servers = b.serversInGossip(entries), b.serversInGossip(health.former)
	return b.keepUnreadableRoutes(routes, states.former)
}

func decodeStoredGateways(states acl.Listing[*federationstate.State]) (federationstate.Routes, error) {
	routes := federationstate.Routes{InEffect: true, Gateways: map[string][]*catalog.Entry{}}
	for _, s := range states.Rows {
		routes.Gateways[s.Datacenter] = s.MeshGateways
	}
	return decodeFederationRoutes(routes)
}

// awaitConsulRoutes is a feed that publishes true after consulRoutesWait.
func awaitConsulRoutes(ctx context.Context, publish func(any)) error {
	publish(retry.Sleep(ctx, consulRoutesWait) == nil)
	<-ctx.Done()
	return ctx.Err()
}

// serversInGossip returns the Consul servers that have one of the entries, with the same node name and RPC address. Otherwise a token
// that may register the service "consul" could expose any address.
func (b *builder) serversInGossip(entries []*catalog.Entry) []federationstate.Server {
	if len(entries) == 0 {
		return nil
	}
	m, id := b.watch.manager, b.watch.id.ID
	members := read[[]federationstate.Server](b, sourceKey{name: "Consul servers", args: id}, func(ctx context.Context, publish func(any)) (err error) {
		m.Log.Warn("the mesh gateway exposes the Consul servers because of its service metadata; "+
			"remove that key unless they federate through mesh gateways", "proxy", id, "key", federationstate.ExposeMeta)
		for ; err == nil; err = retry.Sleep(ctx, gossipPollInterval) {
			publish(m.ConsulServers())
		}
		return err
	}).required()
	return slices.DeleteFunc(slices.Clone(members), func(s federationstate.Server) bool {
		return !slices.ContainsFunc(entries, func(e *catalog.Entry) bool {
			return strings.EqualFold(e.Node.Node, s.Node) && net.JoinHostPort(e.Node.Address, strconv.Itoa(e.Service.Port)) == s.Address
		})
	})
}
