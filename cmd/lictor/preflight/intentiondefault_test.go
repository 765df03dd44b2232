package preflight

// intentionDefaultCases are the cases of the note "server-intention-default".
func intentionDefaultCases() []noteCase {
	const server = `"Status":1,"Release":"0.13.0","Tags":{"role":"consul"}`
	compared := func(fields string) fixture {
		return fixture{"/v1/agent/members": `[{"Name":"s1",` + server + `},{"Name":"s2",` + server + `}]`, "/v1/operator/autopilot/state": "{" + fields + "}"}
	}
	differs := func(setting string) fixture {
		return compared(`"DifferingSettings":[{"Setting":"` + setting + `","Values":{"s1":"deny","s2":"allow"}}]`)
	}
	return []noteCase{
		applies(differs("default_intention_policy"), `"s2"`),
		unchecked(compared(`"SettingsUnknown":["s2"]`), "did not report"),
		clean(differs("acl.down_policy")),
		clean(compared("")),
		clean(nil),
	}
}

func consulIntentionDefaultCases() []noteCase {
	const denies = `"DefaultIntentionPolicy":"deny"`
	twoServers := fixture{"/v1/agent/members": members("1", "1")}
	return []noteCase{
		manual(twoServers.with(fixture{debugConfig: denies})),
		manual(twoServers.with(files(`default_intention_policy = "deny"`))),
		clean(twoServers),
		clean(twoServers.with(onClient(denies))),
		clean(fixture{debugConfig: denies}),
	}
}
