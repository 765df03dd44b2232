package summary

import (
	"cmp"
	"slices"
	"strings"

	"lictor/catalog"
)

// setInstanceHealth sets InstanceHealth in each summary, from the entries of one cluster that it was built from.
func setInstanceHealth(all aggregates, entries []*catalog.Entry) {
	sidecars := findSidecars(entries)
	for _, a := range all {
		a.InstanceHealth = new(InstanceHealth)
	}
	for _, e := range entries {
		all[e.Service.Service].InstanceHealth.add(e, sidecars[placement{e.Node.Node, e.Service.Service}])
	}
}

// instanceHealthOf counts instances that come without their sidecar proxies.
func instanceHealthOf(instances []*catalog.Entry) *InstanceHealth {
	h := new(InstanceHealth)
	for _, e := range instances {
		h.add(e, nil)
	}
	return h
}

// A placement is a service on a node.
type placement struct{ node, service string }

// findSidecars groups the sidecar proxies by their node and destination.
func findSidecars(entries []*catalog.Entry) map[placement][]*catalog.Entry {
	sidecars := map[placement][]*catalog.Entry{}
	for _, e := range entries {
		if destination := e.Service.Destination(); destination != "" && destination != e.Service.Service {
			at := placement{e.Node.Node, destination}
			sidecars[at] = append(sidecars[at], e)
		}
	}
	return sidecars
}

// add counts an instance. A sidecar that names no instance applies to all instances of its destination on the node.
func (h *InstanceHealth) add(instance *catalog.Entry, sidecars []*catalog.Entry) {
	checks := instance.Checks
	for _, sidecar := range sidecars {
		if id := sidecar.Service.Proxy.DestinationServiceID; id == "" || strings.EqualFold(id, instance.Service.ID) {
			checks = slices.Concat(checks, sidecar.Checks)
		}
	}
	maintenance := slices.IndexFunc(checks, isMaintenance)
	switch {
	case maintenance >= 0:
		h.Maintenance++
		h.MaintenanceReason = cmp.Or(h.MaintenanceReason, checks[maintenance].Notes)
	case slices.ContainsFunc(checks, func(c *catalog.Check) bool { return c.Status != catalog.Passing && c.Status != catalog.Warning }):
		h.Critical++
	case slices.ContainsFunc(checks, func(c *catalog.Check) bool { return c.Status == catalog.Warning }):
		h.Warning++
	case len(checks) > 0:
		h.Passing++
	default:
		h.Unchecked++
	}
}

func isMaintenance(c *catalog.Check) bool {
	return c.CheckID == "_node_maintenance" || strings.HasPrefix(c.CheckID, "_service_maintenance:")
}
