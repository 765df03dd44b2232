package upgrade

import "lictor/internal/quota"

func notesOf040() []area {
	return []area{
		{"Servers", []note{
			{"settings-must-agree", before, anyOf(isFederated, replicatesKV, schedulesBackups),
				"Give all servers the same [`primary_datacenter`, `kv_replication` and `snapshot_agent`](docs/operations/deployment.md#settings-that-must-agree). " +
					"The leader's settings alone no longer start replication or lower `retain`."},
			{"finalize-0.4.0", after, awaitsFinalization,
				"[Finalize](docs/operations/upgrade.md#finalize), even if you finalized 0.3.0, and check that the command names 0.4.0 or later. A 0.3.0 leader " +
					"finalizes only its own release, and reports success if that is already done."},
			{"stalled-server", after, nil,
				"Blocking queries and streams sent directly to a [stalled server](docs/operations/troubleshooting.md#a-server-has-stalled) fail with status 500. " +
					"Retry them, on another server if possible."},
		}},
		{"Kubernetes", []note{
			{"kubernetes-manifest", before, nil,
				"With [`dist/kubernetes.yaml`](docs/operations/kubernetes.md#without-helm), set both `image` fields, and apply it as a user who can create a " +
					"Role. Wait with `kubectl rollout status deployment/lictor-controller` instead of `statefulset/lictor`. Edits of `server.hcl` in its ConfigMap go " +
					"into `agent.json`. For server-side apply, first run `kubectl patch statefulset lictor -p " +
					"'{\"spec\":{\"updateStrategy\":{\"type\":\"OnDelete\",\"rollingUpdate\":null}}}'`."},
		}},
		{"Health checks", []note{
			{"h2ping-tls", before, checks("plaintext H2PING checks", mayBeH2PING, isPlaintextH2PING),
				"Add `\"H2PingUseTLS\": false` to catalog registrations of plaintext H2PING checks. Stored checks are unchanged, but one that is registered again " +
					"without the field uses TLS."},
			{"external-check-timeout", before, usesExternalChecks,
				"Lower the `Timeout` of external checks that must fail quickly: the servers [repeat the first run that gets no " +
					"response](docs/reference/health.md#thresholds-and-deregistration)."},
			{"external-check-cidrs", during, usesExternalChecks,
				"Keep `external_checks.allowed_cidrs` equal on all servers. A 0.3.0 server neither gives up checks nor takes over refused ones, and deregisters a " +
					"target that its list refuses. While one leads, no refused check moves."},
			{"health-history-settings", during, nil,
				"Keep `health_history` equal on all servers. A 0.3.0 leader still applies its own settings. A 0.4.0 leader disables or shrinks the history only " +
					"once all servers are upgraded."},
			{"health-event-order", after, nil,
				"In programs, sort health events by `Index`: their `Time` goes back when a leader's clock is corrected. From then on, 0.3.0 client agents can " +
					"return events before `since`."},
			{"check-url-credentials", after, hasSecretInCheckURL,
				"Change any password or token that is part of a check's URL. Earlier releases showed it in the check's output, and it remains in older health " +
					"events and snapshots."},
		}},
		{"DNS and watches", []note{
			{"dns-weights", before, allOf(services("services with weights", isWeighted), sendsOneAddressByWeight),
				"With `dns_config.use_weights`, a service that sets weights gets one address per response. Set `a_record_limit` if its clients need more."},
			{"singleton-watch-retries", before, usesSingletonWatches,
				"Make the HTTP handlers of singleton watches tolerate repeats, or respond with a 4xx status to a result that they reject. Timeouts, 408, 429 and " +
					"5xx are now retried."},
		}},
		{"Cluster registration", []note{
			{"cluster-registration-move", before, usesClusterRegistration,
				"Before a service [moves to the cluster](docs/guides/cluster-registration.md#switch-existing-services-over), remove its sidecar and its separate " +
					"script, Docker and alias checks. They were dropped silently, and now make the registration fail."},
			{"cluster-registration-agents", during, usesClusterRegistration,
				"Upgrade every agent with `cluster_registration`. Older ones do not report to the leader that they can forward " +
					"[heartbeats](docs/guides/cluster-registration.md)."},
			{"cluster-registration-restore", after, usesClusterRegistration,
				"If you restore a snapshot into a new cluster, register the [cluster registrations without " +
					"checks](docs/reference/cluster-registration.md#snapshot-restores) again. They are critical until then."},
		}},
		{"Quotas and rate limits", []note{
			{"quota-set-prefix", before, nil,
				"In scripts, give `quota set` the flag `-key-prefix=` or `-service-prefix=` to enforce a limit on everything."},
			{"quota-wildcard", before, quotas("quotas whose prefix ends in *", hasWildcardPrefix),
				"Remove a `*` from the end of a quota's prefix: such a quota can no longer be saved."},
			{"retry-after", before, anyOf(quotas("quotas for tokens", (*quota.Quota).LimitsTokens), enforcesRequestLimits),
				"A command that gets a 429 with `Retry-After` now retries for up to a minute. Run it under `timeout` if a script needs it to fail sooner."},
			{"write-rates", before, anyOf(quotas("quotas with MaxWriteRate", hasWriteRate), limitsWriteRate),
				"Leave room for certificates and coordinate updates in `MaxWriteRate` and in the write rates of `limits.request_limits`. They counted as reads."},
			{"default-token-quota", during, quotas("default quotas for tokens", isDefaultTokenQuota),
				"Give the agent and DNS tokens their own, higher [quota](docs/reference/quotas.md#token-quotas) until all agents are upgraded. A default quota " +
					"applies to the DNS lookups, syncs and coordinate updates of older agents."},
			{"quota-tombstones", after, quotas("quotas with MaxBytes", hasSizeLimit),
				"Raise `MaxBytes` of a KV quota under which more than about a million distinct keys are deleted in 20 minutes. Its " +
					"[tombstones](docs/reference/quotas.md#size-quotas) now have a bound."},
		}},
		{"KV", []note{
			{"rollback-live-keys", after, usesKVHistory,
				"Add `-include-live` to `kv rollback -recurse`, or `live=include` to a plan request, where [keys with a lock or a " +
					"TTL](docs/reference/kv-history.md#keys-of-live-processes) must be rolled back. The CLI of 0.3.0 lists such keys under \"History does not reach " +
					"back far enough\", and exits with 2. Use `-from-snapshot` for a target before a snapshot restore."},
			{"held-overwrites", after, usesKVHistory,
				"Leave memory for [held overwrites](docs/reference/kv-history.md#how-long-a-delete-can-be-undone): up to 128 MiB for each prefix with KV history, " +
					"or half its `MaxBytes` if that is more."},
		}},
		{"ACLs and HTTP API", []note{
			{"empty-durations", before, nil,
				"Send `\"0s\"` instead of `\"\"` to turn off `LockDelay`, `LastContactThreshold` or `ServerStabilizationTime`. Omit the field for its default."},
			{"namespaces", before, nil,
				"Remove namespaces and partitions other than `default` from files for `kv import`, config entries and intentions."},
			{"strict-permissions", after, lacksStrictPermissions,
				"Consider [`acl.enable_strict_permissions`](docs/operations/security.md#strict-permissions), which is off in existing configurations. Older " +
					"releases do not know the key."},
		}},
		{"Service mesh", []note{
			{"builtin-proxy-protocol", before, allOf(services("sidecar proxies", isSidecar), hasL7Services),
				"[Built-in proxies](docs/mesh/proxy.md) now parse the traffic of `http`, `http2` and `grpc` services. **Set the protocol to `tcp` before you " +
					"upgrade the proxies of a service that speaks something else, or uses `CONNECT` or upgrades other than WebSocket,** and those of its callers. " +
					"From 0.5.0 on, that is needed only if its server speaks first or it has a router. Also check services that get their protocol from `proxy-defaults`."},
			{"builtin-proxy-settings", before, services("sidecar proxies", isSidecar),
				"Review the settings that built-in proxies ignored and now apply: routers, retries, timeouts, limits, load balancing, passive health checks (on " +
					"by default), path normalization, `AccessLogs`, and `envoy_prometheus_bind_addr`, which opens a port. An intention with `Permissions` used to " +
					"deny its source, and now allows what it lists."},
			{"ca-cross-signing", before, nil,
				"Remove `ForceWithoutCrossSigning` and `-force-without-cross-signing` from CA rotations that need the cross-signature. Older leaders ignore them, " +
					"and now they [take effect](docs/mesh/ca.md#root-rotation)."},
			{"ca-settings", before, hasUnusableCASettings,
				"Correct a `connect.ca_provider`, `ca_config.private_key` or `ca_config.root_cert` that causes a warning. A new datacenter no longer falls back " +
					"to a generated root: it [signs nothing](docs/reference/ca.md#settings), or uses Vault if that is configured. An existing CA is kept; move it to " +
					"Vault with [`set-config`](docs/mesh/ca.md#use-vault)."},
			{"consul-secondaries", before, allOf(isFederated, isPrimaryOfConsul),
				"In a primary datacenter with Consul secondaries, repair the [config entries that Consul " +
					"rejects](docs/operations/datacenters.md#config-entries-that-consul-rejects). Such writes are refused after the upgrade."},
			{"builtin-proxy-metadata", after, services("sidecar proxies", isSidecar),
				"Sidecars that run the built-in proxy get the catalog metadata `lictor-builtin-proxy`. `troubleshoot service` exits with 1 if one denies traffic " +
					"because of a setting that needs Envoy."},
		}},
		{"Files", []note{
			{"agent-file-links", after, writesPIDOrLogFile,
				"`pid_file` and log rotation act on the target of a symbolic link. Look for rotated logs beside the target."},
			{"command-file-links", after, nil,
				"`login` writes to the target if its token sink is a symbolic link, and `snapshot save` refuses a device or a pipe."},
		}},
	}
}
