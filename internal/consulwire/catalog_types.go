package consulwire

import (
	"cmp"
	"encoding/json"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// Nodes and checks have Consul's field names and types. A client takes the fields that they lack for zero.
type (
	CatalogNode  = catalog.Node
	CatalogCheck = catalog.Check
)

// CatalogService is a service instance.
type CatalogService struct {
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

// HealthEntry is an instance with its node and checks.
type HealthEntry struct {
	Node    *CatalogNode
	Service *CatalogService
	Checks  []*CatalogCheck
}

// CatalogServiceNode is an instance and its node in one row. ServiceConnect shadows the embedded field.
type CatalogServiceNode struct {
	catalog.ServiceNode
	ServiceConnect catalogConnect
}

// ConvertRows converts each row. It returns nil if there are none.
func ConvertRows[F, T any](rows []F, convert func(F) T) []T {
	if len(rows) == 0 {
		return nil
	}
	converted := make([]T, len(rows))
	for i, row := range rows {
		converted[i] = convert(row)
	}
	return converted
}

func ToCatalogService(i *catalog.Instance) *CatalogService {
	if i == nil {
		return nil
	}
	return &CatalogService{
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

func ToHealthEntry(e *catalog.Entry) HealthEntry {
	service := ToCatalogService(e.Service)
	if service != nil && len(service.Tags) == 0 {
		service.Tags = nil
	}
	return HealthEntry{e.Node, service, ConvertRows(e.Checks, toCatalogCheck)}
}

// toCatalogCheck restores the nil tags that queries replace with an empty list for the HTTP API.
func toCatalogCheck(c *catalog.Check) *CatalogCheck {
	if len(c.ServiceTags) > 0 {
		return c
	}
	copied := *c
	copied.ServiceTags = nil
	return &copied
}

func toCatalogServiceNode(n *catalog.ServiceNode) *CatalogServiceNode {
	row := &CatalogServiceNode{*n, catalogConnect{n.ServiceConnect.Native}}
	row.ServiceProxy = toCatalogProxy(n.ServiceProxy)
	return row
}

// instance converts a client's service. It preserves nil and empty lists, which anti-entropy sync distinguishes.
func (s *CatalogService) instance() (*catalog.Instance, error) {
	if s == nil {
		return nil, nil
	}
	// MessagePack can carry values such as NaN that would make every HTTP response with this instance fail.
	if _, err := json.Marshal(s.Proxy); err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "invalid proxy configuration of service %q: %v", s.Service, err)
	}
	i := FromCatalogService(s)
	i.CreateIndex = 0
	return i, nil
}

func OmitZeroBlock[T comparable](block *T) *T {
	var zero T
	if block == nil || *block == zero {
		return nil
	}
	return block
}

// FromCatalogProxy drops the optional blocks that are empty.
func FromCatalogProxy(p catalog.Proxy) catalog.Proxy {
	p.TransparentProxy, p.AccessLogs = OmitZeroBlock(p.TransparentProxy), OmitZeroBlock(p.AccessLogs)
	return p
}

// FromCatalogService converts a service of Consul, whose Port is 0 if it has named ports. It returns nil for nil.
func FromCatalogService(s *CatalogService) *catalog.Instance {
	if s == nil {
		return nil
	}
	i := &catalog.Instance{
		Kind: s.Kind, ID: s.ID, Service: s.Service, Tags: s.Tags, Address: s.Address, TaggedAddresses: s.TaggedAddresses,
		Meta: s.Meta, Port: s.Port, Ports: s.Ports, SocketPath: s.SocketPath, Weights: s.Weights, EnableTagOverride: s.EnableTagOverride,
		Proxy: FromCatalogProxy(s.Proxy), Connect: catalog.Connect{Native: s.Connect.Native}, PeerName: s.PeerName, Locality: s.Locality,
		CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex,
	}
	i.NormalizePorts()
	return i
}
