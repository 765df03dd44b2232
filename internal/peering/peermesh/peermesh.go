// Package peermesh derives what proxies and peers need for mesh traffic between peers, from the peerings, the catalog and config
// entries. It stores nothing. DESIGN.md has the trust rules.
package peermesh

import (
	"encoding/json"
	"time"

	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/peering"
	"lictor/internal/rpc"
)

//msgp:ignore Agents Service
//go:generate go tool msgp -o peermesh_gen.go -tests=false -io=false

// The queries return JSON. Proxies use them only once ca.Roots.PeerMesh is set, which keeps older servers out of the cluster.
var (
	// PeersQuery returns a []Peer, oldest first. It requires service:write on any service.
	PeersQuery = rpc.Query[struct{}, configentry.Document]{Name: "PeerMesh.Peers"}
	// ImportsQuery returns a []Name with the imported mesh services that the token may read.
	ImportsQuery = rpc.Query[struct{}, configentry.Document]{Name: "PeerMesh.Imports"}
	// ImportQuery returns an *Import, or null if the service is not imported or the token may not read it.
	ImportQuery = rpc.Query[Name, configentry.Document]{Name: "PeerMesh.Import"}
	// GatewaysQuery returns the mesh gateways of the named peer as a []*catalog.Entry. It requires service:write on any service.
	GatewaysQuery = rpc.Query[string, configentry.Document]{Name: "PeerMesh.Gateways"}
	// ExportsQuery returns an []Export with the services that the token may read. It requires service:write on any service.
	ExportsQuery = rpc.Query[struct{}, configentry.Document]{Name: "PeerMesh.Exports"}
	// CallersQuery returns the Callers of the named service. It requires service:write on it.
	CallersQuery = rpc.Query[string, configentry.Document]{Name: "PeerMesh.Callers"}
	// RoutesQuery returns the Routes of mesh gateways. It requires peering:read.
	RoutesQuery = rpc.Query[struct{}, configentry.Document]{Name: "PeerMesh.Routes"}
)

// A Name identifies an imported service.
type Name struct{ Peer, Service string }

// A Service serves the queries that depend on the server's configuration.
type Service struct{ Datacenter string }

func document(value any, index uint64) (configentry.Document, uint64, error) {
	text, err := json.Marshal(value)
	return configentry.Document{Text: string(text)}, index, err
}

// AgentsInterval is how often Agents are read again.
const AgentsInterval = 2 * time.Second

// Agents says which agents can serve proxies that peers call.
type Agents = peering.Agents

// IsLocal reports whether a target is in this datacenter's mesh. A gateway passes a peer's traffic to no other.
func IsLocal(t *discoverychain.Target, datacenter string) bool {
	return t.Peer == "" && t.Datacenter == datacenter && !t.External
}
