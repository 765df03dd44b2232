package store

import (
	"context"
	"log/slog"

	"lictor/internal/acl"
)

// LintPolicies logs the ignored and invalid parts of each stored policy, once per change of its rules, until ctx ends. It
// watches the table, so it also covers policies that were restored, replicated or written by another version.
func (s *Service) LintPolicies(ctx context.Context, log *slog.Logger) {
	var previous map[string]string // rules by policy ID
	for ctx.Err() == nil {
		tx := s.Log.DB().Read()
		tx.Changed(Policies.Name())
		current := make(map[string]string, len(previous))
		for p := range Policies.All(tx.Unwatched()) {
			current[p.ID] = p.Rules
			if previous[p.ID] != p.Rules {
				acl.LintRules(p.Rules, s.Defaults, log.With("policy", p.Name, "id", p.ID))
			}
		}
		previous = current
		_ = tx.Watch().Wait(ctx)
	}
}
