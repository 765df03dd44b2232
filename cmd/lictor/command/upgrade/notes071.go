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
	}
}
