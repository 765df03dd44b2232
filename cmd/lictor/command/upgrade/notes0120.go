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
		{"Certificates", []note{
			{"intro-token-end", before, nil,
				"If you rely on the end of an intro JWT to shut out an `auto_config` client, delete that client's agent token instead."},
		}},
		{"Service mesh", []note{
			{"forwarded-sidecar-port", before, nil,
				"If a port forwarder or another host accepts connections on a service's address and its sidecar's port, give that sidecar explicit checks. " +
					"Its default check also dials that address, and would pass while the proxy is down."},
		}},
	}
}
