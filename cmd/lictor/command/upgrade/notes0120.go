package upgrade

func notesOf0120() []area {
	return []area{
		{"ACLs", []note{
			// The command reads one agent, which is usually a server.
			{"default-token-without-acls", before, nil,
				"If the servers enforce ACLs and an agent has `acl.tokens.default` or `acl_token` without `acl.enabled`, check that token's permissions. " +
					"The agent's HTTP callers without a token gain them, and lose those of the anonymous token. " +
					"Remove a default token that is too broad or was deleted."},
		}},
	}
}
