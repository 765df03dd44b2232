package authz

import (
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"lictor/internal/mesh/configentry"
)

// requestRule matches a request as Envoy reads it.
func requestRule(h *configentry.HTTPPermission) *rbacv3.Permission {
	return criteriaRule(h, pathRule, headerRule)
}

// criteriaRule combines the criteria of h, which may be nil. The functions convert those on the path and on a header.
func criteriaRule(h *configentry.HTTPPermission, path func(*matcherv3.StringMatcher) *rbacv3.Permission,
	header func(configentry.HeaderPermission) *rbacv3.Permission) *rbacv3.Permission {
	if h == nil {
		return allRules()
	}
	var rules []*rbacv3.Permission
	if m := stringMatcher(configentry.HeaderPermission{Exact: h.PathExact, Prefix: h.PathPrefix, Regex: h.PathRegex}); m != nil {
		rules = append(rules, path(m))
	}
	for _, criterion := range h.Header {
		rules = append(rules, header(criterion))
	}
	if len(h.Methods) > 0 {
		rules = append(rules, headerRule(configentry.HeaderPermission{Name: ":method", Regex: quoteAll(h.Methods)}))
	}
	return allRules(rules...)
}

func pathRule(m *matcherv3.StringMatcher) *rbacv3.Permission {
	return &rbacv3.Permission{Rule: &rbacv3.Permission_UrlPath{UrlPath: &matcherv3.PathMatcher{Rule: &matcherv3.PathMatcher_Path{Path: m}}}}
}

func headerRule(h configentry.HeaderPermission) *rbacv3.Permission {
	header := &routev3.HeaderMatcher{Name: h.Name, InvertMatch: h.Invert}
	if value := stringMatcher(h); value != nil {
		header.HeaderMatchSpecifier = &routev3.HeaderMatcher_StringMatch{StringMatch: value}
	} else {
		header.HeaderMatchSpecifier = &routev3.HeaderMatcher_PresentMatch{PresentMatch: true}
	}
	return &rbacv3.Permission{Rule: &rbacv3.Permission_Header{Header: header}}
}

// stringMatcher returns nil if h does not constrain the value.
func stringMatcher(h configentry.HeaderPermission) *matcherv3.StringMatcher {
	m := &matcherv3.StringMatcher{IgnoreCase: h.IgnoreCase}
	switch {
	case h.Exact != "":
		m.MatchPattern = &matcherv3.StringMatcher_Exact{Exact: h.Exact}
	case h.Prefix != "":
		m.MatchPattern = &matcherv3.StringMatcher_Prefix{Prefix: h.Prefix}
	case h.Suffix != "":
		m.MatchPattern = &matcherv3.StringMatcher_Suffix{Suffix: h.Suffix}
	case h.Contains != "":
		m.MatchPattern = &matcherv3.StringMatcher_Contains{Contains: h.Contains}
	case h.Regex != "":
		return regex(h.Regex)
	default:
		return nil
	}
	return m
}

func regex(pattern string) *matcherv3.StringMatcher {
	return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_SafeRegex{SafeRegex: &matcherv3.RegexMatcher{Regex: pattern}}}
}

// allRules without arguments matches every request.
func allRules(rules ...*rbacv3.Permission) *rbacv3.Permission {
	switch len(rules) {
	case 0:
		return &rbacv3.Permission{Rule: &rbacv3.Permission_Any{Any: true}}
	case 1:
		return rules[0]
	}
	return &rbacv3.Permission{Rule: &rbacv3.Permission_AndRules{AndRules: &rbacv3.Permission_Set{Rules: rules}}}
}

func anyRule(rules ...*rbacv3.Permission) *rbacv3.Permission {
	if len(rules) == 1 {
		return rules[0]
	}
	return &rbacv3.Permission{Rule: &rbacv3.Permission_OrRules{OrRules: &rbacv3.Permission_Set{Rules: rules}}}
}

func notRule(rule *rbacv3.Permission) *rbacv3.Permission {
	return &rbacv3.Permission{Rule: &rbacv3.Permission_NotRule{NotRule: rule}}
}

func allIDs(ids ...*rbacv3.Principal) *rbacv3.Principal {
	if len(ids) == 1 {
		return ids[0]
	}
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_AndIds{AndIds: &rbacv3.Principal_Set{Ids: ids}}}
}

func anyID(ids ...*rbacv3.Principal) *rbacv3.Principal {
	if len(ids) == 1 {
		return ids[0]
	}
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_OrIds{OrIds: &rbacv3.Principal_Set{Ids: ids}}}
}

func notID(id *rbacv3.Principal) *rbacv3.Principal {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_NotId{NotId: id}}
}
