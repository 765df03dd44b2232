package dnsserver

import (
	"context"
	"net/netip"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/catalog/preparedquery"
	"lictor/internal/view"
)

// A Lookup is the server's source of catalog data. It must be safe for concurrent use, omit results that the token may not read,
// and return errors with rpc codes. If the context has ended, it still returns results that need no waiting.
type Lookup interface {
	// Service returns the instances of a service, regardless of health.
	Service(ctx context.Context, scope *Scope, q ServiceRequest) (Result[[]Instance], error)
	// Node returns the node with the given lowercase name, or nil.
	Node(ctx context.Context, scope *Scope, name string) (Result[*catalog.Node], error)
	// Address returns the nodes and services that have an IP address.
	Address(ctx context.Context, scope *Scope, addr netip.Addr) (Result[Owner], error)
	// Query executes a prepared query. It returns nil if the query does not exist.
	Query(ctx context.Context, scope *Scope, q QueryRequest) (Result[*QueryResult], error)
	// Virtual returns the mesh virtual IP of a service, or the zero Addr.
	Virtual(ctx context.Context, scope *Scope, service string) (Result[netip.Addr], error)
}

// A Scope holds the token, location and consistency options of a lookup.
type Scope struct {
	Token      string
	Datacenter string // "" is the local datacenter
	Peer       string // for nodes and services imported from a cluster peer
	Tenant     bool   // the token is the client's own, so the default quota applies
	AllowStale bool
	MaxStale   time.Duration
}

// A ServiceRequest selects the instances of a service, its mesh proxies (Connect) or its ingress gateways (Ingress). An empty Tag
// matches all instances.
type ServiceRequest struct {
	Name, Tag        string
	Connect, Ingress bool
	LargeAbove       int // if positive, more instances than this may be returned in Result.Large
}

// A QueryRequest names a prepared query. IP is the client's address, which is needed only if the result has ByIP set.
type QueryRequest struct {
	Name, IP   string
	LargeAbove int // see ServiceRequest
}

// A QueryResult is the result of a prepared query.
type QueryResult struct {
	Service    string
	Datacenter string
	TTL        string // "" means the service's TTL
	Instances  []Instance
	Sorted     bool  // Instances are ordered nearest first
	Ranks      []int // by position in Instances, or nil: see preparedquery.Response
	ByIP       bool  // the result depends on the client's address

	Origin preparedquery.Origin // sorts Result.Large, unless its Node is ""
}

// A Freshness reports whether a lookup result is still current.
type Freshness interface{ Fresh() bool }

// Result is the result of a lookup. Value is shared and must not be modified. LastContact is the time since the responding server
// last heard from the leader.
type Result[T any] struct {
	Value       T
	Freshness   Freshness // nil if changes are not tracked, which prevents caching
	LastContact time.Duration
	Large       *view.Result // if set, a list that replaces the instances in Value: see entryOf
}

// An Instance is one instance of a service.
type Instance struct {
	Node    *catalog.Node
	Service Service
	Status  string // the worst status of the service and node checks
}

// A Service has the fields of a catalog.Instance that DNS records depend on.
type Service struct {
	Address         string
	TaggedAddresses map[string]catalog.ServiceAddress
	Port            int
	Ports           []catalog.NamedPort
	Weights         *catalog.Weights
	Locality        *catalog.Locality
}

func serviceOf(i *catalog.Instance) Service {
	return Service{i.Address, i.TaggedAddresses, i.Port, i.Ports, i.Weights, i.Locality}
}

// findPort returns the first port with this name, ignoring case.
func (s *Service) findPort(name string) (catalog.NamedPort, bool) {
	for _, p := range s.Ports {
		if strings.EqualFold(p.Name, name) {
			return p, true
		}
	}
	return catalog.NamedPort{}, false
}

// An Owner lists the nodes that have an address and the services that registered it as their own. Names are unique.
type Owner struct{ Nodes, Services []string }
