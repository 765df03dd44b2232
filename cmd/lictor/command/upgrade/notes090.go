package upgrade

func notesOf090() []area {
	return []area{
		{"Service mesh", []note{
			{"lua-forged-header", before, usesExtension(isLua),
				"If you copied the manual's [Lua example](docs/mesh/extensions.md#lua), copy it again. The old script could pass a forged `x-caller` header on."},
			{"authorizer-service", before, usesExtension(isExtAuthz),
				"If an [ext-authz extension](docs/mesh/extensions.md#external-authorization) calls a service, review it. " +
					"Checks now go to the split with the highest weight instead of the first. " +
					"In transparent mode, set `Required` if traffic must stop while the authorizer is not registered."},
			{"dataplane-without-watch", before, nil,
				"If consul-dataplane runs with `-server-watch-disabled` (`skipServerWatch` in consul-k8s), a server that is cut off, stalled or leaving " +
					"now [sends it away](docs/mesh/dataplane.md#when-pods-change-servers). " +
					"Its DNS has gaps of up to a minute while the quorum is lost, so make sure that applications retry or cache lookups. " +
					"Its Envoy leaves such a server reliably only from 0.10.0 on."},
			{"peer-mesh", after, usesPeering,
				"Existing peerings still serve only discovery. Before you [turn on mesh traffic](docs/mesh/peering.md#turn-mesh-traffic-on-or-off), " +
					"upgrade the agents of both clusters, and review the exports, intentions and failovers that name the peer. It ends rollback to 0.8.0."},
		}},
		{"Kubernetes", []note{
			{"consul-k8s-dataplane", before, nil,
				"If the [Helm chart of consul-k8s](docs/operations/consul-k8s.md) runs your servers, `connect.enable_dataplane` now defaults to true there. " +
					"Port 8502 then also serves logins, DNS and the bootstrap configuration of proxies. To prevent that, set it to false."},
		}},
		{"Metrics and logs", []note{
			{"agent-ca-alert", after, nil,
				"If agents use TLS, install the new [alerts](docs/operations/monitoring.md#alerts). " +
					"`LictorAgentCAExpiring` gives 30 days of notice before their CA expires."},
		}},
	}
}
