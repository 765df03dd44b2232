package acl

import (
	"context"
	"log/slog"
)

// LintPolicies logs the ignored and invalid parts of each stored policy, once per change of its rules, until ctx ends. It
// watches the table, so it also covers policies that were restored, replicated or written by another version.
func (s *Authority) LintPolicies(ctx context.Context, log *slog.Logger) {
	var previous map[string]string // rules by policy ID
	for ctx.Err() == nil {
		tx := s.Log.DB().Read()
		tx.Changed(Policies.Name())
		current := make(map[string]string, len(previous))
		for p := range Policies.All(tx.Unwatched()) {
			current[p.ID] = p.Rules
			if previous[p.ID] != p.Rules {
				parsePolicy(p.Rules).report(log.With("policy", p.Name, "id", p.ID))
			}
		}
		previous = current
		_ = tx.Watch().Wait(ctx)
	}
}

func (p *parsedPolicy) report(log *slog.Logger) {
	switch {
	case p.denyAll:
		log.Error("ACL policy cannot be parsed: its tokens are denied all access until it is updated", "error", p.err)
	case p.err != nil:
		log.Error("ACL policy is invalid: the most restrictive reading applies until it is updated", "error", p.err)
	}
	for _, warning := range p.warnings {
		log.Warn("ACL policy needs review", "warning", warning)
	}
}
