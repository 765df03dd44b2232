package acl

import (
	"fmt"
	"slices"
	"strings"
)

// literalReads describes the misnamed reads and lists that leave writable what they mean, because a wider rule of the policy or
// the default allows writes. Unlike a deny, such a rule also grants access, so it never widens.
func (p *parsedPolicy) literalReads(d Defaults) (sentences []string) {
	if !slices.ContainsFunc(p.misnamed, func(m misnamed) bool { return !m.denies }) {
		return nil
	}
	written, prefixes := p.levels(), p.prefixRules()
	for _, m := range p.misnamed {
		switch {
		case m.denies || !m.narrowsWrite(prefixes, d):
		case m.unclear:
			sentences = append(sentences, m.label+" protects only that literal name from writes: list the names, or use the prefix that they share")
		case m.empty: // old policies repeat such a rule without meaning a restriction
		case written[m.meant.fold()] == unset:
			sentences = append(sentences, fmt.Sprintf("%s protects only that literal name from writes: remove it, or write %s", m.label, m.meant.label()))
		}
	}
	return sentences
}

// prefixRules compiles the effective rules for prefixes.
func (p *parsedPolicy) prefixRules() *compiled {
	var rules []Rule
	for _, r := range p.effective() {
		if r.Prefix {
			rules = append(rules, r.fold())
		}
	}
	return compile(rules)
}

// narrowsWrite reports whether the block would take away a write if it matched what it means.
func (m misnamed) narrowsWrite(prefixes *compiled, d Defaults) bool {
	stem, _, _ := strings.Cut(m.meant.fold().Name, "*")
	wider := prefixes.level(m.meant.Resource, stem)
	if m.levels[0] != LevelWrite && (wider == LevelWrite || (wider == unset && d.AllowAll)) {
		return true
	}
	return m.meant.Resource == Service && m.levels[1] != LevelWrite && prefixes.level(Intention, stem) == LevelWrite
}
