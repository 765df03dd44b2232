package resources

import (
	"cmp"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"lictor/internal/mesh/configentry"
)

// routeMatch converts the match criteria of a service-router route. Nil matches all requests.
func routeMatch(criteria *configentry.HTTPMatch) *routev3.RouteMatch {
	h, match := configentry.OrZero(criteria), &routev3.RouteMatch{}
	switch {
	case h.PathExact != "":
		match.PathSpecifier = &routev3.RouteMatch_Path{Path: h.PathExact}
	case h.PathRegex != "":
		match.PathSpecifier = &routev3.RouteMatch_SafeRegex{SafeRegex: &matcherv3.RegexMatcher{Regex: h.PathRegex}}
	default:
		match.PathSpecifier = &routev3.RouteMatch_Prefix{Prefix: cmp.Or(h.PathPrefix, "/")}
	}
	if h.CaseInsensitive {
		match.CaseSensitive = wrapperspb.Bool(false)
	}
	for _, header := range h.Header {
		match.Headers = append(match.Headers, headerMatcher(header))
	}
	if len(h.Methods) > 0 {
		match.Headers = append(match.Headers, headerMatcher(configentry.HeaderMatch{Name: ":method", Regex: strings.Join(h.Methods, "|")}))
	}
	for _, param := range h.QueryParam {
		match.QueryParameters = append(match.QueryParameters, paramMatcher(param))
	}
	return match
}

func headerMatcher(h configentry.HeaderMatch) *routev3.HeaderMatcher {
	m := &routev3.HeaderMatcher{Name: h.Name, InvertMatch: h.Invert}
	if value := valueMatcher(h); value != nil {
		m.HeaderMatchSpecifier = &routev3.HeaderMatcher_StringMatch{StringMatch: value}
	} else {
		m.HeaderMatchSpecifier = &routev3.HeaderMatcher_PresentMatch{PresentMatch: true}
	}
	return m
}

func paramMatcher(p configentry.ParamMatch) *routev3.QueryParameterMatcher {
	m := &routev3.QueryParameterMatcher{Name: p.Name}
	if value := valueMatcher(configentry.HeaderMatch{Exact: p.Exact, Regex: p.Regex}); value != nil {
		m.QueryParameterMatchSpecifier = &routev3.QueryParameterMatcher_StringMatch{StringMatch: value}
	} else {
		m.QueryParameterMatchSpecifier = &routev3.QueryParameterMatcher_PresentMatch{PresentMatch: true}
	}
	return m
}

// valueMatcher returns nil if h only tests for presence.
func valueMatcher(h configentry.HeaderMatch) *matcherv3.StringMatcher {
	switch {
	case h.Exact != "":
		return exactMatcher(h.Exact)
	case h.Prefix != "":
		return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: h.Prefix}}
	case h.Suffix != "":
		return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Suffix{Suffix: h.Suffix}}
	case h.Regex != "":
		return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_SafeRegex{SafeRegex: &matcherv3.RegexMatcher{Regex: h.Regex}}}
	}
	return nil
}
