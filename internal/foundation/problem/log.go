package problem

import (
	"context"
	"net/netip"
	"strings"
	"time"
	"unicode"
)

// logInterval is the default of Kind.Repeat. It also separates the lines of one variant, as of a subject that keeps failing and recovering.
const logInterval = time.Minute

// variantOf identifies what a failure tells the reader of the log: its party, and its error without numbers such as ports and times.
func variantOf(key, subject, text string) string {
	if key == "" { // a refused peer has another port each time
		subject = withoutPort(subject)
	}
	words := strings.FieldsFunc(text, unicode.IsDigit)
	return subject + "\x00" + strings.Join(words, "")
}

func withoutPort(peer string) string {
	address, err := netip.ParseAddrPort(peer)
	if err != nil {
		return peer
	}
	return address.Addr().String()
}

// lineIsDue reports whether to log the failure that e has just recorded. A first failure gets its own line, and so does another
// peer or error unless the kind is quiet. All subjects of a kind share the later lines. The caller holds mu.
func (t *Tracker) lineIsDue(s *state, e *entry, variant string) bool {
	isRoot := t.cause(s) == ""
	switch {
	case s.Quiet && !(isRoot && s.persists(e)):
		return false
	case e.logged == "":
		return s.admit(variant)
	case e.logged != variant && !s.Quiet && s.admit(variant):
		return true
	}
	return isRoot && e.last.Sub(s.loggedAt) >= s.Repeat
}

// admit reports whether a variant may have its own line now. The caller holds mu.
func (s *state) admit(variant string) bool {
	return s.ownLines.Tokens() >= 1 && s.variants.Allow(variant) && s.ownLines.Allow()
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
