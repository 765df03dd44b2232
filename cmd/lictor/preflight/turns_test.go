package preflight

func severalServersCases() []noteCase {
	const first = `{"Name":"s1","Tags":{"role":"consul"}}`
	return []noteCase{
		manual(fixture{"/v1/agent/members": `[` + first + `,{"Name":"s2","Tags":{"role":"consul"}}]`}),
		clean(fixture{"/v1/agent/members": `[` + first + `,{"Name":"c1","Tags":{"role":"node"}}]`}),
	}
}
