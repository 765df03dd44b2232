package httprule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"lictor/internal/mesh/configentry"
)

// A Match selects the requests of a route. A nil Match selects all.
type Match struct {
	path    textMatcher
	methods []string
	headers []headerMatcher
	params  []paramMatcher
}

type paramMatcher struct {
	name string
	text textMatcher
}

// CompileMatch returns nil for nil. It fails for an invalid regular expression or header name.
func CompileMatch(m *configentry.HTTPMatch) (*Match, error) {
	if m == nil {
		return nil, nil
	}
	path, err := compileText(configentry.HeaderPermission{Exact: m.PathExact, Prefix: m.PathPrefix, Regex: m.PathRegex, IgnoreCase: m.CaseInsensitive})
	if err != nil {
		return nil, fmt.Errorf("PathRegex: %w", err)
	}
	match := &Match{path: path, methods: m.Methods}
	for _, h := range m.Header {
		header, err := compileHeader(configentry.HeaderPermission{
			Name: h.Name, Exact: h.Exact, Prefix: h.Prefix, Suffix: h.Suffix, Regex: h.Regex, Invert: h.Invert,
		})
		if err != nil {
			return nil, err
		}
		match.headers = append(match.headers, header)
	}
	for _, p := range m.QueryParam {
		text, err := compileText(configentry.HeaderPermission{Exact: p.Exact, Regex: p.Regex})
		if err != nil {
			return nil, fmt.Errorf("query parameter %s: %w", p.Name, err)
		}
		match.params = append(match.params, paramMatcher{p.Name, text})
	}
	return match, nil
}

// Matches reports whether the request, as it was sent, meets all criteria. The target "*" is matched as the path "/", so that
// it takes the default route.
func (m *Match) Matches(r *Request) bool {
	if m == nil {
		return true
	}
	path := r.Path
	if path == "*" {
		path = "/"
	}
	if !m.path.matches(path) || !hasMethod(m.methods, r.Method) {
		return false
	}
	for _, h := range m.headers {
		if !h.matches(r.header(h.key)) {
			return false
		}
	}
	for _, p := range m.params {
		value, ok := r.Param(p.name)
		if !ok || !p.text.matches(value) {
			return false
		}
	}
	return true
}

// hasMethod reports whether a rule's list of methods is empty or contains method.
func hasMethod(methods []string, method string) bool {
	return len(methods) == 0 || slices.Contains(methods, method)
}

// Rewrite replaces the matched part of a path with prefix, a route's PrefixRewrite. The path must match and have no query.
// As in Envoy, slashes are not merged: with PathPrefix "/a" and prefix "/", the path "/a/b" becomes "//b".
func (m *Match) Rewrite(path, prefix string) string {
	if prefix == "" || path == "*" {
		return path
	}
	if !strings.HasPrefix(prefix, "/") {
		prefix = "/" + prefix
	}
	matched := "/"
	switch {
	case m == nil:
	case m.path.kind == regexText:
		matched = path
	default:
		matched = cmp.Or(m.path.literal, matched)
	}
	return prefix + path[min(len(matched), len(path)):]
}
