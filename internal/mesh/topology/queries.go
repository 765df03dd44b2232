package topology

import (
	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
)

//go:generate go tool msgp -o queries_gen.go -tests=false -io=false

// These queries require service:read on the requested service or gateway, and omit what the token may not read.
var (
	DumpQuery      = rpc.Query[Request, Dump]{Name: "Topology.Dump", Feature: "the service topology"}
	SummaryQuery   = rpc.Query[Request, Summary]{Name: "Topology.Summary", Feature: "the service topology"}
	UpstreamsQuery = rpc.Query[UpstreamsRequest, acl.Listing[string]]{Name: "Topology.IntentionUpstreams",
		Feature: "the service topology"}
	GatewayIntentionsQuery = rpc.Query[summary.GatewayRequest, configentry.Document]{Name: "Topology.GatewayIntentions",
		Feature: "the service topology"}
)

// MeshServicesQuery lists the sorted names of the services that have a sidecar proxy, a mesh-native instance or a terminating
// gateway. It omits those that the token may not read.
var MeshServicesQuery = rpc.Query[struct{}, acl.Listing[string]]{Name: "Topology.MeshServices", Feature: "the list of mesh services"}

// PeeredServicesQuery lists the services imported from or exported to cluster peers. It requires only a valid token.
var PeeredServicesQuery = rpc.Query[struct{}, []string]{Name: "Topology.PeeredServices", Feature: "the service topology"}

// A Request names the service whose upstreams and downstreams to find.
type Request struct {
	Service string
	Kind    string // "" or catalog.IngressGateway

	InstanceHealth bool `msg:"InstanceHealth,omitempty"` // set summary.Summary.InstanceHealth
}

// Validate returns an error for a missing name or an unsupported kind.
func (r *Request) Validate() error {
	switch {
	case r.Service == "":
		return rpc.Errorf(rpc.Invalid, "Missing service name")
	case r.Kind != "" && r.Kind != catalog.IngressGateway:
		return rpc.Errorf(rpc.Invalid, "Unsupported service kind %q", r.Kind)
	}
	return nil
}

// An UpstreamsRequest selects the services that intentions allow Service to connect to.
type UpstreamsRequest struct {
	Service      string
	Destinations bool // list the external destinations of service-defaults entries instead of catalog services
	// Routed adds the names that have only a resolver, router or splitter.
	Routed bool
}

// Sources of an edge. The values are part of the HTTP API.
const (
	FromRegistration      = "proxy-registration"
	FromRoutingConfig     = "routing-config"
	FromSpecificIntention = "specific-intention"
	FromWildcardIntention = "wildcard-intention"
	FromDefaultAllow      = "default-allow"
)

// A Decision is the effect of intentions on connections from one service to another.
type Decision struct {
	DefaultAllow   bool
	Allowed        bool // false if L7 permissions decide per request
	HasPermissions bool
	HasExact       bool // the deciding intention has no wildcard
	ExternalSource string
}

// A Dump is the topology of a service, with all instances of its upstreams and downstreams.
type Dump struct {
	Protocol         string
	TransparentProxy bool   // the service has sidecar proxies, all in transparent mode
	Upstreams        []Edge `msg:"Upstreams,allownil"`
	Downstreams      []Edge `msg:"Downstreams,allownil"`
	Filtered         bool
}

// FilteredByACLs reports whether ACLs removed any services or instances.
func (d Dump) FilteredByACLs() bool { return d.Filtered }

// An Edge is an upstream or a downstream.
type Edge struct {
	Service   string
	Source    string
	Intention Decision
	Entries   []*catalog.Entry `msg:"Entries,allownil"` // instances, then sidecar proxies
}

// A Summary is a Dump with the instances aggregated per service.
type Summary struct {
	Protocol         string
	TransparentProxy bool
	Upstreams        []EdgeSummary `msg:"Upstreams,allownil"`
	Downstreams      []EdgeSummary `msg:"Downstreams,allownil"`
	Filtered         bool          `json:"FilteredByACLs"`
}

// FilteredByACLs reports whether ACLs removed any services or instances.
func (s Summary) FilteredByACLs() bool { return s.Filtered }

// An EdgeSummary is an Edge with its instances aggregated.
type EdgeSummary struct {
	summary.Summary
	Source    string
	Intention Decision
}
