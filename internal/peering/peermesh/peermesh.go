// Package peermesh derives what proxies and peers need for mesh traffic between peers, from the peerings, the catalog and config
// entries. It stores nothing. DESIGN.md has the trust rules.
package peermesh

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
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

// Agents says for each agent, by its lower-case name, whether its release can serve proxies that peers call. The sidecar of an older
// one would ignore a peer's deny.
type Agents map[string]bool

// Accept reports whether an instance in the result of a connect query can get a peer's traffic. On a node without an agent, the servers
// configure the proxy.
func (a Agents) Accept(e *catalog.Entry, http bool) bool {
	s := e.Service
	isEnvoy := s.Kind == catalog.ConnectProxy && s.Meta[catalog.BuiltinProxyMeta] == "" && s.Proxy.Config["envoy_public_listener_json"] == nil
	if !isEnvoy && (s.Kind != catalog.TerminatingGateway || !http) {
		return false
	}
	if current, known := a[strings.ToLower(e.Node.Node)]; known {
		return current
	}
	return !slices.ContainsFunc(e.Checks, func(c *catalog.Check) bool { return c.CheckID == catalog.SerfHealth })
}

// IsLocal reports whether a target is in this datacenter's mesh. A gateway passes a peer's traffic to no other.
func IsLocal(t *discoverychain.Target, datacenter string) bool {
	return t.Peer == "" && t.Datacenter == datacenter && !t.External
}
