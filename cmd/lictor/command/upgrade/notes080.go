package upgrade

import "lictor/internal/mesh/configentry"

func notesOf080() []area {
	return []area{
		{"KV", []note{
			{"empty-prefix-wakes", before, nil,
				"If programs watch KV prefixes that have no keys, expect them to wake more often, in some cases more often than in Consul. " +
					"A blocking `?recurse` query on such a prefix now also returns, with the same 404 and a higher index, " +
					"when a key below its parent folder is written. Each repeated query counts against the `MaxReadRate` of a [quota](docs/reference/quotas.md), " +
					"and against `limits.rpc_rate`. Raise those limits, or requests may get status 429."},
		}},
		{"Service mesh", meshNotesOf080()},
	}
}

func meshNotesOf080() []note {
	return []note{
		{"denied-paths", before, entries("service-intentions that match paths", configentry.ServiceIntentions, setsKey("PathPrefix", "PathExact", "PathRegex")),
			"If intentions deny paths and Envoy enforces them, [normalize requests](docs/mesh/overview.md#deny-a-path) in the `mesh` entry. " +
				"Otherwise `//admin` and `/%2Fadmin` pass a deny of `/admin`, as in all earlier releases."},
		{"envoy-extensions", before, usesExtension(changesEffect),
			"Review stored Lua, ext-authz and property-override extensions: Envoy now applies them, whatever their `EnvoyVersion`. " +
				"They closed its listeners, except an optional property-override, which was ignored. " +
				"Lua checks neither TCP services nor plaintext in permissive mode, and ext-authz without `Required` admits traffic while its authorizer is down. " +
				"ext-authz with `ListenerType = \"outbound\"` now guards inbound traffic, which the built-in proxy closes. " +
				"With Envoy, an invalid required property-override closes the directions of its patches."},
		{"mesh-default-deny", before, allOf(deniesByDefaultWithoutACLs, services("services with a sidecar", isSidecar)),
			"Set `default_intention_policy`. Without ACLs, `acl.default_policy = \"deny\"` does not deny mesh traffic, and the agent now warns of that."},
		{"jwks-ca-provider", before, entries("jwt-provider", configentry.JWTProvider, setsKey("CaCertificateProviderInstance")),
			"Replace `CaCertificateProviderInstance` with `TrustedCA` if the JWKS server has a private CA. " +
				"Envoy verified nothing with it, and now uses `/etc/ssl/certs/ca-certificates.crt`."},
		{"jwks-timeout", before, entries("jwt-provider with remote keys", configentry.JWTProvider, setsKey("Remote")),
			"Set `RequestTimeoutMs` if a JWKS server needs more than 5 s. There was no limit."},
		{"upstream-tls13", before, anyOf(entries("terminating-gateway with TLS", configentry.TerminatingGateway, setsKey("CAFile")),
			entries("jwt-provider with remote keys", configentry.JWTProvider, setsKey("Remote"))),
			"Disable TLS 1.3 on a linked service or JWKS server where it is broken. Envoy now offers it."},
		{"gateway-panic-threshold", before, nil,
			"Behind mesh and terminating gateways, make sure that the healthy instances can take all the load. " +
				"Critical ones got a share once half had failed. The same applies to an `envoy_cluster_json` with EDS."},
		{"gateway-failover", before, entries("service-resolver with failover", configentry.ServiceResolver, setsKey("Failover")),
			"A failover target behind mesh gateways is now ejected for 4 to 30 s after five failed connections, even if the next target is down, " +
				"and no longer for status 5xx. Set `PassiveHealthCheck` to choose other rules."},
		{"gateway-mode", before, nil,
			"With ingress or API gateways, check services whose mesh gateway mode differs from that of `proxy-defaults`. " +
				"Their own mode now applies, and the names of their clusters, also in metrics, lose the hash prefix."},
		{"gateway-limits", before, nil,
			"With gateways, check limits that had no effect. An ingress service's own limits now apply on all listeners, including `*`. " +
				"A `MaxInboundConnections` or `MaxConnections` above 1,024 now also raises the limits of requests, also in terminating gateways."},
		{"deleted-registration-token", before, nil,
			"If you close a service by deleting the token of its proxy's registration, use a deny intention instead. " +
				"The agent now continues with the token that Envoy presented, if that may write the service."},
		{"envoy-drains-once", during, nil,
			"With Envoy, each agent's upgrade or rollback drains its proxies' inbound and HTTP connections once more."},
		{"envoy-discovery", after, nil,
			"Tools that read Envoy's configuration must look for routes, and from Envoy 1.36 for certificates and intentions, outside the listeners. " +
				"Where certificates arrive by SDS, open connections now outlive a renewal and a removed CA root."},
		{"gateway-secrets", after, nil,
			"To keep a terminating gateway's connections through renewals and agent restarts, set `envoy_gateway_secret_per_service`, with Envoy 1.36 or later. " +
				"Setting it drains them once. First update alerts on `ssl.certificate.NAME.expiration_unix_time_seconds`: each linked service gets its own, " +
				"with `/SERVICE` after the name, and Envoy keeps unused ones until it restarts."},
		{"envoy-rejected-intentions", after, nil,
			"Alert on updates that Envoy rejects. If one may revoke access, sources that have `Permissions` or need a JWT are now denied until you fix it."},
		{"envoy-alert", after, nil,
			"With Envoy, install the new [alerts](docs/operations/monitoring.md#alerts). " +
				"`LictorEnvoyDisconnected` also fires for a stopped Envoy that is still registered."},
		{"envoy-restart", after, nil,
			"Restart Envoy to get the new bootstrap, with which it notices a lost agent and starts sooner. Regenerate saved bootstraps. " +
				"On an IPv6 node, a proxy without an address then also listens on IPv4."},
	}
}
