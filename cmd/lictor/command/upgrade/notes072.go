package upgrade

func notesOf072() []area {
	return []area{
		{"ACLs", []note{
			{"restore-initial-management", after, nil,
				"If you restore snapshots with a temporary `acl.tokens.initial_management`, delete that token after each restore. " +
					"The leader now creates it again at once, instead of at the next election, and logs a warning. " +
					"Remove the key from every server first."},
		}},
	}
}
