package upgrade

func notesOf0100() []area {
	return []area{
		{"Agents, health checks and DNS", []note{
			// No data tells which names a recursor knows.
			{"recursor-order", before, nil,
				"If your `recursors` answer different names, list only recursors that can answer all of them. " +
					"While more than 256 queries wait, one that has stopped responding is now [tried last](docs/guides/dns.md), so another may return NXDOMAIN for its names."},
			{"closed-output", before, nil,
				"If a script ends the agent by closing its output, as `lictor agent -dev | grep -m1 running` does, stop the agent with a signal instead."},
		}},
		{"HTTP API", []note{
			{"near-on-older-clients", during, nil,
				"If blocking queries use `?near`, upgrade their client agents soon after the servers. " +
					"On an older client agent, such a query can return whenever network coordinates change."},
		}},
	}
}
