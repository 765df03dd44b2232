//go:build e2e && linux

package mistakes

// basicRows returns the mistakes of a first cluster and a first service.
func basicRows() []row {
	return []row{{
		name: "too few servers", quick: true,
		stage: func(s *site) (*host, func()) {
			expect := object{"bootstrap_expect": 3}
			h := s.server(1, expect)
			s.server(2, expect)
			return h, func() { s.server(3, expect).ready() }
		},
		command: "troubleshoot leader", prints: `bootstrap_expect`, never: `raft recover`,
	}}
}
