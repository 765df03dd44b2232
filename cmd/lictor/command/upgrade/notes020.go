package upgrade

import "lictor/internal/mesh/configentry"

func notesOf020() []area {
	return []area{
		{"Agents", []note{
			{"grpc-ports", before, opensGRPCPorts,
				"Servers open [port 8503](docs/mesh/envoy.md#ports) on `client_addr`, and all agents open their configured `ports.grpc` and `ports.grpc_tls`. " +
					"Review firewall rules, and set unwanted or conflicting ports to `-1`. Nomad schedules mesh jobs on agents with a gRPC port."},
			{"container-variables", before, nil,
				"In [containers](docs/operations/containers.md), review `CONSUL_LOCAL_CONFIG`, `CONSUL_BIND_INTERFACE`, `CONSUL_CLIENT_INTERFACE` and " +
					"`/consul/config`. 0.1.0 ignored them."},
			{"metric-labels", before, nil,
				"Update dashboards for the [`path` label](docs/reference/metrics.md#names), and alerts that match log messages."},
			{"add-old-server", after, nil,
				"Add a 0.1.0 server only if you could [roll back](docs/operations/upgrade.md#roll-back) to it."},
			{"registration-files", after, nil,
				"Before you [go back to a Consul client](docs/operations/migrating.md#replace-a-client-agent), register the services and checks from 0.1.0 again. " +
					"Agents read the registration files of 0.1.0, but Consul does not."},
			{"garbage-collection", after, nil,
				"Large heaps are collected more often, which [trades CPU for memory](docs/reference/performance.md#large-changing-state). `GOGC=50` restores the " +
					"earlier headroom."},
		}},
		{"ACLs", []note{
			{"policy-keywords", before, policies("policies with capitalized keywords", hasCapitalizedKeyword),
				"Review policies with capitalized keywords, such as `Key_Prefix` or `Operator = \"write\"`. They take effect, including grants."},
			{"bound-audiences", before, anyOf(hasJWTMethodWithoutAudiences, hasAutoConfigWithoutAudiences),
				"Set `BoundAudiences` (`bound_audiences` for `auto_config`) if your JWTs carry `aud`, unless you use OIDC discovery."},
			{"lower-case", during, nil,
				"Use lower case for policy keywords and levels, and for the `protocol` key of `proxy-defaults`."},
		}},
		{"Checks, DNS and HTTP API", []note{
			{"docker-checks", before, checks("Docker checks", hasDockerType, isDockerCheck),
				"Change Docker checks that rely on a shell to `args = [\"sh\", \"-c\", \"...\"]`."},
			{"dns-namespaces", before, nil,
				"Remove `.default.ns` and `.default.ap` from DNS names."},
			{"semaphore-prefix", before, nil,
				"Stop all holders of a `lock -n` semaphore whose prefix contains `//`."},
			{"reverse-proxy-paths", before, nil,
				"If a reverse proxy restricts API paths, add rules for `/v1/watch`, `/v1/kv-history/` and `/v1/internal/ui/`, which serve KV and catalog data."},
		}},
		{"Service mesh", []note{
			{"shared-ca-root", before, isFederated,
				"With `primary_datacenter`, secondaries will [move to the primary's CA root and trust domain](docs/mesh/ca.md#moving-to-the-primarys-root). " +
					"Update anything that pins the trust domain. The replication token needs `operator:write`."},
			{"bootstrap-entries", before, bootstrapsRefusedEntry,
				"Fix `config_entries.bootstrap` entries that `lictor validate` warns about. They are still bootstrapped, but the API rejects them."},
			{"expose-checks", before, services("proxies with expose.checks", exposesChecks),
				"Unset `expose.checks` on proxies that are not Envoy: checks are sent to the proxy."},
			{"terminating-gateway-ips", after, entries("terminating gateways", configentry.TerminatingGateway, nil),
				"Write terminating-gateway entries again to assign virtual IPs. A secondary datacenter assigns them only if the entry changed."},
		}},
	}
}
