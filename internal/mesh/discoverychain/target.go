package discoverychain

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/mitchellh/hashstructure"

	"lictor/internal/mesh/configentry"
)

// A targetKey identifies instances of a service in a datacenter or peer.
type targetKey struct{ service, subset, datacenter, peer string }

// localTarget returns the key of a service in the chain's datacenter.
func (c *compiler) localTarget(service, subset string) targetKey {
	return targetKey{service: service, subset: subset, datacenter: c.req.Datacenter}
}

// redirect applies the non-empty fields of a redirect or failover. Changing the datacenter keeps the subset; naming a
// service resets it.
func (p targetKey) redirect(service, subset, datacenter, peer string) targetKey {
	if service != "" {
		p.service, p.subset = service, ""
	}
	p.subset, p.datacenter = cmp.Or(subset, p.subset), cmp.Or(datacenter, p.datacenter)
	if peer != "" {
		return targetKey{service: p.service, peer: peer}
	}
	return p
}

// normalized returns the key with the service name in lower case.
func (p targetKey) normalized() targetKey {
	p.service = strings.ToLower(p.service)
	return p
}

// targetID returns a target's ID in the chain. The service "v1.db" and the subset "v1" of "db" would have the same one, so the
// second of them adds its service's name.
func (c *compiler) targetID(at targetKey) string {
	id := at.id()
	c.idOwners[id] = cmp.Or(c.idOwners[id], at.service)
	if c.idOwners[id] != at.service {
		return id + "~" + at.service
	}
	return id
}

// id returns the ID that a target has unless it collides with another.
func (p targetKey) id() string {
	if p.peer != "" {
		return nodeName(p.service) + ".external." + p.peer
	}
	return p.inSubset(nodeName(p.service) + "." + p.datacenter)
}

func (p targetKey) inSubset(name string) string {
	if p.subset == "" {
		return name
	}
	return p.subset + "." + name
}

// sni returns the target's TLS server name.
func (p targetKey) sni(trustDomain string) string {
	name := p.service + "." + defaultName + "."
	if p.peer != "" {
		return name + p.peer + ".external." + trustDomain
	}
	return p.inSubset(name + p.datacenter + ".internal." + trustDomain)
}

// follow follows redirects and returns the final target with its resolver entry, which may be nil.
func (c *compiler) follow(at targetKey) (targetKey, *configentry.Resolver, error) {
	var path []string
	visited := map[targetKey]bool{}
	for {
		if err := c.step(at.service, at.subset, at.datacenter, at.peer); err != nil || at.peer != "" {
			return at, nil, err
		}
		r := c.entries.ServiceResolver(at.service)
		if isDefault(r) {
			return c.finalize(at, r)
		}
		c.chain.Default = false
		if r.Redirect == nil {
			return c.finalize(at, r)
		}
		d, current := r.Redirect, at.normalized()
		next := at.redirect(d.Service, d.ServiceSubset, d.Datacenter, d.Peer)
		if next.normalized() == current && d.Datacenter != "" { // already in that datacenter
			return c.finalize(at, r)
		}
		path = append(path, current.service)
		visited[current] = true
		if destination := next.normalized(); visited[destination] {
			return at, nil, errorf("detected circular resolver redirect: [%s]", strings.Join(append(path, destination.service), " -> "))
		}
		at = next
	}
}

// finalize applies the default subset and validates the protocol and subset.
func (c *compiler) finalize(at targetKey, r *configentry.Resolver) (targetKey, *configentry.Resolver, error) {
	if p := c.entries.Protocol(at.service); p != c.protocol {
		return at, r, errorf("discovery chain %q uses inconsistent protocols; service %q has %q which is not %q", c.req.Service, at.service, p, c.protocol)
	}
	if r != nil {
		at.subset = cmp.Or(at.subset, r.DefaultSubset)
	}
	if at.subset != "" && (r == nil || !r.HasSubset(at.subset)) {
		return at, r, errorf("service %q does not have a subset named %q", at.service, at.subset)
	}
	return at, r, nil
}

// target adds a target if it is missing and returns its ID.
func (c *compiler) target(at targetKey, r *configentry.Resolver) (string, error) {
	id := c.targetID(at)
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
	return id, c.charge(sizeOf(t))
}

// customize applies the request's overrides and hashes those that had an effect.
func (c *compiler) customize() error {
	type MeshGatewayConfig struct{ Mode string } // type and field names affect the hash
	var applied struct {
		OverrideMeshGateway    MeshGatewayConfig
		OverrideProtocol       string
		OverrideConnectTimeout int64 // nanoseconds
	}
	none := applied
	if c.req.Protocol != "" && c.req.Protocol != c.protocol {
		applied.OverrideProtocol = c.req.Protocol
	}
	for _, t := range c.chain.Targets {
		if mode := c.req.MeshGateway; mode != "" && !t.External && mode != t.MeshGateway.Mode {
			t.MeshGateway.Mode, applied.OverrideMeshGateway.Mode = mode, mode
		}
		if timeout := c.req.ConnectTimeout; timeout > 0 && timeout != t.ConnectTimeout {
			t.ConnectTimeout, applied.OverrideConnectTimeout = timeout, int64(timeout)
		}
	}
	for _, n := range c.chain.Nodes {
		if n.Resolver != nil {
			n.Resolver.ConnectTimeout = c.chain.Targets[n.Resolver.Target].ConnectTimeout
		}
	}
	if applied == none {
		return nil
	}
	hash, err := hashstructure.Hash(applied, nil)
	if err != nil {
		return fmt.Errorf("hash overrides of a discovery chain: %w", err)
	}
	text := fmt.Sprintf("%x", hash)
	c.chain.CustomizationHash = text[:min(8, len(text))]
	return nil
}
