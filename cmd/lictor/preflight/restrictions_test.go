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
	blocked := running(`"HTTPBlockEndpoints":["/v1/kv/a/*","/v1/kv/*/b","v1/acl","/v1/txn"]`)
	return []noteCase{
		applies(blocked, `["/v1/kv/*/b" "/v1/kv/a/*" "v1/acl"]`),
		applies(running(`"KVReplication":[{"Prefixes":[{"Exclude":["a/*.pem","a/b/"]}]}]`), `["a/*.pem"]`),
		applies(running(`"Telemetry":{"BlockedPrefixes":["consul.raft.*"]}`), `["consul.raft.*"]`),
		applies(running(`"ConfigEntryBootstrap":[{"Kind":"service-intentions",`+denyOfPrefix("/admin/*")+`}]`), `the bootstrap intentions of "api"`),
		applies(files(`http_config { block_endpoints = ["/v1/kv/a/*"] }`), `["/v1/kv/a/*"]`),
		clean(blocked.with(files(`http_config { block_endpoints = ["/v1/kv/a/"] }`))),
		clean(nil),
	}
}

func historyPatternCases() []noteCase {
	return []noteCase{
		applies(fixture{"/v1/kv-history/settings": `[{"Prefix":"app/*"},{"Prefix":"db/"}]`}, `["app/*"]`),
		applies(fixture{"/v1/kv-history/settings": `[{"Prefix":"/"},{"Prefix":""}]`}, `["/"]`),
		clean(fixture{"/v1/kv-history/settings": `[{"Prefix":"app/"}]`}),
	}
}
