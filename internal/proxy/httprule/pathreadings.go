package httprule

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"lictor/internal/mesh/configentry"
)

// A step is a change that some servers make to a path before they route it. Values combine to a set of steps.
type step uint8

const (
	decodeEscapes     step = 1 << iota // nearly all servers: "/a%3Ab" is "/a:b"
	decodeSlashes                      // nginx: "/a%2Fb" is "/a/b"
	decodeBackslashes                  // servers on Windows: "/a%5Cb" is "/a/b"
	dropParameters                     // Tomcat: "/a;v=1/b" is "/a/b"
	dropEmptySegments                  // nginx: "/a//b" is "/a/b"
	dropDotSegments                    // nearly all servers: "/a/../b" is "/b"

	allSteps      = dropDotSegments<<1 - 1
	decodingSteps = decodeEscapes | decodeSlashes | decodeBackslashes
)

// apply takes the steps of a set in the order of their declaration.
func (s step) apply(path string) string {
	if s&decodeEscapes != 0 {
		path = respell(path, func(byte) bool { return false })
	}
	if s&decodeSlashes != 0 {
		path = decodeIf(path, func(c byte) bool { return c == '/' })
	}
	if s&decodeBackslashes != 0 {
		path = strings.ReplaceAll(decodeIf(path, func(c byte) bool { return c == '\\' }), `\`, "/")
	}
	if s&dropParameters != 0 {
		path = stripParameters(path)
	}
	if s&dropEmptySegments != 0 {
		path = mergeSlashes(path)
	}
	if s&dropDotSegments != 0 {
		path = resolveDots(path)
	}
	return path
}

// plausibleSteps leaves out the steps that the mesh entry rules out.
func plausibleSteps(n configentry.Normalization) step {
	switch {
	case n.InsecureDisablePathNormalization:
		return 0
	case n.PathWithEscapedSlashesAction == "KEEP_UNCHANGED":
		return allSteps &^ (decodeSlashes | decodeBackslashes)
	}
	return allSteps
}

// A pathReading is a path after some steps.
type pathReading struct {
	path  string
	steps step
}

// isPlain reports whether it is obvious that no step changes a path.
func isPlain(path string) bool {
	for i := range len(path) {
		if c := path[i]; c == ';' || (c != '/' && !needsNoEscape(c)) {
			return false
		}
	}
	return !strings.Contains(path, "//") && !strings.Contains(path, "/.")
}

// otherPaths returns the results of the plausible steps in every order, because servers differ in their order and can be
// chained. A step that does not change the path counts only if it is in changesRules. It fails if there are more than limit.
func otherPaths(path string, plausible, changesRules step, limit int) ([]pathReading, error) {
	if plausible == 0 || (changesRules == 0 && isPlain(path)) {
		return nil, nil
	}
	found := []pathReading{{path: path}}
	for i := 0; i < len(found); i++ {
		for s := decodeEscapes; s <= dropDotSegments; s <<= 1 {
			if plausible&s == 0 {
				continue
			}
			next := pathReading{s.apply(found[i].path), found[i].steps | s}
			if (next.path != found[i].path || changesRules&s != 0) && !slices.Contains(found, next) {
				found = append(found, next)
			}
		}
		if len(found) > limit {
			return nil, errTooAmbiguous
		}
	}
	return found[1:], nil
}

// A pathMatcher is a criterion on the path, or on the header :path. In each reading, its own text is read like the path:
// otherwise a rule that allows "/a%2Fb" would allow nothing, and one that denies "/caf%c3%a9" would miss "/caf%C3%A9".
type pathMatcher struct {
	text      textMatcher
	respelled textMatcher // text after decodeEscapes, if text is not a path or a prefix of one
	changedBy step        // the decoding steps that change text
	withQuery bool
	invert    bool
}

func newPathMatcher(text textMatcher) (pathMatcher, error) {
	m := pathMatcher{text: text, respelled: text}
	switch text.kind {
	case exactText, prefixText:
		path, _, _ := strings.Cut(text.literal, "?")
		for _, s := range []step{decodeEscapes, decodeSlashes, decodeBackslashes} {
			if s.apply(path) != path {
				m.changedBy |= s
			}
		}
		return m, nil
	case suffixText, containsText:
		m.respelled.literal = respellFragment(text.literal)
	case regexText:
		regex, err := respellRegex(text.regex)
		if err != nil {
			return m, err
		}
		m.respelled.regex = regex
	}
	if m.respelled != text {
		m.changedBy = decodeEscapes
	}
	return m, nil
}

// respellFragment is decodeEscapes for text that can match anywhere in a path. Such text takes no other step, and keeps the
// escapes of unreserved characters, so that a rule against "%2F" or "%2e" does not match every slash or dot.
func respellFragment(text string) string { return respell(text, isUnreserved) }

// respellRegex applies respellFragment to the literal text in an expression. It returns regex itself if nothing changes.
func respellRegex(regex *regexp.Regexp) (*regexp.Regexp, error) {
	tree, err := syntax.Parse(regex.String(), syntax.Perl)
	if err != nil {
		return nil, err
	}
	changed := false
	for pending := []*syntax.Regexp{tree}; len(pending) > 0; pending = append(pending[1:], pending[0].Sub...) {
		if node := pending[0]; node.Op == syntax.OpLiteral {
			spelled := []rune(respellFragment(string(node.Rune)))
			changed = changed || !slices.Equal(spelled, node.Rune)
			node.Rune = spelled
		}
	}
	if !changed {
		return regex, nil
	}
	return regexp.Compile(tree.String())
}

func (m *pathMatcher) matches(r pathReading, query string) bool {
	value := r.path
	if m.withQuery {
		value += query
	}
	matched := m.text.matches(value) || (r.steps != 0 && m.matchesAfter(r.steps, value))
	return matched != m.invert
}

// matchesAfter takes the steps on the criterion's text, and matches a value that has taken them already.
func (m *pathMatcher) matchesAfter(steps step, value string) bool {
	if m.text.kind != exactText && m.text.kind != prefixText {
		return steps&m.changedBy != 0 && m.respelled.matches(value)
	}
	path, _, hasQuery := strings.Cut(m.text.literal, "?")
	text := m.text
	// Dots stay: the prefix "/a/." selects hidden files, not all of "/a/".
	text.literal = (steps &^ dropDotSegments).apply(path) + m.text.literal[len(path):]
	lastSegment := (steps & decodingSteps).apply(path[strings.LastIndex(path, "/")+1:])
	if text.kind == prefixText && !hasQuery && steps&dropParameters != 0 && strings.Contains(lastSegment, ";") {
		// The prefix "/a;v=1" selects "/a" and "/a/b", but not "/admin".
		value, _, _ = strings.Cut(value, "?")
		value, text.literal = value+"/", strings.TrimSuffix(text.literal, "/")+"/"
	}
	return text.matches(value)
}
