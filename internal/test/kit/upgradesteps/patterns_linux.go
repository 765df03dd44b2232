package upgradesteps

// patternCases are for the notes about patterns, which an upgrade and a migration share.
func patternCases() []Case {
	readOnly := func(name string) func(*Scene) {
		return func(s *Scene) {
			s.writePolicy(`key_prefix "" { policy = "write" } key_prefix "` + name + `" { policy = "read" }`)
		}
	}
	denyPath := func(path string) func(*Scene) {
		return func(s *Scene) {
			s.writeEntry(`{"Kind": "service-defaults", "Name": "api", "Protocol": "http"}`)
			s.writeEntry(`{"Kind": "service-intentions", "Name": "api",
				"Sources": [{"Name": "web", "Permissions": [{"Action": "deny", "HTTP": {"PathPrefix": "` + path + `"}}]}]}`)
		}
	}
	block := func(path string) string { return `http_config { block_endpoints = ["` + path + `"] }` }
	return []Case{
		{Note: "literal-denies", Variant: "policy", Blocker: "prod/*", config: withACLs, setUp: readOnly("prod/*"), step: readOnly("prod/"),
			verify: func(s *Scene) { s.call(s.asApplication(), "PUT /v1/kv/dev/a", "1", nil) }},
		{Note: "literal-denies", Variant: "intention", Blocker: "/admin/*", NotInConsul: true, setUp: denyPath("/admin/*"), step: denyPath("/admin/")},
		{Note: "prefix-patterns", Variant: "end", Blocker: "/v1/kv/secret/*", config: block("/v1/kv/secret/*"), fixedConfig: block("/v1/kv/secret/")},
		{Note: "prefix-patterns", Variant: "middle", Blocker: "/v1/kv/*/secret/", config: block("/v1/kv/*/secret/"), fixedConfig: block("/v1/kv/a/secret/")},
	}
}
