package catalog

import (
	"maps"
	"strings"

	"lictor/internal/state"
)

// Gateways maps gateways to services. Each method watches what it reads and returns the index for blocking queries.
type Gateways interface {
	// ServicesOf lists the services of a gateway, sorted by name and port.
	ServicesOf(tx *state.Tx, gateway string) (services []*GatewayService, index uint64)
	// GatewaysFor lists the gateways of a kind, IngressGateway or TerminatingGateway, that route to a service.
	GatewaysFor(tx *state.Tx, kind, service string) (gateways []string, index uint64)
	// Linked lists the services that a terminating gateway names explicitly.
	Linked(tx *state.Tx, gateway string) (services []string, index uint64)
}

// withLinkedVirtualIPs returns a copy of a terminating gateway with the tagged address "consul-virtual:SERVICE" for
// each of its services. The addresses are not stored, so anti-entropy sync never sees them.
func (s *Service) withLinkedVirtualIPs(tx *state.Tx, gateway *Instance) (*Instance, uint64) {
	const prefix = virtualTag + ":"
	result := *gateway
	result.TaggedAddresses = maps.Clone(gateway.TaggedAddresses)
	// An instance restored from a Consul snapshot has stored addresses, which may be outdated.
	maps.DeleteFunc(result.TaggedAddresses, func(tag string, _ ServiceAddress) bool { return strings.HasPrefix(tag, prefix) })
	services, index := s.Gateways.Linked(tx, gateway.Service)
	for _, service := range services {
		v, at := FindVirtualIP(tx, service)
		index = max(index, at)
		if v == nil {
			continue
		}
		if result.TaggedAddresses == nil {
			result.TaggedAddresses = map[string]ServiceAddress{}
		}
		result.TaggedAddresses[prefix+service] = ServiceAddress{Address: v.Address()}
	}
	if len(services) > 0 && result.Meta == nil { // Consul returns {} for a gateway with linked services
		result.Meta = map[string]string{}
	}
	return &result, index
}

// Presence describes which instances a service has.
type Presence struct {
	Registered bool // any instance
	Plain      bool // an instance that is not a proxy, a gateway, mesh-native or a server
	Mesh       bool // a sidecar proxy or a mesh-native instance
}

// PresenceOf returns the Presence of a service and the index of its instances and proxies, which it watches.
func PresenceOf(tx *state.Tx, service string) (Presence, uint64) {
	unwatched := tx.Unwatched()
	p := Presence{Mesh: instances.First(unwatched, "connect", state.FoldKey(service)) != nil}
	for i := range instances.Each(unwatched, "service", state.FoldKey(service)) {
		p.Registered = true
		if p.Plain = i.Kind == "" && !i.Connect.Native && !strings.EqualFold(service, "consul"); p.Plain {
			break
		}
	}
	return p, max(watchIndex(tx, serviceIndex, service, instances.Name()), watchIndex(tx, connectIndex, service, instances.Name()))
}

// MeshServiceNames lists the services that have a sidecar proxy or a mesh-native instance, in order, and returns the
// index at which any instance last changed.
func MeshServiceNames(tx *state.Tx) ([]string, uint64) {
	var names []string
	for i := range instances.Prefix(tx.Unwatched(), "connect", "") {
		if name := i.Destination(); len(names) == 0 || !strings.EqualFold(name, names[len(names)-1]) {
			names = append(names, name)
		}
	}
	return names, tx.Changed(instances.Name())
}
