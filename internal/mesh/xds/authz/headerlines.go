package authz

import (
	"regexp"
	"strings"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"

	"lictor/internal/mesh/configentry"
)

// maxComparedRunes limits the nesting of the expression from otherThan.
const maxComparedRunes = 200

// missedLines returns rules for a repeated header in which Envoy overlooks a line that has the value of h or, if matching is false,
// a line that lacks it. Before 1.40, Envoy matches the lines joined with commas. From 1.40, it is enough that one line matches.
func missedLines(h configentry.HeaderPermission, matching bool) (rules []*rbacv3.Permission) {
	if strings.HasPrefix(h.Name, ":") { // a pseudo-header has one value
		return nil
	}
	var values []configentry.HeaderPermission
	switch {
	case !matching && h.Exact != "":
		values = []configentry.HeaderPermission{{Regex: otherThan(h.Exact, h.IgnoreCase)}}
	case !matching:
	case h.Exact != "":
		values = []configentry.HeaderPermission{{Prefix: h.Exact + ","}, {Suffix: "," + h.Exact}, {Contains: "," + h.Exact + ","}}
	case h.Prefix != "":
		values = []configentry.HeaderPermission{{Contains: "," + h.Prefix}}
	case h.Suffix != "":
		values = []configentry.HeaderPermission{{Contains: h.Suffix + ","}}
	}
	for _, value := range values {
		value.Name, value.IgnoreCase = h.Name, h.IgnoreCase
		rules = append(rules, headerRule(value))
	}
	return rules
}

// otherThan returns a regular expression for the values that differ from text within maxComparedRunes. RE2 has no negation, so it spells
// out that a value ends early, differs at some position, or is longer.
func otherThan(text string, ignoreCase bool) string {
	var pattern strings.Builder
	if ignoreCase {
		pattern.WriteString("(?i)")
	}
	runes, longer := []rune(text), `.+`
	if len(runes) > maxComparedRunes {
		runes, longer = runes[:maxComparedRunes], `\z.` // matches nothing
	}
	for _, r := range runes {
		quoted := regexp.QuoteMeta(string(r))
		pattern.WriteString(`(?:|[^` + quoted + `].*|` + quoted)
	}
	return pattern.String() + longer + strings.Repeat(")", len(runes))
}
