package preflight

import (
	"slices"

	"lictor/catalog"
)

// MigrationNotes lists the defaults in which Lictor is stricter than Consul. They stay from release to release.
func MigrationNotes() []Note {
	return slices.Concat(startNotes(), aclNotes(), healthNotes(), meshNotes(), programNotes())
}

func startNotes() []Note {
	return []Note{
		{ID: "acl-enabled", Area: agents, When: Before, Risk: Exposure, Blocking: true,
			applies: mayRefuseToStart("acl.enabled", looksClosedWithoutACLs),
			Text: "If a server has `acl.default_policy = \"deny\"` and an `initial_management` token without `acl.enabled`, it no longer starts. " +
				"It has been open to everyone. Set `acl.enabled = false` to keep it running, and then [turn on ACLs](docs/guides/acl.md)."},
		prefixPatternsNote(),
		{ID: "line-ends", Area: agents, When: Before, Risk: Outage, Blocking: true, applies: inFiles(hidesSettings),
			Text: "If a comment in a configuration file ends in a bare carriage return, the settings after it now apply. " +
				"Review them, and save the file with LF."},
	}
}

func aclNotes() []Note {
	return []Note{
		{ID: "wider-denies", Area: acls, When: Before, Risk: Outage, Blocking: true, applies: denies(widened),
			Text: "If a policy denies a name such as `app/secret/*` or `/app/secret/`, its tokens lose that folder. " +
				"Check that they need nothing there and write the rule as `key_prefix \"app/secret/\"`, or remove it."},
		{ID: "policy-line-ends", Area: acls, When: Before, Risk: Exposure, Blocking: true, applies: hidesRules,
			Text: "If a comment in a policy ends in a bare carriage return, the rules after it now apply, including grants. " +
				"Review them, and save the policy with LF."},
		{ID: "strict-permissions", Area: acls, When: Before, Risk: Outage, Blocking: true, applies: overridesLackPermission,
			Text: "If a proxy is registered with [Envoy overrides or extensions](docs/operations/security.md#strict-permissions), " +
				"its next registration needs `mesh:write`. Move the setting to a config entry and register the proxy again, or give its token that permission. " +
				"To keep the former behavior, set `acl.enable_strict_permissions = false` on every agent, and pass such files to the check."},
		{ID: "strict-service-defaults", Area: acls, When: Before, Risk: Refusal, applies: ifServiceDefaultsOverride,
			Text: "If a token adds or changes Envoy extensions or overrides in `service-defaults`, give it `mesh:write`. Stored entries stay."},
		{ID: "client-acl-settings", Area: acls, When: Before, Risk: Outage, applies: hasClientWithoutACLSettings,
			Text: "If the servers deny by default and a client agent omits `acl.enabled` or `acl.default_policy`, some of its callers need a token. " +
				"Give one to those that deregister, replace, drain or fail a registration, to Envoy, and to `leave`, `force-leave`, `maint` and `acl set-agent-token`. " +
				"Passing heartbeats and reads need none. `acl.enabled = false` keeps the agent open."},
		{ID: "server-acl-settings", Area: acls, When: Before, Risk: Outage, applies: hasServerWithoutACLs,
			Text: "If one server denies by default and another omits the ACL settings, that one now enforces them too. " +
				"Give its callers tokens, and give all servers the same `acl` block."},
		{ID: "missing-claims", Area: acls, When: Before, Risk: Outage, applies: matchesClaims,
			Text: "If a binding rule applies `matches` to a claim, logins without that claim lose the binding. " +
				"To include them, add `or \"CLAIM\" not in value`."},
		literalDeniesNote(), hiddenSecretsNote(), serviceIdentitiesNote(),
		{ID: "auth-method-secrets", Area: acls, When: After, Risk: Harmless, applies: ifAuthMethods,
			Text: "If Terraform manages auth methods, run its plans with `acl:write`. Other tokens read their secrets as `<hidden>`."},
	}
}

func healthNotes() []Note {
	return []Note{
		{ID: "dropped-checks", Area: health, When: Before, Risk: Outage, Blocking: true, applies: inFiles(revivesChecks),
			Text: "If a service's file has several `check` blocks, or two checks have one ID, all of them now run and can fail. " +
				"Remove the unwanted ones. List the others under `checks`, each with its own ID."},
		{ID: "disabled-scripts", Area: health, When: Before, Risk: Outage, applies: inFiles(storesDisabledScripts),
			Text: "If a script check was registered through the API and the files lack `enable_script_checks`, start Lictor with `-enable-script-checks`, " +
				"or the check turns critical. You can instead define it in a file under the same ID, or delete its file from `checks` in the data directory."},
		sidecarAliasNote(), sharedIDsNote(),
		{ID: "checks-beside-services", Area: health, When: Before, Risk: Outage, applies: ifServices,
			Text: "If a file for `services register` has checks outside its `service` block, remove the unwanted ones. The command now registers them."},
		{ID: "node-check-id", Area: health, When: Before, Risk: Outage,
			Text: "If a program or file registers a check with the ID `serfHealth`, change that ID. The agent refuses it, or fails to start."},
	}
}

func meshNotes() []Note {
	intentionDefault := intentionDefaultNote()
	intentionDefault.applies = ifOneOfSeveralServersDenies
	return []Note{
		intentionDefault,
		{ID: "servers-default-deny", Area: mesh, When: Before, Risk: Outage, Blocking: true, applies: clientsInheritDeny,
			Text: "If the servers deny mesh traffic by default and a client agent does not repeat that setting, its Envoys now deny too. " +
				"Give each call an intention, and end each list of permissions with one for `PathPrefix = \"/\"`. " +
				"A server cannot see the settings of client agents, so there the check only warns, also of calls that are denied already. Run it on a client agent."},
		{ID: "allow-lists", Area: mesh, When: Before, Risk: Outage, Blocking: true, applies: allowListsClose,
			Text: "If an intention's permissions only allow, and the next intention denies, it now denies the requests that it does not list. " +
				"Add the missing paths, and end the list with a permission for `PathPrefix = \"/\"` that denies or allows the rest."},
		{ID: "subset-matches", Area: mesh, When: Before, Risk: Outage, Blocking: true, applies: subsetsLoseInstances,
			Text: "If a resolver's subset applies `matches` to a metadata key, instances without that key leave the subset. " +
				"Add `or \"KEY\" not in Service.Meta` to keep them, or `and \"KEY\" in Service.Meta` to drop them now."},
		{ID: "jwks-host-name", Area: mesh, When: Before, Risk: Outage, applies: trustsCAForKeys,
			Text: "If a JWT provider has `TrustedCA`, make sure that its server's certificate has the host of the `URI`. " +
				"Envoy now verifies that name, and otherwise rejects the provider's tokens."},
		{ID: "company-certificates", Area: mesh, When: Before, Risk: Outage, applies: hasRootWithChain,
			Text: "If the mesh's CA is below another root, give callers that use other certificates of that root a mesh certificate. Envoy no longer admits them."},
		{ID: "invalid-intentions", Area: mesh, When: Before, Risk: Refusal, applies: hasRefusedIntentions,
			Text: "If an intention has an invalid regular expression or header name, or white space around a path, correct it. " +
				"It stays stored, but cannot be written again."},
		{ID: "escaped-paths", Area: mesh, When: Before, Risk: Outage, applies: ifProxies(catalog.ConnectProxy, catalog.APIGateway),
			Text: "If callers send `..%2F` to a service or API gateway with rules on paths, change them, because such requests are now refused. " +
				"A deny of a path also matches it with `//` or `%2F`, and API gateways normalize paths. " +
				"A deny of a header's value also matches it in a list, such as `other,value`."},
		{ID: "bootstrap-file", Area: mesh, When: Before, Risk: Outage, applies: ifProxies(catalog.ConnectProxy, catalog.APIGateway, catalog.TerminatingGateway),
			Text: "If an Envoy starts with a hand-written bootstrap file, it may reject the new rules on paths and headers, and refuse every request. " +
				"Set `re2.max_program_size.error_level` to 1048576 in a static layer of the file's `layered_runtime`, and restart Envoy. " +
				"A generated bootstrap or an `envoy_bootstrap_json_tpl` needs no change."},
		{ID: "ipv6-redirect", Area: mesh, When: Before, Risk: Outage, applies: ifProxies(catalog.ConnectProxy),
			Text: "If other hosts reach a service's own port over IPv6, add `-exclude-inbound-port` to its `connect redirect-traffic`. " +
				"The command now closes that port."},
		{ID: "envoy-metrics", Area: mesh, When: Before, Risk: Harmless, applies: ifProxies(catalog.ConnectProxy, catalog.TerminatingGateway),
			Text: "If you alert on Envoy's metrics for denied calls, add their new names. " +
				"A denied TCP caller counts in `ssl.fail_verify_san`, and no longer reaches an external authorizer. " +
				"With Envoy 1.36 to 1.39, `http.*.rbac.*` becomes `extension_config_discovery.http_filter.*`. " +
				"The expiry gauges of a terminating gateway, and of the CA on a TCP sidecar, get a suffix. " +
				"The former gauges stop updating, so restart terminating gateways after their agents."},
	}
}

func programNotes() []Note {
	return []Note{
		{ID: "doubled-slash", Area: programs, When: Before, Risk: Exposure, applies: ifKeys(1),
			Text: "If a program deletes, purges or rolls back a tree of keys whose prefix ends in `//`, remove the surplus slash."},
		largeDeletesNote(),
		{ID: "exported-names", Area: programs, When: Before, Risk: WrongResult, applies: hasKeysInOtherEncodings,
			Text: "If the names of some keys are not UTF-8, `kv export` now leaves those keys out and exits with 2. Rename them, or back them up with `snapshot save`."},
		{ID: "false-parameters", Area: programs, When: Before, Risk: WrongResult,
			Text: "If a program relies on `?stale=false` or another false parameter to turn that option on, remove the value."},
		{ID: "missing-keys", Area: programs, When: Before, Risk: WrongResult,
			Text: "If a `?filter` must also return rows that lack the key to which it applies `matches`, add `or \"KEY\" not in MAP`."},
		ignoredConditionsNote(), repeatedKeysNote(),
		{ID: "utf-8", Area: programs, When: Before, Risk: Refusal,
			Text: "If transactions, config entries, intentions, auth methods, policies or files for `kv import` are in a legacy encoding, " +
				"they are now refused. Convert them to UTF-8."},
		voterTurnsNote(),
		{ID: "other-datacenter", Area: programs, When: Before, Risk: Refusal,
			Text: "If a script passes another `-datacenter` to a command that acts on one agent, such as `members` or `leave`, use `-http-addr` instead."},
		{ID: "maint-arguments", Area: programs, When: Before, Risk: Refusal,
			Text: "If a script drains a node with `maint` and an empty `-service` or a stray word, remove that argument."},
		{ID: "stray-words", Area: programs, When: Before, Risk: Refusal,
			Text: "If a script writes `-FLAG false` in a command that makes a change, or names a server without `-id` in `operator raft transfer-leader`, " +
				"the command now refuses it. Write `-FLAG=false` or `-id=ID`. For `join` and `reload`, put all flags before the arguments."},
		cliAddressNote(), browserHeadersNote(),
		{ID: "http-ssl", Area: programs, When: Before, Risk: Refusal,
			Text: "If `CONSUL_HTTP_SSL` has a value such as `yes` although the port is plain HTTP, commands now fail. Unset it."},
		{ID: "lock-process-group", Area: programs, When: Before, Risk: Outage,
			Text: "If a job of `lock` or `watch -singleton` starts a daemon that must outlive it, start that daemon with `setsid`."},
	}
}
