// Package peermesh derives what proxies and peers need for mesh traffic between peers, from the peerings, the catalog and config
// entries. It stores nothing. DESIGN.md has the trust rules.
package peermesh

import (
	"time"

	"lictor/catalog"
	"lictor/internal/mesh/discoverychain"
)

//msgp:ignore Service
//go:generate go tool msgp -o peermesh_gen.go -tests=false -io=false

// Proxies use the queries only once ca.Roots.PeerMesh is set.
var (
	// PeersQuery returns the peers, oldest first. It requires service:write on any service.
	PeersQuery = newQuery[struct{}, []Peer]("PeerMesh.Peers")
	// ImportsQuery returns the imported mesh services that the token may read.
	ImportsQuery = newQuery[struct{}, []Name]("PeerMesh.Imports")
	// ImportQuery returns a service, or nil if it is not imported or the token may not read it.
	ImportQuery = newQuery[Name, *Import]("PeerMesh.Import")
	// GatewaysQuery returns the mesh gateways of the named peer. It requires service:write on any service.
	GatewaysQuery = newQuery[string, []*catalog.Entry]("PeerMesh.Gateways")
	// ExportsQuery returns the exported services that the token may read. It requires service:write on any service.
	ExportsQuery = newQuery[struct{}, []Export]("PeerMesh.Exports")
	// CallersQuery returns the Callers of the named service. It requires service:write on it.
	CallersQuery = newQuery[string, Callers]("PeerMesh.Callers")
	// RoutesQuery returns the Routes of mesh gateways. It requires peering:read.
	RoutesQuery = newQuery[struct{}, Routes]("PeerMesh.Routes")
)

// A Name identifies an imported service.
type Name struct{ Peer, Service string }

// A Service serves the queries that depend on the server's configuration.
type Service struct{ Datacenter string }

// AgentsInterval is how often peering.Agents are read again.
const AgentsInterval = 2 * time.Second

// IsLocal reports whether a target is in this datacenter's mesh. A gateway passes a peer's traffic to no other.
func IsLocal(t *discoverychain.Target, datacenter string) bool {
	return t.Peer == "" && t.Datacenter == datacenter && !t.External
}
