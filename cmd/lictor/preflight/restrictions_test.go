package preflight

func literalRestrictionCases() []noteCase {
	const writeAll = `key_prefix "" { policy = "write" } `
	return []noteCase{
		applies(policies(`key_prefix "app/*/secret" { policy = "deny" }`), `policy "p0"`),
		applies(policies(writeAll+`key_prefix "prod/*" { policy = "read" }`), `write key_prefix "prod/"`),
		applies(entry("service-intentions", denyOfPrefix("/admin/*")), `the intentions of "api": the deny for "web" with PathPrefix "/admin/*"`),
		clean(policies(`key_prefix "app/*" { policy = "deny" }`, writeAll+`key_prefix "prod/" { policy = "read" }`)),
		clean(entry("service-intentions", denyOfPrefix("/admin/"))),
	}
}

func denyOfPrefix(path string) string {
	return `"Name":"api","Sources":[{"Name":"web","Permissions":[{"Action":"deny","HTTP":{"PathPrefix":"` + path + `"}}]}]`
}

func prefixPatternCases() []noteCase {
	running := func(fields string) fixture { return fixture{debugConfig: fields} }
	bootstrap := `"ConfigEntryBootstrap":[{"Kind":"service-intentions",` + denyOfPrefix("/admin/*") + `}]`
	blocked := running(`"HTTPBlockEndpoints":["/v1/kv/a/*","/v1/kv/*/b","v1/acl","/v1/txn"]`)
	return []noteCase{
		applies(blocked, `["/v1/kv/*/b" "/v1/kv/a/*" "v1/acl"]`),
		applies(running(`"KVReplication":[{"Prefixes":[{"Exclude":["a/*.pem","a/b/"]}]}]`), `["a/*.pem"]`),
		applies(running(`"Telemetry":{"BlockedPrefixes":["consul.raft.*"]}`), `["consul.raft.*"]`),
		applies(running(bootstrap), `the bootstrap intentions of "api"`),
		applies(files(`http_config { block_endpoints = ["/v1/kv/a/*"] }`), `["/v1/kv/a/*"]`),
		clean(onClient(bootstrap)),
		clean(blocked.with(files(`http_config { block_endpoints = ["/v1/kv/a/"] }`))),
		clean(nil),
	}
}

func historyPatternCases() []noteCase {
	pattern := fixture{"/v1/kv-history/settings": `[{"Prefix":"app/*"},{"Prefix":"db/"}]`}
	return []noteCase{
		warns(pattern, `["app/*"]`),
		warns(fixture{"/v1/kv-history/settings": `[{"Prefix":"/"},{"Prefix":"db/"}]`}, `["/"]`),
		clean(fixture{"/v1/kv-history/settings": `[{"Prefix":"/"},{"Prefix":""},{"Prefix":"app/*"},{"Prefix":"app/"}]`}),
		applies(pattern.with(entry("service-intentions", denyOfPrefix("/admin/*"))), `["app/*"]`),
		unchecked(pattern.with(onClient()), "send the command to a server"),
		clean(fixture{"/v1/kv-history/settings": `[{"Prefix":"app/"}]`}),
	}
}
