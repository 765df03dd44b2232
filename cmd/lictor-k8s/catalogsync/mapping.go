package catalogsync

import (
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
)

// A desired is what the catalog should have for one Service. The zero value means nothing.
type desired struct {
	service *service
	targets []target
	// invalid is the error of the annotations. If it is set, the targets have only their addresses, locality and readiness.
	invalid error
}

// A target is a desired instance, without an ID.
type target struct {
	instance
	ready bool
	// portUnknown means that the EndpointSlice lacks the port, as it does for a moment after the port is renamed.
	portUnknown bool
}

// A backend is a pod, node or load balancer that receives a Service's traffic.
type backend struct {
	address  string
	second   string // its address in the other IP family, if any
	ports    []port
	locality locality
	ready    bool
}

// mapService returns the instances of a Service, which may be nil. It is a pure function.
func (r *rules) mapService(s *service, endpointSlices []*endpointSlice, nodes map[key]*node) desired {
	if s == nil {
		return desired{}
	}
	selected, selectErr := r.selects(s)
	if !selected {
		return desired{}
	}
	set, err := r.settings(s)
	d := desired{service: s, invalid: errors.Join(selectErr, err)}
	type location struct {
		address string
		port    int
	}
	seen := map[location]int{}
	for _, b := range r.backends(s, endpointSlices, nodes) {
		t := set.target(b, len(s.ports) > 0)
		at := location{t.Address, t.Port}
		i, repeated := seen[at]
		switch {
		case !repeated:
			seen[at] = len(d.targets)
			d.targets = append(d.targets, t)
		case t.ready: // a new pod has the address of one that is terminating
			d.targets[i] = t
		}
	}
	return d
}

func (r *rules) backends(s *service, endpointSlices []*endpointSlice, nodes map[key]*node) []backend {
	pods := mergeEndpoints(s, endpointSlices, nodes)
	anyReady := slices.ContainsFunc(pods, func(p pod) bool { return p.ready })
	switch {
	case s.kind == corev1.ServiceTypeExternalName:
		return fixedBackends(s, []string{s.externalName}, true)
	case len(s.externalIPs) > 0:
		// Without a selector or an EndpointSlice, the Service only names an outside address, whose health Kubernetes does not know.
		return fixedBackends(s, s.externalIPs, anyReady || (!s.hasSelector && len(endpointSlices) == 0))
	case s.kind == corev1.ServiceTypeLoadBalancer && !r.loadBalancerPod:
		return fixedBackends(s, s.ingress, anyReady)
	case s.kind == corev1.ServiceTypeNodePort:
		return r.nodeBackends(s, pods, nodes)
	case s.kind != corev1.ServiceTypeLoadBalancer && !r.clusterIP:
		return nil
	}
	var out []backend
	for _, p := range pods {
		out = append(out, p.backend)
	}
	return out
}

func fixedBackends(s *service, addresses []string, ready bool) []backend {
	var out []backend
	for _, address := range addresses {
		out = append(out, backend{address: address, ports: s.ports, ready: ready})
	}
	return out
}

// nodeBackends returns a backend for each pod, at the address of its node. mapService merges those of one node.
func (r *rules) nodeBackends(s *service, pods []pod, nodes map[key]*node) []backend {
	var out []backend
	for _, p := range pods {
		n := nodes[key{Name: p.node}]
		if n == nil {
			continue
		}
		addresses := n.external
		if r.nodeAddress == internalOnly || (r.nodeAddress == externalFirst && len(addresses) == 0) {
			addresses = n.internal
		}
		if len(addresses) == 0 {
			continue
		}
		preferred := slices.IndexFunc(addresses, func(a string) bool { return familyOf(a) == s.family })
		out = append(out, backend{address: addresses[max(preferred, 0)], ports: s.nodePorts, locality: p.locality, ready: p.ready})
	}
	return out
}

type pod struct {
	backend
	node, family string
}

// mergeEndpoints returns each pod once. A pod appears in one slice for each IP family, and can be in two slices of one family
// while it moves between them. Then it is ready only if both say so.
func mergeEndpoints(s *service, endpointSlices []*endpointSlice, nodes map[key]*node) []pod {
	var primary, secondary []*endpointSlice
	for _, slice := range endpointSlices {
		if slice.family == s.family {
			primary = append(primary, slice)
		} else {
			secondary = append(secondary, slice)
		}
	}
	var pods []pod
	seen := map[string][]int{} // indexes in pods
	for _, slice := range append(primary, secondary...) {
		for _, e := range slice.endpoints {
			id := cmp.Or(e.pod, e.address)
			same := slices.IndexFunc(seen[id], func(i int) bool { return pods[i].address == e.address && slices.Equal(pods[i].ports, slice.ports) })
			switch {
			case same >= 0:
				p := &pods[seen[id][same]]
				p.ready = p.ready && e.ready
			case len(seen[id]) > 0 && pods[seen[id][0]].family != slice.family:
				for _, i := range seen[id] {
					pods[i].second = e.address
				}
			default:
				b := backend{address: e.address, ports: slice.ports, ready: e.ready}
				if n := nodes[key{Name: e.node}]; n != nil {
					b.locality = n.locality
				}
				b.locality.Zone = cmp.Or(e.zone, b.locality.Zone)
				seen[id] = append(seen[id], len(pods))
				pods = append(pods, pod{backend: b, node: e.node, family: slice.family})
			}
		}
	}
	return pods
}

func (set *settings) target(b backend, needsPort bool) target {
	t := target{instance: set.template, ready: b.ready}
	t.Address, t.Port, t.Locality = b.address, set.portNumber, b.locality
	if i := slices.IndexFunc(b.ports, func(p port) bool { return p.name == set.portName }); t.Port == 0 && i >= 0 {
		t.Port = b.ports[i].number
	}
	t.portUnknown = needsPort && t.Port == 0
	if b.second != "" {
		t.TaggedAddresses = map[string]taggedAddress{familyTag(b.address): {b.address, t.Port}, familyTag(b.second): {b.second, t.Port}}
	}
	t.Meta = map[string]string{}
	maps.Copy(t.Meta, set.template.Meta)
	t.addMeta(metaZone, b.locality.Zone)
	for _, p := range b.ports {
		if p.name != "" {
			t.addMeta("port-"+p.name, strconv.Itoa(p.number))
		}
	}
	return t
}

// addMeta adds derived metadata if there is room, and no annotation has set the key.
func (i *instance) addMeta(name, value string) {
	if _, set := i.Meta[name]; !set && value != "" && len(i.Meta) < maxMetaPairs {
		i.Meta[name] = value
	}
}

func familyOf(address string) string {
	if ip, err := netip.ParseAddr(address); err == nil && ip.Is6() {
		return string(corev1.IPv6Protocol)
	}
	return string(corev1.IPv4Protocol)
}

// familyTag returns the tagged address from which DNS answers A or AAAA queries.
func familyTag(address string) string {
	if familyOf(address) == string(corev1.IPv6Protocol) {
		return "lan_ipv6"
	}
	return "lan_ipv4"
}
