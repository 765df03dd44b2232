package consulexport

import (
	"maps"
	"net"
	"strings"

	"lictor/catalog"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/configentry"
	"lictor/internal/snapshot/consulsnap"
)

// writeCatalog writes one registration for each node, service and check, and then the network coordinates.
func (s *source) writeCatalog(out *encoder) {
	nodes := make(map[string]fields, len(s.nodes))
	for _, n := range s.nodes {
		node := out.fields(n)
		node["NodeMeta"] = node["Meta"]
		delete(node, "Meta")
		nodes[strings.ToLower(n.Node)] = node
		out.row(consulsnap.Register, node)
	}
	// Every registration repeats the node, because restoring it overwrites the node.
	register := func(node, field string, value any) {
		row := maps.Clone(nodes[strings.ToLower(node)])
		if row == nil {
			out.omitted["Services and checks of unregistered nodes"]++
			return
		}
		row[field] = out.fields(value)
		out.row(consulsnap.Register, row)
	}
	key := func(node, id string) string { return strings.ToLower(node + "\x00" + id) }
	linked := s.linkedAddresses(out)
	exported := make(map[string]bool, len(s.services))
	for _, service := range s.services {
		if service.Meta[catalog.LeaderTaskMeta] != "" {
			out.omitted["Status services of scheduled backups"]++
			continue
		}
		if !out.version.Has(serviceKindFeatures[service.Kind]) {
			out.omitted["Services of kind "+service.Kind]++
			continue
		}
		exported[key(service.Node, service.ID)] = true
		if len(service.Ports) > 0 && out.version.Has(consulversion.NamedPorts) {
			service.Port = 0 // Consul does not allow both
		}
		register(service.Node, "Service", withLinkedAddresses(service, linked))
	}
	for _, check := range s.checks {
		if check.ServiceID == "" || exported[key(check.Node, check.ServiceID)] {
			if check.Type == "session" && !out.version.Has(consulversion.SessionChecks) {
				out.omitted["Updates of session checks (the checks keep their status)"]++
			}
			register(check.Node, "Check", withoutThresholds(check, out))
		}
	}
	for _, c := range s.coordinates {
		out.row(consulsnap.Coordinates, []any{out.fields(c)})
	}
}

// withoutThresholds drops the status thresholds of an external check, which Consul's catalog does not have.
func withoutThresholds(c *catalog.Check, out *encoder) *catalog.Check {
	if !c.Definition.HasThresholds() {
		return c
	}
	out.omitted["Status thresholds of external checks"]++
	row := *c
	row.Definition.DropThresholds()
	return &row
}

// linkedTag starts the tagged addresses in which a terminating gateway has the virtual IPs of its services. Consul stores them,
// whereas Lictor derives them on each read.
const linkedTag = "consul-virtual:"

// linkedAddresses returns those tagged addresses for each terminating gateway, by its name in lower case.
func (s *source) linkedAddresses(out *encoder) map[string]map[string]catalog.ServiceAddress {
	if !out.version.Has(consulversion.GatewayVirtualIPs) {
		return nil
	}
	virtualIPs := make(map[string]string, len(s.virtualIPs))
	for _, v := range s.virtualIPs {
		virtualIPs[strings.ToLower(v.Service)] = v.Address()
	}
	gateways := map[string]map[string]catalog.ServiceAddress{}
	for _, entry := range s.entries {
		if entry.Kind != configentry.TerminatingGateway {
			continue
		}
		content, err := entry.Content()
		if err != nil {
			out.check(err)
			continue
		}
		tagged := map[string]catalog.ServiceAddress{}
		for _, service := range content.(*configentry.Terminating).Services {
			if ip := virtualIPs[strings.ToLower(service.Name)]; ip != "" {
				tagged[linkedTag+service.Name] = catalog.ServiceAddress{Address: ip}
			}
		}
		gateways[strings.ToLower(entry.Name)] = tagged
	}
	return gateways
}

// withLinkedAddresses replaces the linked addresses of a terminating gateway. Those left from an import may be outdated.
func withLinkedAddresses(service *catalog.Instance, linked map[string]map[string]catalog.ServiceAddress) *catalog.Instance {
	if service.Kind != catalog.TerminatingGateway {
		return service
	}
	gateway := *service
	gateway.TaggedAddresses = map[string]catalog.ServiceAddress{}
	for tag, address := range service.TaggedAddresses {
		if !strings.HasPrefix(tag, linkedTag) {
			gateway.TaggedAddresses[tag] = address
		}
	}
	maps.Copy(gateway.TaggedAddresses, linked[strings.ToLower(service.Service)])
	return &gateway
}

// writeVirtualIPs writes the assigned and the free virtual IPs, and the counter from which Consul allocates new ones.
func (s *source) writeVirtualIPs(out *encoder) {
	if !out.version.Has(consulversion.VirtualIPs) {
		if len(s.virtualIPs) > 0 {
			out.omitted["Virtual IPs"] = len(s.virtualIPs)
		}
		return
	}
	var highest uint32
	for _, v := range s.virtualIPs {
		highest = max(highest, v.Number)
		if len(v.Manual) > 0 && !out.version.Has(consulversion.ManualVirtualIPs) {
			out.omitted["Manual virtual IPs"] += len(v.Manual)
			v.Manual = nil
		}
		out.row(consulsnap.VirtualIP, fields{"Service": fields{"ServiceName": fields{"Name": v.Service}},
			"IP": ipOffset(v.Number), "ManualIPs": v.Manual, "CreateIndex": s.index, "ModifyIndex": s.index})
	}
	for _, free := range s.freeIPs {
		highest = max(highest, free.Number)
		out.row(consulsnap.FreeVirtualIP, fields{"IP": ipOffset(free.Number)})
	}
	if highest > 0 {
		out.row(consulsnap.FreeVirtualIP, fields{"IP": ipOffset(highest), "IsCounter": true})
	}
}

// ipOffset encodes an offset from 240.0.0.0 as a 16-byte address.
func ipOffset(n uint32) []byte { return net.IPv4(byte(n>>24), byte(n>>16), byte(n>>8), byte(n)) }

func (s *source) writeSessions(out *encoder) {
	for _, session := range s.sessions {
		out.row(consulsnap.Session, out.fields(session))
	}
}

func (s *source) writeQueries(out *encoder) {
	for _, query := range s.queries {
		out.row(consulsnap.PreparedQuery, out.fields(query))
	}
}
