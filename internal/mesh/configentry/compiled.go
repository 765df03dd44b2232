package configentry

import "lictor/catalog"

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
	Nodes             map[string]*ChainNode
	Targets           map[string]*ChainTarget
	AutoVirtualIPs    []string // nil if the service has no address in the mesh
	ManualVirtualIPs  []string // likewise
}

// The parts of a chain, by the names that clients know.
type (
	// ChainNode is a station on the way. Its type says which of the other fields it has.
	ChainNode struct {
		Type         string
		Name         string
		Routes       []*ChainRoute  `json:",omitempty"`
		Splits       []*ChainSplit  `json:",omitempty"`
		Resolver     *ChainResolver `json:",omitempty"`
		LoadBalancer *LoadBalancer  `json:",omitempty"`
	}
	// ChainRoute is where requests go that match its definition. The first one that matches counts.
	ChainRoute struct {
		Definition *Route
		NextNode   string
	}
	// ChainSplit is where a share of requests goes, in percent.
	ChainSplit struct {
		Definition *Split
		Weight     float32
		NextNode   string
	}
	// ChainResolver is which instances answer.
	ChainResolver struct {
		Default        bool             `json:",omitempty"` // no entry says so
		ConnectTimeout catalog.Duration `json:",omitzero"`
		RequestTimeout Nanoseconds      `json:",omitzero"`
		Target         string
		Failover       *ChainFailover `json:",omitempty"`
	}
	// ChainFailover is which others do while those are not healthy, the first choice first.
	ChainFailover struct {
		Targets []string
		Policy  *FailoverPolicy `json:",omitempty"`
	}
	// ChainTarget is how instances are found, and how they are reached.
	ChainTarget struct {
		ID               string
		Service          string
		ServiceSubset    string `json:",omitempty"`
		Namespace        string
		Partition        string
		Datacenter       string `json:",omitempty"`
		Peer             string `json:",omitempty"`
		MeshGateway      MeshMode
		Subset           Subset
		TransparentProxy TransparentProxy
		ConnectTimeout   catalog.Duration `json:",omitzero"`
		External         bool             `json:",omitempty"`
		SNI              string
		Name             string
	}
)
