package acl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// StrictRules returns rules that grant in Consul what a stored policy grants here. That is the same text, unless the policy is
// invalid, has a widened deny or depends on its line ends. It fails if no rules can, as for a policy that denies its tokens all
// access, whatever their other policies allow.
func StrictRules(text string) (string, error) {
	p := parsePolicy(text)
	if p.err == nil && len(p.widened) == 0 && !DependsOnLineEnds(text) {
		return text, nil
	}
	effective := p.effective()
	var b strings.Builder
	for i, r := range effective {
		switch kind := string(r.Resource); {
		case unnamed[r.Resource]:
			fmt.Fprintf(&b, "%s = %q\n", kind, r.Level)
		case r.Resource != Intention:
			if r.Prefix {
				kind += "_prefix"
			}
			fmt.Fprintf(&b, "%s %q { policy = %q", kind, r.Name, r.Level)
			// Each service rule of a valid block is followed by its intention rule. The comparison below rejects other orders.
			if r.Resource == Service && i+1 < len(effective) && (r.Level == LevelDeny || effective[i+1].Level != LevelRead) {
				fmt.Fprintf(&b, " intentions = %q", effective[i+1].Level)
			}
			b.WriteString(" }\n")
		}
	}
	if rules, err := ParseRules(b.String()); p.denyAll || err != nil || !slices.Equal(rules, effective) {
		return "", cmp.Or(p.err, errors.New("its rules contain a name that cannot be quoted in HCL"))
	}
	return b.String(), nil
}
