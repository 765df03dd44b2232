package proxystate

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/topology"
	"lictor/internal/peering/peermesh"
)

// allowedUpstreams lists the services, or the external destinations, that intentions allow the sidecar's service to dial.
func (b *builder) allowedUpstreams(req topology.UpstreamsRequest) []string {
	req.Service = b.Service.Proxy.DestinationServiceName
	return keepUnreadable(query(b, topology.UpstreamsQuery, req, rows), b.canReadService, cmp.Compare).optional()
}

// implicitUpstreams adds the allowed services that the registration does not list.
func (b *builder) implicitUpstreams() {
	configured := map[string]catalog.Upstream{}
	for _, u := range b.Service.Proxy.Upstreams {
		if u.DestinationType != "prepared_query" && u.DestinationPeer == "" && u.Datacenter == "" {
			configured[u.DestinationName] = u
		}
	}
	allowed := b.withoutUnregisteredAuthorizers(b.allowedUpstreams(topology.UpstreamsRequest{Routed: true}))
	unregistered := b.unregisteredAuthorizers(allowed)
	for _, name := range slices.Concat(allowed, unregistered) {
		u, named := configured[name]
		if !named {
			u = catalog.Upstream{DestinationName: name, Config: configured["*"].Config, MeshGateway: configured["*"].MeshGateway}
		} else if !u.CentrallyConfigured {
			continue
		}
		if up := b.upstream(u); up != nil {
			up.Implicit, up.UnregisteredAuthorizer = true, slices.Contains(unregistered, name)
			b.Upstreams = append(b.Upstreams, up)
		}
	}
}

// importedUpstreams adds the imported mesh services that the registration does not list. Their intentions are the peer's.
func (b *builder) importedUpstreams() {
	var defaults catalog.Upstream
	configured := map[peermesh.Name]catalog.Upstream{}
	for _, u := range b.Service.Proxy.Upstreams {
		if u.DestinationName == "*" && u.DestinationPeer == "" {
			defaults = u
		}
		configured[peermesh.Name{Peer: strings.ToLower(u.DestinationPeer), Service: u.DestinationName}] = u
	}
	for _, name := range b.imports() {
		u, named := configured[name]
		if !named {
			u = catalog.Upstream{DestinationName: name.Service, DestinationPeer: name.Peer, Config: defaults.Config, MeshGateway: defaults.MeshGateway}
		} else if !u.CentrallyConfigured {
			continue
		}
		if up := b.upstream(u); up != nil {
			up.Implicit = true
			b.Upstreams = append(b.Upstreams, up)
		}
	}
}

// putAliasesLast moves the unregistered names that lead to a peer behind the imports. The first upstream that leads to a cluster
// defines its limits, and those of the imported service must win.
func (b *builder) putAliasesLast() {
	var others, aliases []*Upstream
	for _, u := range b.Upstreams {
		if u.Implicit && u.DestinationPeer == "" && u.leadsToPeer() && !slices.Contains(b.allowedUpstreams(topology.UpstreamsRequest{}), u.DestinationName) {
			aliases = append(aliases, u)
		} else {
			others = append(others, u)
		}
	}
	b.Upstreams = append(others, aliases...)
}

func (u *Upstream) leadsToPeer() bool {
	for _, t := range u.Targets {
		if t.Peer != nil {
			return true
		}
	}
	return false
}

// markOptionalTargets marks the targets in other datacenters to which only unregistered names lead. The application may never call
// such a name, and a leftover entry can point to a datacenter that is gone.
func (b *builder) markOptionalTargets() {
	var aliases []*Upstream
	needed := map[EndpointKey]bool{}
	for _, u := range b.Upstreams {
		var remote []EndpointKey
		for _, t := range u.Targets {
			if t.Instances != (EndpointKey{}) && t.Instances.Datacenter != b.Datacenter {
				remote = append(remote, t.Instances)
			}
		}
		if len(remote) > 0 && b.hasOnlyRoutingEntries(u) {
			aliases = append(aliases, u)
			continue
		}
		for _, key := range remote {
			needed[key] = true
		}
	}
	for _, u := range aliases {
		for id, t := range u.Targets {
			t.Optional = t.Instances.Datacenter != b.Datacenter && !needed[t.Instances]
			u.Targets[id] = t
		}
	}
}

// hasOnlyRoutingEntries checks the instances first, which spares most proxies another subscription.
func (b *builder) hasOnlyRoutingEntries(u *Upstream) bool {
	if !u.Implicit || u.UnregisteredAuthorizer {
		return false
	}
	instances := b.endpoints(EndpointKey{Datacenter: b.Datacenter, Service: u.DestinationName, Connect: true})
	return len(instances) == 0 && !slices.Contains(b.allowedUpstreams(topology.UpstreamsRequest{}), u.DestinationName)
}

// virtualIPs sets Upstream.VirtualIPs. Envoy rejects a listener that matches an address twice, so the first claim wins. The
// addresses that the servers assigned come before those that instances declare.
func (b *builder) virtualIPs() {
	claimed := map[netip.Addr]bool{}
	claim := func(u *Upstream, addresses ...string) {
		for _, address := range addresses {
			if ip, err := netip.ParseAddr(address); err == nil && !claimed[ip] {
				claimed[ip], u.VirtualIPs = true, append(u.VirtualIPs, ip.String())
			}
		}
	}
	redirected := slices.DeleteFunc(slices.Clone(b.Upstreams), func(u *Upstream) bool {
		return u.Chain == nil || u.Chain.Datacenter != b.Datacenter || u.LocalBindPort != 0 || u.LocalBindSocketPath != ""
	})
	for _, u := range redirected {
		claim(u, slices.Concat(u.Chain.AutoVirtualIPs, u.Chain.ManualVirtualIPs)...)
	}
	for _, u := range redirected {
		if u.DestinationPeer != "" {
			continue
		}
		for _, e := range b.endpoints(EndpointKey{Datacenter: b.Datacenter, Service: u.DestinationName, Connect: true}) {
			if e.Service.Kind != catalog.TerminatingGateway {
				claim(u, e.Service.TaggedAddresses["virtual"].Address)
			}
		}
		slices.Sort(u.VirtualIPs)
	}
}

// passthroughAddresses sets Target.Passthrough. An address that was reused belongs to the most recent registration.
func (b *builder) passthroughAddresses() {
	type owner struct {
		upstream *Upstream
		target   string
		index    uint64
	}
	owners := map[string]owner{}
	for _, u := range b.Upstreams {
		for _, id := range slices.Sorted(maps.Keys(u.Targets)) {
			for _, e := range b.Endpoints[u.Targets[id].Instances] {
				if !b.dialedDirectly(u, id, e.Service) {
					continue
				}
				ip, err := netip.ParseAddr(cmp.Or(e.Service.Address, e.Node.Address))
				if old, exists := owners[ip.String()]; err == nil && (!exists || old.index < e.Service.ModifyIndex) {
					owners[ip.String()] = owner{u, id, e.Service.ModifyIndex}
				}
			}
		}
	}
	for _, u := range b.Upstreams {
		for _, address := range u.VirtualIPs {
			delete(owners, address)
		}
	}
	for _, address := range slices.Sorted(maps.Keys(owners)) {
		o := owners[address]
		t := o.upstream.Targets[o.target]
		t.Passthrough = append(t.Passthrough, address)
		o.upstream.Targets[o.target] = t
	}
}

func (b *builder) dialedDirectly(u *Upstream, targetID string, i *catalog.Instance) bool {
	t, instanceConfig := u.Chain.Targets[targetID], i.Proxy.TransparentProxy
	return t.Datacenter == b.Datacenter && i.Kind != catalog.TerminatingGateway && (t.TransparentProxy.DialedDirectly || instanceConfig != nil && instanceConfig.DialedDirectly)
}

func (b *builder) destinations() {
	for _, name := range b.allowedUpstreams(topology.UpstreamsRequest{Destinations: true}) {
		defaults := entry[configentry.ServiceSettings](b, configentry.ServiceDefaults, name).optional()
		if defaults != nil && defaults.Destination != nil {
			key := EndpointKey{Datacenter: b.Datacenter, Service: name, Connect: true}
			b.endpoints(key)
			b.Destinations = append(b.Destinations, Destination{Name: name, Defaults: defaults, Gateways: key})
		}
	}
}
