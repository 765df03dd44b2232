package httprule

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/re2"
)

type textKind uint8

const (
	anyText textKind = iota
	exactText
	prefixText
	suffixText
	containsText
	regexText
)

// A textMatcher is Envoy's string matcher. The zero value matches every string.
type textMatcher struct {
	kind       textKind
	literal    string
	regex      *regexp.Regexp
	ignoreCase bool // of ASCII letters; has no effect on regex
}

// compileText uses the fields of c that constrain a value. HeaderPermission has those of every kind of criterion.
func compileText(c configentry.HeaderPermission) (textMatcher, error) {
	m := textMatcher{ignoreCase: c.IgnoreCase}
	switch {
	case c.Exact != "":
		m.kind, m.literal = exactText, c.Exact
	case c.Prefix != "":
		m.kind, m.literal = prefixText, c.Prefix
	case c.Suffix != "":
		m.kind, m.literal = suffixText, c.Suffix
	case c.Contains != "":
		m.kind, m.literal = containsText, c.Contains
	case c.Regex != "":
		regex, err := compileRegex(c.Regex)
		if err != nil {
			return m, fmt.Errorf("invalid regular expression %.64q: %w", c.Regex, err)
		}
		m.kind, m.regex = regexText, regex
	}
	return m, nil
}

// compileRegex returns an expression that must match a whole string.
func compileRegex(pattern string) (*regexp.Regexp, error) {
	if err := re2.Check(pattern); err != nil {
		return nil, err
	}
	// The pattern is printed again because an unterminated \Q would quote the closing anchor.
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil, err
	}
	return regexp.Compile(`\A(?:` + tree.String() + `)\z`)
}

func (m textMatcher) matches(s string) bool {
	n := len(m.literal)
	switch m.kind {
	case exactText:
		return m.equals(s)
	case prefixText:
		return len(s) >= n && m.equals(s[:n])
	case suffixText:
		return len(s) >= n && m.equals(s[len(s)-n:])
	case containsText:
		if m.ignoreCase {
			return strings.Contains(lowerASCII(s), lowerASCII(m.literal))
		}
		return strings.Contains(s, m.literal)
	case regexText:
		return m.regex.MatchString(s)
	}
	return true
}

func (m textMatcher) equals(s string) bool {
	if !m.ignoreCase || len(s) != len(m.literal) {
		return s == m.literal
	}
	for i := range len(s) {
		if lowerByte(s[i]) != lowerByte(m.literal[i]) {
			return false
		}
	}
	return true
}

func lowerByte(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c - 'A' + 'a'
	}
	return c
}

func lowerASCII(s string) string {
	lower := []byte(s)
	for i, c := range lower {
		lower[i] = lowerByte(c)
	}
	return string(lower)
}

// A headerMatcher is a criterion on one header.
type headerMatcher struct {
	key    string // from headerKey
	text   textMatcher
	invert bool
}

func compileHeader(c configentry.HeaderPermission) (headerMatcher, error) {
	key, err := headerKey(c.Name)
	if err != nil {
		return headerMatcher{}, err
	}
	text, err := compileText(c)
	if err != nil {
		return headerMatcher{}, fmt.Errorf("header %s: %w", c.Name, err)
	}
	return headerMatcher{key, text, c.Invert}, nil
}

// matches follows Envoy: an absent header matches only an inverted test for presence.
func (m headerMatcher) matches(value string, present bool) bool {
	if !present {
		return m.invert && m.text.kind == anyText
	}
	return m.text.matches(value) != m.invert
}
