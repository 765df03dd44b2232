package catalog

import (
	"fmt"
	"maps"
	"net/netip"
)

// Identity returns the service's ID, which defaults to its name.
func (d *ServiceDefinition) Identity() string {
	if d.ID != "" {
		return d.ID
	}
	return d.Name
}

// Normalized returns a copy of d with its ID set and its checks in one list, each with an ID, a name and a token. The checks are
// copies too.
func (d *ServiceDefinition) Normalized() *ServiceDefinition {
	n := *d
	n.ID = d.Identity()
	n.Check, n.Checks = nil, nil
	for _, c := range d.AllChecks() {
		copied := *c
		n.Checks = append(n.Checks, &copied)
	}
	for i, c := range n.Checks {
		c.ServiceID = n.ID
		if c.ID == "" {
			c.ID = c.CheckID
		}
		if c.ID == "" && len(n.Checks) == 1 {
			c.ID = "service:" + n.ID
		}
		if c.ID == "" {
			c.ID = fmt.Sprintf("service:%s:%d", n.ID, i+1)
		}
		if c.Name == "" {
			c.Name = "Service '" + n.Name + "' check"
		}
		if c.Token == "" {
			c.Token = n.Token
		}
	}
	return &n
}

// Instance returns the catalog row for the definition on a node, with defaults applied.
func (d *ServiceDefinition) Instance(node string) *Instance {
	i := &Instance{
		Node:              node,
		Kind:              d.Kind,
		ID:                d.Identity(),
		Service:           d.Name,
		Tags:              d.Tags,
		Address:           d.Address,
		TaggedAddresses:   maps.Clone(d.TaggedAddresses),
		Meta:              d.Meta,
		Port:              d.Port,
		Ports:             d.Ports,
		SocketPath:        d.SocketPath,
		Weights:           d.Weights,
		EnableTagOverride: d.EnableTagOverride,
		Locality:          d.Locality,
	}
	if i.Weights == nil {
		i.Weights = &Weights{Passing: 1, Warning: 1}
	}
	if d.Proxy != nil {
		i.Proxy = d.Proxy.withDefaults()
	}
	if d.Connect != nil {
		i.Connect.Native = d.Connect.Native
	}
	i.NormalizePorts()
	i.addTaggedIPs()
	return i
}

// withDefaults returns a copy whose upstreams have a destination type and inherit the proxy's mesh gateway mode.
func (p *Proxy) withDefaults() Proxy {
	full := *p
	full.Upstreams = nil
	for _, u := range p.Upstreams {
		if u.DestinationType == "" {
			u.DestinationType = "service"
		}
		if u.MeshGateway.Mode == "" && u.DestinationType == "service" {
			u.MeshGateway = p.MeshGateway
		}
		full.Upstreams = append(full.Upstreams, u)
	}
	return full
}

// addTaggedIPs sets the tagged addresses lan_ipv4 and wan_ipv4, or their IPv6 counterparts, if Address is an IP address and they
// are unset.
func (i *Instance) addTaggedIPs() {
	ip, err := netip.ParseAddr(i.Address)
	if err != nil {
		return
	}
	family := "_ipv6"
	if ip.Unmap().Is4() {
		family = "_ipv4"
	}
	if i.TaggedAddresses == nil {
		i.TaggedAddresses = map[string]ServiceAddress{}
	}
	for _, net := range []string{"lan", "wan"} {
		if _, ok := i.TaggedAddresses[net+family]; !ok {
			i.TaggedAddresses[net+family] = ServiceAddress{Address: i.Address, Port: i.Port}
		}
	}
}
