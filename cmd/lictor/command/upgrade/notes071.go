package upgrade

func notesOf071() []area {
	return []area{
		{"Rebuilt clusters", []note{
			{"rebuild-old-servers", before, nil,
				"If you rebuilt a cluster without enrollment from a snapshot, keep its old servers stopped. " +
					"A client agent that reaches them during an outage of the rebuilt cluster now stays with them, as in 0.6.0."},
			{"failback-remembered-copy", after, nil,
				"If client agents without enrollment failed back to their original cluster under 0.7.0, keep the abandoned copy stopped. " +
					"They still remember it, and move there if it starts again. " +
					"To clear that, run `lictor join ADDRESS` on each of them, with the address of a current server."},
		}},
		{"Enrollment", []note{
			{"rotate-ca-client-certificates", after, nil,
				"If HTTPS or gRPC requires client certificates, give that listener its own `ca_file` before you rotate the agents' CA. " +
					"`lictor cluster rotate-ca finish` now refuses to [lock out its clients](docs/operations/rotation.md#client-certificates)."},
			{"prometheus-in-secondary", after, nil,
				"If you ran `lictor cluster prometheus` in a secondary datacenter without an address, run it again. " +
					"The configuration from 0.7.0 may monitor the primary instead."},
		}},
		{"KV", []note{
			{"recursive-delete-double-slash", before, nil,
				"If a program deletes a KV prefix through a path that ends in `//`, remove the extra slash. " +
					"Such a recursive delete now gets 301 instead of 307, so that `app/$ID/` with an empty variable does not erase `app/`. " +
					"Go clients follow it with GET, so they delete nothing and may report success. The agent logs a warning."},
		}},
		{"Services", []note{
			{"deleted-token-removed-instance", after, nil,
				"If 0.7.0 removed an instance from the catalog after its token was deleted, register it again with a valid token. " +
					"The upgrade does not restore it."},
		}},
	}
}
