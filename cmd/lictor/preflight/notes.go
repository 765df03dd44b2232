package preflight

import (
	"slices"

	"lictor/catalog"
)

// Areas of notes.
const (
	agents   = "Agents"
	acls     = "ACLs"
	health   = "Health checks"
	mesh     = "Service mesh"
	programs = "API and CLI"
)

// Notes lists the steps of the upgrade from the previous release, in the order of the changelog. Delete a note with the next release
// if it has onlyUpgrade, and keep the others for migrations.
// After a change, run: go test ./cmd/lictor/command/upgrade -run TestChangelog -update
func Notes() []Note {
	return slices.Concat(startNotes(), aclNotes(), healthNotes(), meshNotes(), programNotes())
}

// MigrationNotes lists the notes that are also differences from Consul.
func MigrationNotes() []Note {
	return slices.DeleteFunc(Notes(), func(n Note) bool { return n.onlyUpgrade })
}

func startNotes() []Note {
	return []Note{
		{ID: "acl-enabled", Area: agents, When: Before, Impact: Blocking,
			applies: mayRefuseToStart("acl.enabled", looksClosedWithoutACLs),
			Text: "If a server has `acl.default_policy = \"deny\"` and an `initial_management` token without `acl.enabled`, it no longer starts. " +
				"It has been open to everyone. Set `acl.enabled = false` to keep it running, and then [turn on ACLs](docs/guides/acl.md)."},
		{ID: "public-address", Area: agents, When: Before, Impact: Blocking, onlyUpgrade: true,
			applies: mayRefuseToStart("advertise_addr", isOpenOnPublicAddress),
			Text: "If a server chooses a public address by itself, it starts only if it is [protected](docs/operations/deployment.md#advertise-address). " +
				"Set `advertise_addr` to confirm the address."},
		{ID: "public-clients", Area: agents, When: Before, Impact: Breaking, onlyUpgrade: true, applies: gossipsOpenlyOnPublicAddress,
			Text: "If client agents choose a public address by themselves and have no gossip key, those with an empty data directory no longer start. " +
				"Set `advertise_addr` in the configuration for new hosts and containers."},
		{ID: "plaintext-grpc", Area: agents, When: Before, Impact: Blocking, onlyUpgrade: true,
			applies: mayRefuseToStart("ports.grpc_tls", servesPlaintextDespiteVerification),
			Text: "If `verify_incoming` applies to gRPC and only `ports.grpc` is set, the agent [may refuse to start](docs/mesh/envoy.md#ports). " +
				"Set `ports.grpc_tls` to a port or -1."},
		{ID: "family-address", Area: agents, When: Before, Impact: Blocking, onlyUpgrade: true, applies: advertisesFamilyKey,
			Text: "If an agent has a specific `bind_addr` and a key such as `advertise_addr_ipv4`, that key now only sets a tagged address. " +
				"To keep the address for gossip and RPC, set `advertise_addr`, or `advertise_addr_wan` for a WAN key."},
		{ID: "ipv6-host", Area: agents, When: Before, Impact: Blocking, onlyUpgrade: true, applies: leavesLoopbackForIPv6,
			Text: "If an agent advertises 127.0.0.1 because its host has only IPv6, it now chooses an IPv6 address, or refuses to start. Set `advertise_addr`."},
		{ID: "line-ends", Area: agents, When: Before, Impact: Blocking, applies: inFiles(hidesSettings),
			Text: "If a comment in a configuration file ends in a bare carriage return, the settings after it now apply. " +
				"Review them, and save the file with LF."},
		{ID: "utf-16", Area: agents, When: Before, Impact: Blocking, onlyUpgrade: true, applies: inFiles(refusesNothing),
			Text: "If a configuration file is in UTF-16 without a byte order mark, the agent no longer starts. Save the file as UTF-8."},
		{ID: "backup-destination", Area: agents, When: Before, Impact: Blocking, onlyUpgrade: true, applies: inFiles(refusesNothing),
			Text: "If a server's `snapshot_agent` has only an Azure or Google destination, the server no longer starts. It never took a backup. " +
				"Set `local_storage` or `aws_storage`, or remove the block."},
		{ID: "container-volume", Area: agents, When: Before, Impact: Breaking, onlyUpgrade: true,
			Text: "If a container has an empty directory mounted at `/data` or `/consul/data`, it may now store its data there. " +
				"Let user 65532 write it, and do not share it between agents."},
		{ID: "kubernetes-manifest", Area: agents, When: Before, Impact: Breaking, onlyUpgrade: true,
			Text: "If you use `dist/kubernetes.yaml` or the chart's `secrets.configSecret`, both are gone. " +
				"Render [the chart](docs/operations/kubernetes.md#secrets) with `secrets.existingSecret` instead. " +
				"Put the cluster's gossip key, management token and recovery token in that Secret, " +
				"and keep the release name and `tls.enabled=false` if the servers have no TLS."},
		{ID: "chart-host-path", Area: agents, When: Before, Impact: Breaking, onlyUpgrade: true,
			Text: "If the chart runs client agents where host paths or init containers that run as root are forbidden, set `client.dataHostPath=\"\"`. " +
				"Otherwise leave it at `auto`, which `--reuse-values` does not select. This upgrade still deletes registrations that were not on a host path."},
		{ID: "chart-grpc-port", Area: agents, When: Before, Impact: Breaking, onlyUpgrade: true,
			Text: "If the chart has TLS and a `server.network` other than `pod`, make sure that port 8503 is free on the servers' nodes."},
		{ID: "finalization", Area: agents, When: Before, Impact: Breaking, onlyUpgrade: true, applies: awaitsFinalization,
			Text: "If `lictor operator upgrade status` shows that the datacenter is not finalized, its first new leader finalizes it. " +
				"A secondary datacenter can then move to the primary's CA root. To choose the moment, run `lictor operator upgrade finalize` first."},
	}
}

func aclNotes() []Note {
	return []Note{
		{ID: "wider-denies", Area: acls, When: Before, Impact: Blocking, applies: denies(widened),
			Text: "If a policy denies a name such as `app/secret/*` or `/app/secret/`, its tokens lose that folder. " +
				"Check that they need nothing there and write the rule as `key_prefix \"app/secret/\"`, or remove it."},
		{ID: "policy-line-ends", Area: acls, When: Before, Impact: Blocking, applies: hidesRules,
			Text: "If a comment in a policy ends in a bare carriage return, the rules after it now apply, including grants. " +
				"Review them, and save the policy with LF."},
		{ID: "strict-permissions", Area: acls, When: Before, Impact: Blocking, applies: overridesLackPermission,
			Text: "If a proxy is registered with [Envoy overrides or extensions](docs/operations/security.md#strict-permissions), " +
				"its next registration needs `mesh:write`. Move the setting to a config entry and register the proxy again, or give its token that permission. " +
				"To keep the former behavior, set `acl.enable_strict_permissions = false` on every agent, and pass such files to the check."},
		{ID: "strict-service-defaults", Area: acls, When: Before, Impact: Breaking, applies: ifServiceDefaultsOverride,
			Text: "If a token adds or changes Envoy extensions or overrides in `service-defaults`, give it `mesh:write`. Stored entries stay."},
		{ID: "client-acl-settings", Area: acls, When: Before, Impact: Breaking, applies: hasClientWithoutACLSettings,
			Text: "If the servers deny by default and a client agent omits `acl.enabled` or `acl.default_policy`, some of its callers need a token. " +
				"Give one to those that deregister, replace, drain or fail a registration, to Envoy, and to `leave`, `force-leave`, `maint` and `acl set-agent-token`. " +
				"Passing heartbeats and reads need none. `acl.enabled = false` keeps the agent open."},
		{ID: "server-acl-settings", Area: acls, When: Before, Impact: Breaking, applies: hasServerWithoutACLs,
			Text: "If one server denies by default and another omits the ACL settings, that one now enforces them too. " +
				"Give its callers tokens, and give all servers the same `acl` block."},
		{ID: "missing-claims", Area: acls, When: Before, Impact: Breaking, applies: matchesClaims,
			Text: "If a binding rule applies `matches` to a claim, logins without that claim lose the binding. " +
				"To include them, add `or \"CLAIM\" not in value`."},
		{ID: "literal-denies", Area: acls, When: Before, Impact: Breaking, applies: denies(literal),
			Text: "If a policy has a deny that looks like a pattern but stays literal, it may protect nothing, and changes to that policy are refused. " +
				"Rewrite the rule."},
		{ID: "transaction-deletes", Area: acls, When: Before, Impact: Breaking, onlyUpgrade: true, applies: ifACLs,
			Text: "If a transaction deletes a service or its check with only `node:write`, it is now refused. Give that token `service:write`."},
		{ID: "rollback-dns", Area: acls, When: After, onlyUpgrade: true,
			Text: "If a host enrolls in place under 0.13.0, set its `acl.tokens.dns` before you roll it back. " +
				"0.12.0 would give its DNS a token that reads all services."},
		{ID: "auth-method-secrets", Area: acls, When: After, applies: ifAuthMethods,
			Text: "If Terraform manages auth methods, run its plans with `acl:write`. Other tokens read their secrets as `<hidden>`."},
	}
}

func healthNotes() []Note {
	return []Note{
		{ID: "dropped-checks", Area: health, When: Before, Impact: Blocking, applies: inFiles(revivesChecks),
			Text: "If a service's file has several `check` blocks, or two checks have one ID, all of them now run and can fail. " +
				"Remove the unwanted ones. List the others under `checks`, each with its own ID."},
		{ID: "disabled-scripts", Area: health, When: Before, Impact: Blocking, applies: inFiles(storesDisabledScripts),
			Text: "If a script check was registered through the API before `enable_script_checks` was turned off, it now turns critical. " +
				"Define it in a file under the same ID, or delete its file from `checks` in the data directory."},
		{ID: "checks-beside-services", Area: health, When: Before, Impact: Breaking,
			Text: "If a file for `services register` has checks outside its `service` block, remove the unwanted ones. The command now registers them."},
		{ID: "node-check-id", Area: health, When: Before, Impact: Breaking,
			Text: "If a program or file registers a check with the ID `serfHealth`, change that ID. The agent refuses it, or fails to start."},
		{ID: "deregister-minimum", Area: health, When: Before, onlyUpgrade: true,
			Text: "If critical instances must be deregistered in less than a minute, set `check_deregister_interval_min = \"1s\"`."},
	}
}

func meshNotes() []Note {
	return []Note{
		{ID: "servers-default-deny", Area: mesh, When: Before, Impact: Blocking, applies: clientsInheritDeny,
			Text: "If the servers deny mesh traffic by default and a client agent does not repeat that setting, its Envoys now deny too. " +
				"Give each call an intention, and end each list of permissions with one for `PathPrefix = \"/\"`. " +
				"A server cannot see the settings of client agents, so it also lists calls that are denied already: give those an intention that denies."},
		{ID: "default-deny-without-acls", Area: mesh, When: Before, Impact: Blocking, onlyUpgrade: true, applies: deniesWithoutACLs,
			Text: "If an agent has `acl.default_policy = \"deny\"` while ACLs are off, its Envoys now deny by default. " +
				"Give each call an intention, or set `default_intention_policy = \"allow\"` on those agents."},
		{ID: "allow-lists", Area: mesh, When: Before, Impact: Blocking, applies: allowListsClose,
			Text: "If an intention's permissions only allow, and the next intention denies, it now denies the requests that it does not list. " +
				"Add the missing paths, and end the list with a permission for `PathPrefix = \"/\"` that denies or allows the rest."},
		{ID: "subset-matches", Area: mesh, When: Before, Impact: Blocking, applies: subsetsLoseInstances,
			Text: "If a resolver's subset applies `matches` to a metadata key, instances without that key leave the subset. " +
				"Add `or \"KEY\" not in Service.Meta` to keep them, or `and \"KEY\" in Service.Meta` to drop them now."},
		{ID: "invalid-extensions", Area: mesh, When: Before, Impact: Blocking, onlyUpgrade: true, applies: hasInvalidExtensions,
			Text: "If a config entry or a registration has an Envoy extension with invalid arguments, it cannot be written again. Correct or remove the extension."},
		{ID: "ingress-tcp-listener", Area: mesh, When: Before, Impact: Breaking, onlyUpgrade: true, applies: listensForHTTPOverTCP,
			Text: "If an ingress gateway has a `tcp` listener for a service with another protocol, give the listener that protocol. " +
				"The entry keeps working, but cannot be created again."},
		{ID: "jwks-host-name", Area: mesh, When: Before, Impact: Breaking, applies: trustsCAForKeys,
			Text: "If a JWT provider has `TrustedCA`, make sure that its server's certificate has the host of the `URI`. " +
				"Envoy now verifies that name, and otherwise rejects the provider's tokens."},
		{ID: "company-certificates", Area: mesh, When: Before, Impact: Breaking, applies: hasRootWithChain,
			Text: "If the mesh's CA is below another root, give callers that use other certificates of that root a mesh certificate. Envoy no longer admits them."},
		{ID: "invalid-intentions", Area: mesh, When: Before, Impact: Breaking, applies: hasRefusedIntentions,
			Text: "If an intention has an invalid regular expression or header name, or white space around a path, correct it. " +
				"It stays stored, but cannot be written again."},
		{ID: "escaped-paths", Area: mesh, When: Before, Impact: Breaking, applies: ifProxies(catalog.ConnectProxy, catalog.APIGateway),
			Text: "If callers send `..%2F` to a service or API gateway with rules on paths, change them, because such requests are now refused. " +
				"A deny of a path also matches it with `//` or `%2F`, and API gateways normalize paths. " +
				"A deny of a header's value also matches it in a list, such as `other,value`."},
		{ID: "bootstrap-file", Area: mesh, When: Before, Impact: Breaking, applies: ifProxies(catalog.ConnectProxy, catalog.APIGateway, catalog.TerminatingGateway),
			Text: "If an Envoy starts with a hand-written bootstrap file, it may reject the new rules on paths and headers, and refuse every request. " +
				"Set `re2.max_program_size.error_level` to 1048576 in a static layer of the file's `layered_runtime`, and restart Envoy. " +
				"A generated bootstrap or an `envoy_bootstrap_json_tpl` needs no change."},
		{ID: "ipv6-redirect", Area: mesh, When: Before, Impact: Breaking, applies: ifProxies(catalog.ConnectProxy),
			Text: "If other hosts reach a service's own port over IPv6, add `-exclude-inbound-port` to its `connect redirect-traffic`. " +
				"The command now closes that port."},
		{ID: "peering-mesh", Area: mesh, When: Before, Impact: Breaking, onlyUpgrade: true,
			Text: "If you create peerings only for discovery, pass `-mesh=false`, or `\"Mesh\": false` in the API. " +
				"Under default allow, a new peer can otherwise call every exported service. `peering list` then also has a column `Mesh`."},
		{ID: "expose-hosts", Area: mesh, When: Before, Impact: Breaking, onlyUpgrade: true,
			Text: "If a script runs `connect expose` more than once for a service, each call now replaces the hosts. Name all of them in each call."},
		{ID: "new-secondary", Area: mesh, When: Before, Impact: Breaking, onlyUpgrade: true,
			Text: "If you create a secondary datacenter, connect it to the primary and set its replication token before you start its proxies " +
				"and `auto_encrypt` clients. They get no certificates until then."},
		{ID: "dataplane-methods", Area: mesh, When: Before, onlyUpgrade: true,
			Text: "If hosts that must not log in or query DNS can reach a server's gRPC port, close it to them. " +
				"It now serves consul-dataplane, even with `connect.enable_dataplane = false`."},
		{ID: "peer-chain", Area: mesh, When: After, onlyUpgrade: true, applies: ifProxies(catalog.ConnectProxy, catalog.TerminatingGateway),
			Text: "If a peer's mesh CA is below another root, upgrade that peer's servers too. " +
				"Until then they send their whole CA chain, and your Envoys trust every certificate of that root."},
		{ID: "envoy-metrics", Area: mesh, When: Before, applies: ifProxies(catalog.ConnectProxy, catalog.TerminatingGateway),
			Text: "If you alert on Envoy's metrics for denied calls, add their new names. " +
				"A denied TCP caller counts in `ssl.fail_verify_san`, and no longer reaches an external authorizer. " +
				"With Envoy 1.36 to 1.39, `http.*.rbac.*` becomes `extension_config_discovery.http_filter.*`. " +
				"The expiry gauges of a terminating gateway, and of the CA on a TCP sidecar, get a suffix. " +
				"The former gauges stop updating, so restart terminating gateways after their agents."},
		{ID: "restart-envoy", Area: mesh, When: After, onlyUpgrade: true, applies: ifProxies(catalog.ConnectProxy, catalog.TerminatingGateway),
			Text: "If `connect envoy` reaches its agent over TLS, restart it once, so that Envoy follows rotations of the agents' CA. " +
				"Each Envoy then uses two of the host's `fs.inotify.max_user_instances`."},
	}
}

func programNotes() []Note {
	return []Note{
		{ID: "doubled-slash", Area: programs, When: Before, Impact: Breaking,
			Text: "If a program deletes, purges or rolls back a tree of keys whose prefix ends in `//`, remove the surplus slash."},
		{ID: "large-deletes", Area: programs, When: Before, Impact: Breaking,
			Text: "If a program deletes more than 1,000,000 keys in one request, or more than 100,000 that have KV history, " +
				"or purges more than 500,000 revisions, it may exceed [a limit](docs/reference/api.md#input-limits). " +
				"Make it use longer prefixes in separate requests."},
		{ID: "blocked-keys", Area: programs, When: Before, Impact: Breaking, onlyUpgrade: true,
			Text: "If `block_endpoints` has a path under `/v1/kv/`, it now also blocks those keys in the UI and under `/v1/kv-`, such as `/v1/kv-search`. " +
				"Send those who need them to an agent without that setting."},
		{ID: "exported-names", Area: programs, When: Before, Impact: Breaking,
			Text: "If the names of some keys are not UTF-8, `kv export` now leaves those keys out and exits with 2. Rename them, or back them up with `snapshot save`."},
		{ID: "false-parameters", Area: programs, When: Before, Impact: Breaking,
			Text: "If a program relies on `?stale=false` or another false parameter to turn that option on, remove the value."},
		{ID: "missing-keys", Area: programs, When: Before, Impact: Breaking,
			Text: "If a `?filter` must also return rows that lack the key to which it applies `matches`, add `or \"KEY\" not in MAP`."},
		{ID: "utf-8", Area: programs, When: Before, Impact: Breaking,
			Text: "If transactions, config entries, intentions, auth methods, policies or files for `kv import` are in a legacy encoding, " +
				"they are now refused. Convert them to UTF-8."},
		{ID: "other-datacenter", Area: programs, When: Before, Impact: Breaking,
			Text: "If a script passes another `-datacenter` to a command that acts on one agent, such as `members` or `leave`, use `-http-addr` instead."},
		{ID: "maint-arguments", Area: programs, When: Before, Impact: Breaking,
			Text: "If a script drains a node with `maint` and an empty `-service` or a stray word, remove that argument."},
		{ID: "stray-words", Area: programs, When: Before, Impact: Breaking,
			Text: "If a script writes `-FLAG false` in a command that makes a change, or names a server without `-id` in `operator raft transfer-leader`, " +
				"the command now refuses it. Write `-FLAG=false` or `-id=ID`. For `join` and `reload`, put all flags before the arguments."},
		{ID: "http-ssl", Area: programs, When: Before, Impact: Breaking,
			Text: "If `CONSUL_HTTP_SSL` has a value such as `yes` although the port is plain HTTP, commands now fail. Unset it."},
		{ID: "lock-process-group", Area: programs, When: Before, Impact: Breaking,
			Text: "If a job of `lock` or `watch -singleton` starts a daemon that must outlive it, start that daemon with `setsid`."},
		{ID: "log-messages", Area: programs, When: Before, onlyUpgrade: true,
			Text: "If you alert on the text of a log line that has `problem=CODE`, match that attribute instead. Most of these messages have changed. " +
				"`ca_failed` and failed anti-entropy rounds are now logged as WARN instead of ERROR."},
	}
}
