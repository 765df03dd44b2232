// Package proxystate maintains the configuration state of each connected proxy as an immutable Snapshot, built from views.
// It has no Envoy types.
package proxystate

import (
	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/mesh/serviceconfig"
)

// A Snapshot is everything needed to configure one proxy. It and all it refers to are shared and must not be modified.
type Snapshot struct {
	Config

	// Endpoints holds the instances that the EndpointKeys in Config refer to, including unhealthy ones. A key is absent until
	// its query first succeeds. Only endpoint assignments may depend on this field: a change to it alone does not regenerate
	// clusters, listeners or routes. Whatever those need to know about instances belongs in Config.
	Endpoints map[EndpointKey][]*catalog.Entry
}

// Config is the part of a Snapshot that determines clusters, listeners and routes.
type Config struct {
	Datacenter string
	Secondary  bool                      // primary_datacenter names another datacenter
	Service    *catalog.Instance         // the proxy's registration, with central configuration merged in
	Central    *serviceconfig.Resolved   // never nil
	Mesh       *configentry.MeshSettings // never nil
	Roots      *ca.Roots
	Leaf       *ca.Leaf // of the service behind a sidecar, or of an ingress, API or mesh gateway

	NodeAddress string // of the proxy's node; selects the IP family and may call exposed checks
	NoIPv6      bool   // the proxy shares a kernel without IPv6 with this agent

	InlineIntentions bool // connect.envoy_inline_intentions

	DefaultAllow bool                             // applies when no intention matches
	Intentions   []*configentry.Intention         // to the service behind a sidecar, highest precedence first
	JWTProviders map[string]*configentry.Provider // by name

	HasPeers    bool        // the cluster has ever turned mesh traffic on for a peering
	PeerCallers PeerCallers // of the service behind a sidecar
	Problems    []string    // why parts of the configuration are missing

	Upstreams     []*Upstream
	Destinations  []Destination        // transparent mode only
	ExposedChecks []catalog.ExposePath // for Expose.Checks

	Ingress        IngressGateway
	API            APIGateway
	MeshGateway    MeshGateway
	LinkedServices []LinkedService // of a terminating gateway
	DeniedServices []string        // linked, but the stream's token may not have their private keys
}

// An EndpointKey identifies a set of instances. The zero value is never in Snapshot.Endpoints.
type EndpointKey struct {
	Datacenter    string
	Peer          string // the service or the mesh gateways are those of a peer
	Service       string
	Filter        string
	Connect       bool   // the service's sidecars, native instances and terminating gateways instead of its own instances
	MeshGateways  bool   // the datacenter's mesh gateways instead of a service
	PreparedQuery string // the result of a prepared query instead of a service
	ForPeers      bool   // only the instances that can get a peer's traffic
}

// An Upstream is a service or prepared query that the proxy can dial. Upstreams whose discovery chain is not available yet
// are left out of the snapshot.
type Upstream struct {
	catalog.Upstream      // with central configuration merged in
	Implicit         bool // allowed by intentions in transparent mode; it has no listener of its own

	UnregisteredAuthorizer bool // implicit only because an optional ext-authz extension calls it
	WithoutTLS             bool // a mesh gateway passes the caller's TLS through

	Chain   *discoverychain.Chain // nil for a prepared query
	Targets map[string]Target     // by the IDs of Chain.Targets
	Query   EndpointKey           // prepared queries only

	VirtualIPs []string // transparent mode: the sorted addresses that select this upstream
}

// A Target locates the endpoints of a discovery chain target.
// The zero value has none.
type Target struct {
	Peer      *PeerTarget // nil unless it is an imported service
	Instances EndpointKey // Subset.Filter is applied, Subset.OnlyPassing is not
	// Gateways is non-zero if traffic goes through mesh gateways. Use their WAN addresses if they are in another datacenter.
	Gateways EndpointKey
	// PeerGateways is non-zero for an imported HTTP service, which may have a router. It has the gateways of Instances with their own
	// health. In Instances, they are also critical while the default route is.
	PeerGateways EndpointKey
	// Optional means that a starting proxy need not wait for these endpoints; see markOptionalTargets.
	Optional bool
	// Passthrough lists the sorted addresses of the instances with DialedDirectly, in transparent mode. An address appears
	// once per snapshot.
	Passthrough []string
}

// A Destination is an external service, defined in service-defaults and reached through terminating gateways.
type Destination struct {
	Name     string
	Defaults *configentry.ServiceSettings // Destination is not nil
	Gateways EndpointKey
}
