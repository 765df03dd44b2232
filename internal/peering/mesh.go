package peering

import (
	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

//go:generate go tool msgp -o mesh_gen.go -tests=false -io=false

// MeshFeature is the server feature that covers mesh traffic between peers: MeshTables, SetRoute, and fields of the other commands.
const MeshFeature = "peer-mesh"

// MeshHint is what every message about a peering without mesh traffic advises.
const MeshHint = "both clusters must turn mesh traffic on, with -mesh on lictor peering generate-token and establish"

// IgnoredGatewaysHint explains why a peering does not connect through mesh gateways; see IgnoresGateways.
const IgnoredGatewaysHint = "PeerThroughMeshGateways is ignored for a peering without mesh traffic; " + MeshHint

// IgnoresGateways reports whether PeerThroughMeshGateways is set, but has no effect on a peering with this value of Mesh.
func IgnoresGateways(tx *state.Tx, mesh bool) bool {
	return !mesh && configentry.NewLookup(tx).PeersThroughGateways()
}

// MeshTables lists the tables of MeshFeature.
func MeshTables() []state.AnyTable { return append(catalog.PeerMeshTables(), Routes) }

// Changed watches and returns the index at which the peerings, the routes or the cluster's identity last changed.
func Changed(tx *state.Tx) uint64 {
	return tx.Changed(Peerings.Name(), Routes.Name(), identities.Name())
}

// A MeshImport is a change of a peer's mesh.
type MeshImport struct {
	HasPeer  bool               // Trust and Gateways replace the stored ones
	Trust    *catalog.PeerTrust // nil removes everything
	Gateways []catalog.PeerGateway
	Put      []catalog.PeerService
	Delete   []string
}

func (c *MeshImport) apply(tx *state.Tx, peer string) {
	if c.HasPeer {
		catalog.PutPeerMesh(tx, catalog.PeerMesh{Peer: peer, Trust: c.Trust, Gateways: c.Gateways})
	}
	for _, name := range c.Delete {
		catalog.DeletePeerService(tx, peer, name)
	}
	if catalog.FindPeerMesh(tx, peer).Trust == nil {
		return
	}
	for _, s := range c.Put {
		s.Peer = peer
		catalog.PutPeerService(tx, s)
	}
}

// A Route lets this cluster's mesh gateways reach an acceptor while no peering with it is stored: before its token is redeemed, and
// while it is told of a deletion. It lasts for one request of the leader.
type Route struct {
	ID, Peer, ServerName string
	Addresses            []string
}

// Routes holds the routes by ID.
var Routes = state.NewTable("peering-routes", func(r *Route) string { return r.ID })

// SetRoute stores a route, or removes it if it has no addresses.
type SetRoute struct{ Route Route }

// Apply implements state.Command.
func (c *SetRoute) Apply(tx *state.Tx) (any, error) {
	if len(c.Route.Addresses) > 0 {
		Routes.Insert(tx, &c.Route)
	} else if old := Routes.Get(tx, c.Route.ID); old != nil {
		Routes.Delete(tx, old)
	}
	return nil, nil
}
