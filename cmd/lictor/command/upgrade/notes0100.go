package upgrade

func notesOf0100() []area {
	return []area{
		{"Agents, health checks and DNS", []note{
			{"closed-output", before, nil,
				"If a script ends the agent by closing its output, as `lictor agent -dev | grep -m1 running` does, stop the agent with a signal instead."},
		}},
		{"Service mesh", []note{
			{"authorizer-cluster-names", before, nil,
				"If a proxy has several ext-authz authorizers with a `URI`, update the dashboards that name their clusters, " +
					"which are now [named after their addresses](docs/mesh/extensions.md). After a rollback, restart those Envoys."},
			{"routed-names", before, nil,
				"If you export `*` to a peering with mesh traffic, delete the resolvers, routers and splitters of names that the peer should not see. " +
					"Such a name is now exported without instances too, and counts toward the peer's limit of 10,000 names."},
			{"leftover-resolvers", before, nil,
				"If a service has left the mesh of consul-k8s, delete its resolver. " +
					"Otherwise [transparent proxies](docs/mesh/envoy.md#transparent-proxy) answer calls to its cluster IP with 503, instead of passing them through."},
		}},
		{"WAN federation", []note{
			// A predicate would change the exit code for a federation that works with leftover keys, and needs no action.
			{"gateway-federation", after, nil,
				"If your servers set `connect.enable_mesh_gateway_wan_federation` and should federate through mesh gateways, " +
					"run `lictor operator gateway-federation enable` in each datacenter. " +
					"That [ends rollback](docs/operations/upgrade.md#what-ends-rollback) to 0.9.0. Until then, the key and `primary_gateways` only warn."},
			{"leftover-gateway-keys", after, nil,
				"If your datacenters connect directly, remove leftover `connect.enable_mesh_gateway_wan_federation` and `primary_gateways` " +
					"from the configuration of new datacenters. One that is founded with them uses the feature, and admits no server of 0.9.0."},
		}},
		{"Kubernetes", []note{
			// An agent shows neither the chart's values, nor whether peering.enabled and peering.mesh_by_default were set.
			{"consul-k8s-peer-mesh", before, nil,
				"If the Helm chart of consul-k8s runs your servers with `global.peering.enabled`, new peerings now carry mesh traffic, " +
					"which ends rollback to 0.8.0 and under default allow lets the peer call every exported service. " +
					"Existing peerings do not change. To limit new ones to discovery, " +
					"[set `peering.mesh_by_default` to false](docs/operations/consul-k8s.md#peer-two-clusters)."},
		}},
		{"HTTP API", []note{
			{"near-on-older-clients", during, nil,
				"If blocking queries use `?near`, upgrade their client agents soon after the servers. " +
					"On an older client agent, such a query can return whenever network coordinates change."},
		}},
	}
}
