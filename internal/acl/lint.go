package acl

import "log/slog"

// LintRules logs the invalid and ignored parts of a stored policy, and its denies that stay literal.
func LintRules(text string, d Defaults, log *slog.Logger) {
	p := parsePolicy(text)
	switch {
	case p.denyAll:
		log.Error("ACL policy cannot be parsed: its tokens are denied all access until it is updated", "error", p.err)
	case p.err != nil:
		log.Error("ACL policy is invalid: the most restrictive reading applies until it is updated", "error", p.err)
	}
	for _, literal := range p.reviewDenies(d).Literal {
		p.warn("%s", literal)
	}
	for _, warning := range p.warnings {
		log.Warn("ACL policy needs review", "warning", warning)
	}
}
