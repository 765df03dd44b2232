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
