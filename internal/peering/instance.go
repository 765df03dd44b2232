package peering

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/catalog"
)

//go:generate go tool msgp -o instance_gen.go -tests=false -io=false

// MaxInstanceSize limits the encoded size of an instance, in bytes.
const MaxInstanceSize = 128 << 10

const maxNameLength = 512

// An Instance is everything that a peer learns about a service instance. Check output and proxy configuration stay local.
type Instance struct {
	Node, NodeID, NodeAddress string
	NodeAddresses             map[string]string `msg:"NodeAddresses,allownil"`
	NodeMeta                  map[string]string `msg:"NodeMeta,allownil"`
	Service, ID, Address      string
	Addresses                 map[string]catalog.ServiceAddress `msg:"Addresses,allownil"`
	Meta                      map[string]string                 `msg:"Meta,allownil"`
	Tags                      []string                          `msg:"Tags,allownil"`
	Port                      int
	Ports                     []catalog.NamedPort `msg:"Ports,allownil"`
	Weights                   *catalog.Weights
	EnableTagOverride         bool
	Locality                  *catalog.Locality
	Status                    string // the worst of the node and service checks, or "" without checks
}

// InstanceOf returns the exported form of a catalog entry, with which it shares memory.
func InstanceOf(e *catalog.Entry) *Instance {
	n, s := e.Node, e.Service
	i := &Instance{
		Node: n.Node, NodeID: n.ID, NodeAddress: n.Address, NodeAddresses: n.TaggedAddresses, NodeMeta: n.Meta,
		Service: s.Service, ID: s.ID, Address: s.Address, Addresses: maps.Clone(s.TaggedAddresses), Meta: s.Meta, Tags: append([]string{}, s.Tags...),
		Port: s.Port, Ports: append([]catalog.NamedPort(nil), s.Ports...), Weights: s.Weights, EnableTagOverride: s.EnableTagOverride, Locality: s.Locality,
	}
	delete(i.Addresses, "consul-virtual") // means another service in the peer's mesh
	i.Status = OverallStatus(e)
	return i
}

// OverallStatus returns the worst status of an entry's checks, or "" if it has none.
func OverallStatus(e *catalog.Entry) (status string) {
	for _, c := range e.Checks {
		if c.Status != catalog.Passing && c.Status != catalog.Warning {
			return catalog.Critical
		}
		if status != catalog.Warning {
			status = c.Status
		}
	}
	return status
}

func (i *Instance) entry(datacenter string) *catalog.Entry {
	tags := append([]string{}, i.Tags...)
	e := &catalog.Entry{
		Node: &catalog.Node{ID: i.NodeID, Node: i.Node, Address: i.NodeAddress, Datacenter: datacenter, TaggedAddresses: i.NodeAddresses, Meta: i.NodeMeta},
		Service: &catalog.Instance{Node: i.Node, ID: i.ID, Service: i.Service, Tags: tags, Address: i.Address, TaggedAddresses: i.Addresses, Meta: i.Meta,
			Port: i.Port, Ports: i.Ports, Weights: i.Weights, EnableTagOverride: i.EnableTagOverride, Locality: i.Locality},
	}
	if i.Status != "" {
		e.Checks = []*catalog.Check{{Node: i.Node, CheckID: i.ID + ":overall-check", Name: "overall-check", Status: i.Status,
			ServiceID: i.ID, ServiceName: i.Service, ServiceTags: tags}}
	}
	return e
}

// Key identifies the instance among those of one peer.
func (i *Instance) Key() string { return catalog.PeerEntryKey(i.Service, i.Node, i.ID) }

// ValidCatalogName reports whether a node name, service name or service ID can be replicated.
func ValidCatalogName(name string) bool {
	return name != "" && len(name) <= maxNameLength && !strings.Contains(name, "\x00")
}

// Validate checks an instance before it is sent and after it is received.
func (i *Instance) Validate() error {
	invalid := func(port int) bool { return port < 0 || port > 65535 }
	switch {
	case !ValidCatalogName(i.Node) || !ValidCatalogName(i.Service) || !ValidCatalogName(i.ID):
		return fmt.Errorf("node name, service name and service ID must have 1 to %d bytes and no NUL", maxNameLength)
	case !slices.Contains([]string{"", catalog.Passing, catalog.Warning, catalog.Critical}, i.Status):
		return fmt.Errorf("invalid health status %.32q", i.Status)
	case invalid(i.Port) || slices.ContainsFunc(i.Ports, func(p catalog.NamedPort) bool { return invalid(p.Port) }):
		return fmt.Errorf("instance %q has a port outside 0 to 65535", i.ID)
	case i.Msgsize() > MaxInstanceSize:
		return fmt.Errorf("instance %q exceeds %d bytes", i.ID, MaxInstanceSize)
	}
	return nil
}
