package discoverychain

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/mitchellh/hashstructure"

	"lictor/internal/mesh/configentry"
)

// A place is where requests may end: instances of a service, in a datacenter or at a peer.
type place struct{ service, subset, datacenter, peer string }

// place is a service where the chain is compiled for.
func (c *compiler) place(service, subset string) place {
	return place{service: service, subset: subset, datacenter: c.ask.Datacenter}
}

// towards is the place to which an entry leads that names what is different there. Of another datacenter it means the same
// subset, of a service that it names the one that it names as well, or else its default.
func (p place) towards(service, subset, datacenter, peer string) place {
	if service != "" {
		p.service, p.subset = service, ""
	}
	p.subset, p.datacenter = cmp.Or(subset, p.subset), cmp.Or(datacenter, p.datacenter)
	if peer != "" {
		return place{service: p.service, peer: peer}
	}
	return p
}

// lowered is the same for all ways to write the place.
func (p place) lowered() place {
	p.service = strings.ToLower(p.service)
	return p
}

// id names the place in a chain.
func (p place) id() string {
	if p.peer != "" {
		return stationName(p.service) + ".external." + p.peer
	}
	return p.inSubset(stationName(p.service) + "." + p.datacenter)
}

func (p place) inSubset(name string) string {
	if p.subset == "" {
		return name
	}
	return p.subset + "." + name
}

// sni is the name by which its instances are asked for in TLS.
func (p place) sni(trustDomain string) string {
	name := p.service + "." + defaultName + "."
	if p.peer != "" {
		return name + p.peer + ".external." + trustDomain
	}
	return p.inSubset(name + p.datacenter + ".internal." + trustDomain)
}

// follow goes where redirects lead, and gives the resolver there, nil if it has none.
func (c *compiler) follow(at place) (place, *configentry.Resolver, error) {
	var path []string
	passed := map[place]bool{}
	for {
		if err := c.step(at.service, at.subset, at.datacenter, at.peer); err != nil || at.peer != "" {
			return at, nil, err
		}
		r := c.entries.ServiceResolver(at.service)
		if r == nil {
			return c.arrive(at, nil)
		}
		c.chain.Default = false
		if r.Redirect == nil {
			return c.arrive(at, r)
		}
		d, here := r.Redirect, at.lowered()
		next := at.towards(d.Service, d.ServiceSubset, d.Datacenter, d.Peer)
		if next.lowered() == here && d.Datacenter != "" { // it is there already
			return c.arrive(at, r)
		}
		path = append(path, here.service)
		passed[here] = true
		if there := next.lowered(); passed[there] {
			return at, nil, errorf("detected circular resolver redirect: [%s]", strings.Join(append(path, there.service), " -> "))
		}
		at = next
	}
}

// arrive settles which subset is meant, and refuses what cannot be a part of the chain.
func (c *compiler) arrive(at place, r *configentry.Resolver) (place, *configentry.Resolver, error) {
	if p := c.entries.Protocol(at.service); p != c.protocol {
		return at, r, errorf("discovery chain %q uses inconsistent protocols; service %q has %q which is not %q", c.ask.Service, at.service, p, c.protocol)
	}
	if r != nil {
		at.subset = cmp.Or(at.subset, r.DefaultSubset)
	}
	if at.subset != "" && (r == nil || !r.HasSubset(at.subset)) {
		return at, r, errorf("service %q does not have a subset named %q", at.service, at.subset)
	}
	return at, r, nil
}

// target adds the target for a place unless it is there, and gives its id.
func (c *compiler) target(at place, r *configentry.Resolver) (string, error) {
	id := at.id()
	if c.chain.Targets[id] != nil {
		return id, nil
	}
	name := at.sni(c.trustDomain)
	t := &Target{ID: id, Service: at.service, ServiceSubset: at.subset, Namespace: defaultName, Partition: defaultName,
		Datacenter: at.datacenter, Peer: at.peer, SNI: name, Name: name}
	t.ConnectTimeout, _ = c.timeouts(r)
	if r != nil {
		t.Subset = r.Subsets[at.subset]
	}
	if all := c.entries.ProxyDefaults(); all != nil {
		t.MeshGateway, t.TransparentProxy = all.MeshGateway, all.TransparentProxy
	}
	if d := c.entries.ServiceDefaults(at.service); d != nil && at.peer == "" {
		t.MeshGateway = cmp.Or(d.MeshGateway, t.MeshGateway)
		t.TransparentProxy = cmp.Or(d.TransparentProxy, t.TransparentProxy)
		t.SNI, t.External = cmp.Or(d.ExternalSNI, name), d.ExternalSNI != ""
	}
	if t.External { // dialed outside the mesh
		t.MeshGateway, t.TransparentProxy = configentry.MeshMode{}, configentry.TransparentProxy{}
	}
	c.chain.Targets[id] = t
	return id, c.count(sizeOf(t))
}

// customize applies what is asked to be different from the entries, and tells by a hash what of it made a difference.
func (c *compiler) customize() error {
	type MeshGatewayConfig struct{ Mode string } // names are a part of the hash
	var made struct {
		OverrideMeshGateway    MeshGatewayConfig
		OverrideProtocol       string
		OverrideConnectTimeout int64 // nanoseconds
	}
	none := made
	if c.ask.Protocol != "" && c.ask.Protocol != c.protocol {
		made.OverrideProtocol = c.ask.Protocol
	}
	for _, t := range c.chain.Targets {
		if mode := c.ask.MeshGateway; mode != "" && !t.External && mode != t.MeshGateway.Mode {
			t.MeshGateway.Mode, made.OverrideMeshGateway.Mode = mode, mode
		}
		if timeout := c.ask.ConnectTimeout; timeout > 0 && timeout != t.ConnectTimeout {
			t.ConnectTimeout, made.OverrideConnectTimeout = timeout, int64(timeout)
		}
	}
	for _, n := range c.chain.Nodes {
		if n.Resolver != nil {
			n.Resolver.ConnectTimeout = c.chain.Targets[n.Resolver.Target].ConnectTimeout
		}
	}
	if made == none {
		return nil
	}
	hash, err := hashstructure.Hash(made, nil)
	if err != nil {
		return fmt.Errorf("hash overrides of a discovery chain: %w", err)
	}
	text := fmt.Sprintf("%x", hash)
	c.chain.CustomizationHash = text[:min(8, len(text))]
	return nil
}
