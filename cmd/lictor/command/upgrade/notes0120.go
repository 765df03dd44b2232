package upgrade

func notesOf0120() []area {
	return []area{
		{"ACLs", []note{
			// The command reads one agent, which is usually a server.
			{"default-token-without-acls", before, nil,
				"If the servers enforce ACLs and an agent has `acl.tokens.default` or `acl_token` without `acl.enabled`, check that token's permissions. " +
					"The agent's HTTP callers without a token gain them, and lose those of the anonymous token. " +
					"Remove a default token that is too broad or was deleted."},
			{"carriage-returns", before, nil,
				"If the lines of a policy or config entry file end in a carriage return alone, convert them to LF or CRLF. " +
					"Writing it is now refused if a comment hides a policy's deny, or any text of a config entry."},
		}},
		{"Agents, health checks and DNS", []note{
			{"extra-probe", before, nil,
				"If an application passes its check before it has warmed up, or its previous instance may still answer on its port, " +
					"set `success_before_passing = 2`. " +
					"A network check that is registered through the HTTP API now gets an extra probe within a second, so the instance can get traffic sooner."},
		}},
		{"Certificates", []note{
			{"intro-token-end", before, nil,
				"If you rely on the end of an intro JWT to shut out an `auto_config` client, delete that client's agent token instead."},
		}},
		{"KV", []note{
			{"recurse-false", before, nil,
				"If a program sends `recurse=false` to delete a tree of keys or to purge its history, make it send `recurse` or `recurse=true`. " +
					"A false value now deletes only the named key."},
		}},
		{"Service mesh", []note{
			{"forwarded-sidecar-port", before, nil,
				"If a port forwarder or another host accepts connections on a service's address and its sidecar's port, give that sidecar explicit checks. " +
					"Its default check also dials that address, and would pass while the proxy is down."},
		}},
	}
}
