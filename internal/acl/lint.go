package acl

import "log/slog"

// LintRules logs the invalid and ignored parts of a stored policy.
func LintRules(text string, log *slog.Logger) {
	p := parsePolicy(text)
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
