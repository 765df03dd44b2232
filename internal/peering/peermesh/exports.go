package peermesh

import (
	"maps"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/peering"
	"lictor/internal/state"
)

// An Export is a mesh service, and the peers with mesh traffic to which it is exported.
type Export struct {
	Service string
	Peers   []string
}

// Callers says which peers can reach a service, because it is a target of a discovery chain that is exported to them.
type Callers struct {
	Peers []string // sorted
	// Passthrough means that they connect with their own certificates, because the protocol is TCP. Otherwise the mesh gateway calls.
	Passthrough bool
	// BySNI means that a sidecar must read server names, because a TCP export names a peering with mesh traffic on.
	BySNI bool
	// MissingPeer means that a TCP export names a peering that does not exist or is terminated.
	MissingPeer bool
}

// isMeshService reports whether a service has sidecars or config entries, each of which give it a virtual IP. Unlike its sidecars,
// that lasts through a deployment.
func isMeshService(tx *state.Tx, name string) bool {
	v, _ := catalog.FindVirtualIP(tx, name)
	return v != nil
}

func isTrusted(meshes []*catalog.PeerMesh, peer string) bool {
	return slices.ContainsFunc(meshes, func(m *catalog.PeerMesh) bool { return m.Peer == peer && m.Trust != nil })
}

// Exports serves ExportsQuery.
func Exports(tx *state.Tx, az acl.Authorizer, _ *struct{}) (configentry.Document, uint64, error) {
	if err := requireProxy(az); err != nil {
		return configentry.Document{}, 0, err
	}
	meshes, index := catalog.PeerMeshes(tx)
	all, at := configentry.PeerExports(tx)
	var exports []Export
	each := catalog.Narrow(tx, len(all), catalog.WatchVirtualIPs)
	for _, e := range all {
		peers := slices.DeleteFunc(e.Consumers.Peers, func(peer string) bool { return !isTrusted(meshes, peer) })
		allowed := az.Allow(acl.Service, e.Service, acl.Read) && !strings.EqualFold(e.Service, "consul")
		if len(peers) > 0 && allowed && peering.ValidMeshName(e.Service) && isMeshService(each, e.Service) {
			exports = append(exports, Export{e.Service, peers})
		}
	}
	_, assigned := catalog.FindVirtualIP(tx.Unwatched(), "")
	return ExportsQuery.reply(exports, max(index, at, assigned))
}

// Callers serves CallersQuery.
func (s Service) Callers(tx *state.Tx, az acl.Authorizer, service *string) (configentry.Document, uint64, error) {
	if err := acl.Require(az, acl.Service, *service, acl.Write); err != nil {
		return configentry.Document{}, 0, err
	}
	meshes, index := catalog.PeerMeshes(tx)
	var c Callers
	for _, peer := range s.consumers(tx, *service) {
		c.Passthrough = !configentry.IsL7(configentry.NewLookup(tx).Protocol(*service))
		if isTrusted(meshes, peer) {
			c.Peers = append(c.Peers, peer)
		}
		switch {
		case !c.Passthrough:
		case catalog.FindPeerMesh(tx.Unwatched(), peer) != nil: // PeerMeshes watches that, and the peering's row changes every minute
			c.BySNI = true
		case isMissing(tx, peer):
			c.MissingPeer = true
		}
	}
	kinds := configentry.KindsIndex(tx, append(discoverychain.Kinds(), configentry.ExportedServices)...)
	return CallersQuery.reply(c, max(index, kinds, tx.Unwatched().Changed(peering.Peerings.Name())))
}

func isMissing(tx *state.Tx, peer string) bool {
	p := peering.Peerings.Get(tx, peer)
	return p == nil || p.State == peering.Terminated
}

// consumers lists the peers to which a discovery chain with a service among its targets is exported.
func (s Service) consumers(tx *state.Tx, service string) (peers []string) {
	dependents, _ := configentry.Dependents(tx, service)
	exports := configentry.NewLookup(tx)
	each := catalog.Narrow(tx, len(dependents), func(tx *state.Tx) { configentry.WatchKinds(tx, discoverychain.Kinds()...) })
	isService := func(t *discoverychain.Target) bool {
		return IsLocal(t, s.Datacenter) && strings.EqualFold(t.Service, service)
	}
	for _, name := range dependents {
		consumers := exports.ConsumersOf(name)
		if len(consumers) == 0 {
			continue
		}
		// A chain that does not compile is not served.
		if chain, err := compile(each, name, s.Datacenter); err == nil && slices.ContainsFunc(slices.Collect(maps.Values(chain.Targets)), isService) {
			peers = append(peers, consumers...)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(peers)))
}

// compile returns a chain for its targets, whose names are not needed.
func compile(tx *state.Tx, service, datacenter string) (*discoverychain.Chain, error) {
	return discoverychain.Compile(configentry.NewLookup(tx), discoverychain.Request{Service: service, Datacenter: datacenter}, ca.TrustDomainOf(tx.Unwatched()))
}
