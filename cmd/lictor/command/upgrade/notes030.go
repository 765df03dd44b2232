package upgrade

import "lictor/internal/mesh/configentry"

func notesOf030() []area {
	return []area{
		{"Network", []note{
			{"listen-ipv6", before, bindsAllAddresses,
				"Review firewall rules: with `bind_addr = \"0.0.0.0\"`, ports 8300 to 8302 also listen on IPv6."},
			{"source-address", before, bindsOneAddress,
				"Review firewall rules: with a specific `bind_addr`, connections to other agents come from that address."},
		}},
		{"ACLs", []note{
			{"recovery-token", before, lacksRecoveryToken,
				"With ACLs, set `acl.tokens.agent_recovery` on client agents. A restarted server verifies no token for them until it has caught up with a leader."},
			{"catalog-node-read", before, policies("policies that do not grant every node", hidesNodes),
				"Grant `node:read` to tokens that read `/v1/catalog/services`, watch `services` or sort with `near=NODE`. Services on hidden nodes are no longer " +
					"listed."},
			{"deny-imported", before, allOf(usesPeering, policies("policies that deny a service or node", deniesServiceOrNode)),
				"Review `deny` rules for names that are also imported from a peer. They now hide the imported service or node."},
		}},
		{"DNS", []note{
			{"lan-addresses", before, anyOf(hasNodesWithOtherLANAddress, hasInstancesWithOtherLANAddress),
				"Correct or remove outdated `lan_ipv4` and `lan_ipv6` tagged addresses. DNS now prefers them to the registered address."},
		}},
		{"KV", []note{
			{"kv-history-limits", during, usesKVHistory,
				"Pass every limit to `kv history-config enable`. A 0.2.0 leader or CLI resets those that you omit."},
		}},
		{"Service mesh", []note{
			{"proxy-defaults-listener", before, entries("proxy-defaults that would be refused", configentry.ProxyDefaults, isRefusedByAPI),
				"Correct a [malformed bind address or listener override](docs/mesh/envoy.md#invalid-settings) in programs that write `proxy-defaults`. The API " +
					"refuses it."},
			{"new-secondary-ca", after, nil,
				"A new secondary datacenter uses its own CA root until the primary is finalized, unless the primary already signs intermediates."},
		}},
		{"Windows", []note{
			{"windows-recovery", after, nil,
				"On Windows, run the `sc.exe failure` and `failureflag` [commands](docs/operations/windows.md#run-as-a-service) for existing services."},
		}},
	}
}
