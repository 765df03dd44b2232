package authz

//lint:file-ignore SA1019 The rules use the deprecated metadata matchers; see claims.go.

import (
	"regexp"
	"slices"
	"strings"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
)

// An evaluator applies RBAC rules to one request, as Envoy's API documentation describes.
type evaluator struct {
	spiffeID, path string
	headers        map[string]string
	lines          map[string][]string // headers whose lines are matched one by one, as from Envoy 1.40
	metadata       map[string]string   // by slash-separated path
	compiled       map[string]*regexp.Regexp
}

func (e evaluator) allows(rules *rbacv3.RBAC) bool {
	matched := false
	for _, p := range rules.Policies {
		matched = matched || slices.ContainsFunc(p.Principals, e.principal) && slices.ContainsFunc(p.Permissions, e.permission)
	}
	return matched == (rules.Action == rbacv3.RBAC_ALLOW)
}

func every[T any](list []T, f func(T) bool) bool {
	return !slices.ContainsFunc(list, func(v T) bool { return !f(v) })
}

func (e evaluator) principal(p *rbacv3.Principal) bool {
	switch id := p.Identifier.(type) {
	case *rbacv3.Principal_Any:
		return id.Any
	case *rbacv3.Principal_AndIds:
		return every(id.AndIds.Ids, e.principal)
	case *rbacv3.Principal_OrIds:
		return slices.ContainsFunc(id.OrIds.Ids, e.principal)
	case *rbacv3.Principal_NotId:
		return !e.principal(id.NotId)
	case *rbacv3.Principal_Metadata:
		return e.claim(id.Metadata)
	case *rbacv3.Principal_Header:
		return e.header(id.Header)
	}
	return e.text(p.GetAuthenticated().PrincipalName, e.spiffeID)
}

func (e evaluator) permission(p *rbacv3.Permission) bool {
	switch rule := p.Rule.(type) {
	case *rbacv3.Permission_Any:
		return true
	case *rbacv3.Permission_AndRules:
		return every(rule.AndRules.Rules, e.permission)
	case *rbacv3.Permission_OrRules:
		return slices.ContainsFunc(rule.OrRules.Rules, e.permission)
	case *rbacv3.Permission_NotRule:
		return !e.permission(rule.NotRule)
	case *rbacv3.Permission_Metadata:
		return e.claim(rule.Metadata)
	case *rbacv3.Permission_UrlPath:
		return e.text(rule.UrlPath.GetPath(), e.path)
	}
	return e.header(p.GetHeader())
}

func (e evaluator) header(header *routev3.HeaderMatcher) bool {
	value, present := e.headers[header.Name]
	if header.GetPresentMatch() {
		return present != header.InvertMatch
	}
	if lines := e.lines[header.Name]; len(lines) > 0 {
		return slices.ContainsFunc(lines, func(line string) bool { return e.text(header.GetStringMatch(), line) }) != header.InvertMatch
	}
	return present && e.text(header.GetStringMatch(), value) != header.InvertMatch
}

func (e evaluator) claim(m *matcherv3.MetadataMatcher) bool {
	var path []string
	for _, segment := range m.Path {
		path = append(path, segment.GetKey())
	}
	value, present := e.metadata[strings.Join(path, "/")]
	return present && (m.Value.GetPresentMatch() || e.text(m.Value.GetStringMatch(), value))
}

func (e evaluator) text(m *matcherv3.StringMatcher, value string) bool {
	fold := func(s string) string {
		if m.IgnoreCase {
			return strings.ToLower(s)
		}
		return s
	}
	switch pattern := m.MatchPattern.(type) {
	case *matcherv3.StringMatcher_Exact:
		return fold(value) == fold(pattern.Exact)
	case *matcherv3.StringMatcher_Prefix:
		return strings.HasPrefix(fold(value), fold(pattern.Prefix))
	case *matcherv3.StringMatcher_Suffix:
		return strings.HasSuffix(fold(value), fold(pattern.Suffix))
	case *matcherv3.StringMatcher_Contains:
		return strings.Contains(fold(value), fold(pattern.Contains))
	}
	pattern := m.GetSafeRegex().Regex
	if e.compiled[pattern] == nil {
		e.compiled[pattern] = regexp.MustCompile("^(?:" + pattern + ")$")
	}
	return e.compiled[pattern].MatchString(value)
}
