package dnsserver

import (
	"slices"

	"github.com/miekg/dns"

	"lictor/catalog"
)

// preferLocality narrows healthy instances to the agent's zone, or else to its region, if enough there can answer the query.
// Otherwise it returns all of them, so locality never causes an empty response.
func (t *resolution) preferLocality(healthy []*Instance) []*Instance {
	own := t.settings.Locality
	if own == (catalog.Locality{}) {
		return healthy
	}
	candidates := t.answering(healthy)
	if len(candidates) == 0 {
		return healthy
	}
	if own.Zone != "" {
		if zone := where(candidates, func(i *Instance) bool { return i.locality() == own }); t.enough(zone) {
			return zone
		}
		t.reply.localityFallback = true
	}
	if own.Region != "" {
		if region := where(candidates, func(i *Instance) bool { return i.locality().Region == own.Region }); t.enough(region) {
			return region
		}
		t.reply.localityFallback = true
	}
	return healthy
}

// answering returns the instances that a response can hold. Except in SRV responses, host names are used only if no instance
// has an IP address of the queried type.
func (t *resolution) answering(instances []*Instance) []*Instance {
	if t.qtype == dns.TypeSRV {
		return where(instances, func(i *Instance) bool { e := t.instanceEndpoint(i); return e.host != "" || e.ip.IsValid() })
	}
	withIP := where(instances, func(i *Instance) bool {
		ip := t.instanceEndpoint(i).ip
		return ip.IsValid() && matchesType(t.qtype, ip)
	})
	if len(withIP) > 0 {
		return withIP
	}
	return where(instances, func(i *Instance) bool { return t.instanceEndpoint(i).host != "" })
}

// enough reports whether instances can take the load of a zone or region. With UseWeights, those of weight 0 take none.
func (t *resolution) enough(instances []*Instance) bool {
	serving := where(instances, func(i *Instance) bool { return !t.settings.UseWeights || weight(i) > 0 })
	return len(serving) >= max(t.settings.LocalityMinInstances, 1)
}

// locality returns the service's locality, which defaults to its node's.
func (i *Instance) locality() catalog.Locality {
	for _, l := range []*catalog.Locality{i.Service.Locality, i.Node.Locality} {
		if l != nil && *l != (catalog.Locality{}) {
			return *l
		}
	}
	return catalog.Locality{}
}

func where(instances []*Instance, match func(*Instance) bool) []*Instance {
	return slices.DeleteFunc(slices.Clone(instances), func(i *Instance) bool { return !match(i) })
}
