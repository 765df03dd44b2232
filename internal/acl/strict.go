package acl

import (
	"fmt"
	"slices"
	"strings"
)

// StrictRules returns valid rules that grant what an invalid stored policy grants here. It fails if no rules can, as for a policy
// that denies its tokens all access, whatever their other policies allow.
func StrictRules(text string) (string, error) {
	p := parsePolicy(text)
	if p.err == nil {
		return text, nil
	}
	var b strings.Builder
	for i, r := range p.rules {
		switch kind := string(r.Resource); {
		case unnamed[r.Resource]:
			fmt.Fprintf(&b, "%s = %q\n", kind, r.Level)
		case r.Resource != Intention:
			if r.Prefix {
				kind += "_prefix"
			}
			fmt.Fprintf(&b, "%s %q { policy = %q", kind, r.Name, r.Level)
			// Each service rule of a valid block is followed by its intention rule. The comparison below rejects other orders.
			if r.Resource == Service && i+1 < len(p.rules) && (r.Level == LevelDeny || p.rules[i+1].Level != LevelRead) {
				fmt.Fprintf(&b, " intentions = %q", p.rules[i+1].Level)
			}
			b.WriteString(" }\n")
		}
	}
	if rules, err := ParseRules(b.String()); p.denyAll || err != nil || !slices.Equal(rules, p.rules) {
		return "", p.err
	}
	return b.String(), nil
}
