package consulexport

import (
	"cmp"
	"maps"
	"slices"

	"lictor/internal/foundation/consulversion"
	"lictor/internal/snapshot/consulsnap"
)

// writeAutopilot also writes zero settings that have a non-zero default, which Lictor's importer uses for a missing field.
func (s *source) writeAutopilot(out *encoder) {
	if s.autopilot == nil {
		return
	}
	row := fields{"CleanupDeadServers": false, "LastContactThreshold": 0, "MaxTrailingLogs": 0, "ServerStabilizationTime": 0}
	maps.Copy(row, out.fields(s.autopilot))
	out.row(consulsnap.Autopilot, row)
}

// writeMetadata writes the flags that tell Consul that intentions are config entries and that virtual IPs are in use.
func (s *source) writeMetadata(out *encoder) {
	write := func(feature consulversion.Feature, key, value string) {
		if out.version.Has(feature) {
			out.row(consulsnap.Metadata, fields{"Key": key, "Value": value, "CreateIndex": s.index, "ModifyIndex": s.index})
		}
	}
	write(consulversion.ConfigIntentions, "intention-format", "config-entry")
	write(consulversion.VirtualIPs, "virtual-ips", "true")
	write(consulversion.GatewayVirtualIPs, "virtual-ips-term-gateway", "true")
}

// writeIndexes sets Consul's query indexes to the snapshot's index, so that they do not go backwards for blocking queries.
func (s *source) writeIndexes(out *encoder) {
	local := "peer.~:"
	if !out.version.Has(consulversion.Peering) {
		local = ""
	}
	keys := []string{
		"acl-auth-methods", "acl-binding-rules", "acl-policies", "acl-roles", "acl-tokens", "checks", "config-entries",
		"coordinates", "gateway-services", "kvs", "nodes", "prepared-queries", "services", "sessions", "tombstones",
		local + "checks", local + "nodes", local + "services",
	}
	if !out.version.Has(consulversion.ConfigIntentions) {
		keys = append(keys, "connect-intentions")
	}
	if s.authority != nil {
		// The serial number counter must be above all serial numbers that Consul issued before a migration.
		keys = append(keys, "connect-ca-roots", "connect-ca-builtin-serial")
	}
	for _, n := range s.nodes {
		keys = append(keys, local+"node."+n.Node)
	}
	for _, i := range s.services {
		keys = append(keys, local+"service."+i.Service, local+"service_kind."+cmp.Or(i.Kind, "typical"))
	}
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		out.row(consulsnap.Index, fields{"Key": key, "Value": s.index})
	}
	if s.bootstrap != nil { // Without this row, anyone could bootstrap ACLs again and get a management token.
		out.row(consulsnap.Index, fields{"Key": "acl-token-bootstrap", "Value": s.bootstrap.Index})
	}
}
