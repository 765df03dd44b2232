package summary

import (
	"cmp"
	"strings"

	"lictor/catalog"
)

// A placement is a service on a node.
type placement struct{ node, service string }

// findSidecars groups the sidecar proxies by their node and destination.
func findSidecars(entries []*catalog.Entry) (sidecars map[placement][]*catalog.Entry) {
	for _, e := range entries {
		if destination := e.Service.Destination(); destination != "" && destination != e.Service.Service {
			if sidecars == nil {
				sidecars = map[placement][]*catalog.Entry{}
			}
			at := placement{e.Node.Node, destination}
			sidecars[at] = append(sidecars[at], e)
		}
	}
	return sidecars
}

// servesInstance reports whether a sidecar belongs to an instance of its destination on its node. One that names no instance
// belongs to all.
func servesInstance(sidecar, instance *catalog.Instance) bool {
	id := sidecar.Proxy.DestinationServiceID
	return id == "" || strings.EqualFold(id, instance.ID)
}

// add counts an instance, given the sidecars of its service on its node.
func (h *InstanceHealth) add(instance *catalog.Entry, sidecars []*catalog.Entry) {
	v := verdictOf(instance.Checks)
	for _, sidecar := range sidecars {
		if servesInstance(sidecar.Service, instance.Service) {
			v = v.and(verdictOf(sidecar.Checks).ofSidecar())
		}
	}
	h.count(v)
}

func (h *InstanceHealth) count(v verdict) {
	switch v.health {
	case maintenance:
		h.Maintenance++
		h.MaintenanceReason = cmp.Or(h.MaintenanceReason, v.reason)
	case sidecarDrained:
		h.Maintenance++
		h.SidecarDrained++
		h.MaintenanceReason = cmp.Or(h.MaintenanceReason, v.reason)
	case critical:
		h.Critical++
	case warning:
		h.Warning++
	case passing:
		h.Passing++
	default:
		h.Unchecked++
	}
}

// tally returns the counts by health. It is zero for nil.
func (h *InstanceHealth) tally() healthTally {
	if h == nil {
		return healthTally{}
	}
	return healthTally{critical: h.Critical, warning: h.Warning, maintenance: h.Maintenance - h.SidecarDrained,
		sidecarDrained: h.SidecarDrained, passing: h.Passing, unchecked: h.Unchecked}
}

// A health is the status of a node, an instance or a service. Lists show the lowest first.
type health uint8

const (
	critical health = iota
	warning
	maintenance
	sidecarDrained // DNS still returns the instance
	passing
	unchecked
)

// healthNames has the name of each health in the API.
var healthNames = [...]string{catalog.Critical, catalog.Warning, catalog.Maintenance, "sidecar-drained", catalog.Passing, "empty"}

// healthOf returns the worst status of the checks. Maintenance takes precedence, because checks are expected to fail during it.
func healthOf(checks []*catalog.Check) health {
	worst := unchecked
	for _, c := range checks {
		switch {
		case isMaintenance(c):
			return maintenance
		case c.Status == catalog.Passing:
			worst = min(worst, passing)
		case c.Status == catalog.Warning:
			worst = min(worst, warning)
		default:
			worst = critical
		}
	}
	return worst
}

func isMaintenance(c *catalog.Check) bool {
	return c.CheckID == "_node_maintenance" || strings.HasPrefix(c.CheckID, "_service_maintenance:")
}
