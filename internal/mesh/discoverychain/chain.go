package discoverychain

import (
	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

// The types of nodes in a chain.
const (
	routerNode   = "router"
	splitterNode = "splitter"
	resolverNode = "resolver"
)

// A Chain is a compiled discovery chain in its API form: a graph of nodes that ends at targets. Node and target names are
// meaningful only within the chain.
type Chain struct {
	ServiceName       string
	Namespace         string
	Partition         string
	Datacenter        string                  // datacenter it was compiled for
	CustomizationHash string                  `json:",omitempty"` // hash of the overrides that had an effect
	Default           bool                    `json:",omitempty"` // no router, splitter or non-empty resolver entry was used
	Protocol          string                  // shared by all services in the chain
	ServiceMeta       map[string]string       `json:",omitempty"`
	EnvoyExtensions   []configentry.Extension `json:",omitempty"`
	StartNode         string
	Nodes             map[string]*Node
	Targets           map[string]*Target
	AutoVirtualIPs    []string // nil if the service has no virtual IP
	ManualVirtualIPs  []string // likewise
}

// Chain components. Field names are part of the HTTP API.
type (
	// Node is a router, splitter or resolver. Type determines which fields are set.
	Node struct {
		Type         string
		Name         string
		Routes       []*Route                  `json:",omitempty"`
		Splits       []*Split                  `json:",omitempty"`
		Resolver     *Resolver                 `json:",omitempty"`
		LoadBalancer *configentry.LoadBalancer `json:",omitempty"`
	}
	// Route sends matching requests to NextNode. The first match wins.
	Route struct {
		Definition *configentry.Route
		NextNode   string
	}
	// Split sends a percentage of requests to NextNode.
	Split struct {
		Definition *configentry.Split
		Weight     float32
		NextNode   string
	}
	// Resolver selects the target that serves requests.
	Resolver struct {
		Default        bool                    `json:",omitempty"` // the service has no service-resolver entry, or an empty one
		ConnectTimeout catalog.Duration        `json:",omitzero"`
		RequestTimeout configentry.Nanoseconds `json:",omitzero"`
		Target         string
		Failover       *Failover `json:",omitempty"`
	}
	// Failover lists the targets to use when the primary target is unhealthy, in order of preference.
	Failover struct {
		Targets []string
		Policy  *configentry.FailoverPolicy `json:",omitempty"`
	}
	// Target describes how to discover and connect to a set of instances.
	Target struct {
		ID               string
		Service          string
		ServiceSubset    string `json:",omitempty"`
		Namespace        string
		Partition        string
		Datacenter       string `json:",omitempty"`
		Peer             string `json:",omitempty"`
		MeshGateway      configentry.MeshMode
		Subset           configentry.Subset
		TransparentProxy configentry.TransparentProxy
		ConnectTimeout   catalog.Duration `json:",omitzero"`
		External         bool             `json:",omitempty"`
		SNI              string
		Name             string
		// Imported is set by a proxy that has named the target after its peer's trust domain.
		Imported bool `json:"-"`
	}
)
