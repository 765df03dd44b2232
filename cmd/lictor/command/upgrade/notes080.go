package upgrade

func notesOf080() []area {
	return []area{
		{"KV", []note{
			{"empty-prefix-wakes", before, nil,
				"If programs watch KV prefixes that have no keys, expect them to wake more often, up to as often as in Consul. " +
					"A blocking `?recurse` query on such a prefix now also returns, with the same 404 and a higher index, " +
					"when a key below its parent folder is written. Each repeated query counts against the `MaxReadRate` of a [quota](docs/reference/quotas.md), " +
					"so raise that for such tokens."},
		}},
	}
}
