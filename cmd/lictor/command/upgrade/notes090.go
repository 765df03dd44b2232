package upgrade

func notesOf090() []area {
	return []area{
		{"Metrics and logs", []note{
			{"agent-ca-alert", after, nil,
				"If agents use TLS, install the new [alerts](docs/operations/monitoring.md#alerts). " +
					"`LictorAgentCAExpiring` gives 30 days of notice before their CA expires."},
		}},
	}
}
