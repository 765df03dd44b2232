package acl

import (
	"slices"
	"sync"
)

// A RuleText holds the rules of a stored policy. The first PolicySet that uses it parses them. It is safe for concurrent use.
type RuleText struct {
	parse func() (effective []Rule, denyAll bool)
}

// NewRuleText returns at once, whatever the size of the text.
func NewRuleText(text string) *RuleText {
	return &RuleText{sync.OnceValues(func() ([]Rule, bool) {
		p := parsePolicy(text)
		return slices.Clone(p.effective()), p.denyAll // without spare capacity
	})}
}
