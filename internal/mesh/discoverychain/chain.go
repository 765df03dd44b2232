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

// A Chain is a discovery chain: the way of requests to a service, as a graph of nodes that ends at targets, in the form
// that clients know. Names of nodes and targets mean nothing beyond it.
type Chain struct {
	ServiceName       string
	Namespace         string
	Partition         string
	Datacenter        string            // for which it was compiled
	CustomizationHash string            `json:",omitempty"` // of the overrides that made a difference
	Default           bool              `json:",omitempty"` // no router, splitter or resolver has a part in it
	Protocol          string            // which all in it speak
	ServiceMeta       map[string]string `json:",omitempty"`
	StartNode         string
	Nodes             map[string]*Node
	Targets           map[string]*Target
	AutoVirtualIPs    []string // nil if the service has no address in the mesh
	ManualVirtualIPs  []string // likewise
}

// The parts of a chain, by the names that clients know.
type (
	// Node is a station on the way. Its type says which of the other fields it has.
	Node struct {
		Type         string
		Name         string
		Routes       []*Route                  `json:",omitempty"`
		Splits       []*Split                  `json:",omitempty"`
		Resolver     *Resolver                 `json:",omitempty"`
		LoadBalancer *configentry.LoadBalancer `json:",omitempty"`
	}
	// Route is where requests go that match its definition. The first one that matches counts.
	Route struct {
		Definition *configentry.Route
		NextNode   string
	}
	// Split is where a share of requests goes, in percent.
	Split struct {
		Definition *configentry.Split
		Weight     float32
		NextNode   string
	}
	// Resolver is which instances answer.
	Resolver struct {
		Default        bool                    `json:",omitempty"` // no entry says so
		ConnectTimeout catalog.Duration        `json:",omitzero"`
		RequestTimeout configentry.Nanoseconds `json:",omitzero"`
		Target         string
		Failover       *Failover `json:",omitempty"`
	}
	// Failover is which others do while those are not healthy, the first choice first.
	Failover struct {
		Targets []string
		Policy  *configentry.FailoverPolicy `json:",omitempty"`
	}
	// Target is how instances are found, and how they are reached.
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
	}
)
