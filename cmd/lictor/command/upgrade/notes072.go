package upgrade

func notesOf072() []area {
	return []area{
		{"ACLs", []note{
			// No data tells who bootstrapped, and a note that applies would change the exit code for every cluster with ACLs.
			{"unknown-bootstrap-token", after, nil,
				"If the cluster ever ran 0.7.0 or earlier with ACLs, " +
					"check `lictor acl token list` for a `Bootstrap Token` or other management token that you did not create. " +
					"If there is one, delete it, and treat all tokens as exposed. " +
					"A caller without a token could get such a management token before 0.7.1 despite `acl.tokens.initial_management`, " +
					"and before 0.7.0 in a promoted secondary datacenter. It survives every upgrade."},
			{"restore-initial-management", after, nil,
				"If you restore snapshots with a temporary `acl.tokens.initial_management`, delete that token after each restore. " +
					"The leader now creates it again at once, instead of at the next election, and logs a warning. " +
					"[Remove the key from every server](docs/operations/backup.md#delete-a-temporary-management-token) first."},
		}},
	}
}
