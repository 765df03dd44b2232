package consulwire

import (
	"cmp"
	"encoding/json"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// Nodes and checks have Consul's field names and types. A client takes the fields that they lack for zero.
type (
	catalogNode  = catalog.Node
	catalogCheck = catalog.Check
)

// catalogService is a service instance.
type catalogService struct {
	Kind              string
	ID                string
	Service           string
	Tags              []string
	Address           string
	TaggedAddresses   map[string]catalog.ServiceAddress
	Meta              map[string]string
	Port              int
	Ports             []catalog.NamedPort `codec:",omitempty"`
	SocketPath        string
	Weights           *catalog.Weights
	EnableTagOverride bool
	Proxy             catalog.Proxy
	Connect           catalogConnect
	PeerName          string
	Locality          *catalog.Locality
	CreateIndex       uint64
	ModifyIndex       uint64
}

// catalogConnect omits SidecarService, which has no effect in the catalog.
type catalogConnect struct{ Native bool }

// healthEntry is an instance with its node and checks.
type healthEntry struct {
	Node    *catalogNode
	Service *catalogService
	Checks  []*catalogCheck
}

// catalogServiceNode is an instance and its node in one row. ServiceConnect shadows the embedded field.
type catalogServiceNode struct {
	catalog.ServiceNode
	ServiceConnect catalogConnect
}

// convertRows converts each row. It returns nil if there are none.
func convertRows[F, T any](rows []F, convert func(F) T) []T {
	if len(rows) == 0 {
		return nil
	}
	converted := make([]T, len(rows))
	for i, row := range rows {
		converted[i] = convert(row)
	}
	return converted
}

func toCatalogService(i *catalog.Instance) *catalogService {
	if i == nil {
		return nil
	}
	return &catalogService{
		Kind: i.Kind, ID: i.ID, Service: i.Service, Tags: i.Tags, Address: i.Address, TaggedAddresses: i.TaggedAddresses,
		Meta: i.Meta, Port: i.Port, Ports: i.Ports, SocketPath: i.SocketPath, Weights: i.Weights, EnableTagOverride: i.EnableTagOverride,
		Proxy: toCatalogProxy(i.Proxy), Connect: catalogConnect{i.Connect.Native}, PeerName: i.PeerName, Locality: i.Locality,
		CreateIndex: i.CreateIndex, ModifyIndex: i.ModifyIndex,
	}
}

// toCatalogProxy fills in the optional blocks, which are never nil on the wire.
func toCatalogProxy(p catalog.Proxy) catalog.Proxy {
	p.TransparentProxy = cmp.Or(p.TransparentProxy, &catalog.TransparentProxy{})
	p.AccessLogs = cmp.Or(p.AccessLogs, &catalog.AccessLogs{})
	return p
}

func toHealthEntry(e *catalog.Entry) healthEntry {
	service := toCatalogService(e.Service)
	if service != nil && len(service.Tags) == 0 {
		service.Tags = nil
	}
	return healthEntry{e.Node, service, convertRows(e.Checks, toCatalogCheck)}
}

// toCatalogCheck restores the nil tags that queries replace with an empty list for the HTTP API.
func toCatalogCheck(c *catalog.Check) *catalogCheck {
	if len(c.ServiceTags) > 0 {
		return c
	}
	copied := *c
	copied.ServiceTags = nil
	return &copied
}

func toCatalogServiceNode(n *catalog.ServiceNode) *catalogServiceNode {
	row := &catalogServiceNode{*n, catalogConnect{n.ServiceConnect.Native}}
	row.ServiceProxy = toCatalogProxy(n.ServiceProxy)
	return row
}

// instance converts a client's service. It preserves nil and empty lists, which anti-entropy sync distinguishes.
func (s *catalogService) instance() (*catalog.Instance, error) {
	if s == nil {
		return nil, nil
	}
	// MessagePack can carry values such as NaN that would make every HTTP response with this instance fail.
	if _, err := json.Marshal(s.Proxy); err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "invalid proxy configuration of service %q: %v", s.Service, err)
	}
	i := fromCatalogService(s)
	i.CreateIndex = 0
	return i, nil
}

func omitZeroBlock[T comparable](block *T) *T {
	var zero T
	if block == nil || *block == zero {
		return nil
	}
	return block
}
