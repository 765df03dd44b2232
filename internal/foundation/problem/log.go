package problem

import (
	"context"
	"time"
)

// logInterval is the default of Kind.Repeat. It also separates the first lines of a subject that keeps failing and recovering.
const logInterval = time.Minute

// lineIsDue reports whether to log the failure that e has just recorded. Each subject gets its first line, and all subjects of a
// kind share the later ones. The caller holds mu.
func (t *Tracker) lineIsDue(s *state, e *entry) bool {
	isRoot := t.cause(s) == ""
	switch {
	case s.Quiet && !(isRoot && s.persists(e)):
		return false
	case !e.logged:
		return s.firstLines.Allow(e.key)
	}
	return isRoot && e.last.Sub(s.loggedAt) >= s.Repeat
}

func (t *Tracker) logFailure(s *state, p Problem, details []any) {
	attrs := attributes(p)
	for _, detail := range details {
		if text, ok := detail.(string); ok {
			detail = Redact(text)
		}
		attrs = append(attrs, detail)
	}
	t.log.Log(context.Background(), s.Level, p.Summary, append(attrs, "error", p.Error)...)
}

func (t *Tracker) logRecovery(p Problem) { t.log.Info("problem has ended", attributes(p)...) }

// attributes returns those that all lines about a problem have.
func attributes(p Problem) []any {
	attrs := []any{Attribute, string(p.Code)}
	if p.Subject != "" {
		attrs = append(attrs, "subject", p.Subject)
	}
	if p.Count > 1 {
		attrs = append(attrs, "for", p.Last.Sub(p.Since).Round(time.Second), "failures", p.Count)
	}
	return attrs
}
