package authz

//lint:file-ignore SA1019 Consul sends the metadata matchers, and older Envoy releases lack their replacement.

import (
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"lictor/internal/mesh/configentry"
)

// tokenPrincipal matches callers with a verified token that meets r. It returns nil if r requires nothing.
func (p Policy) tokenPrincipal(r *configentry.JWTRequirement) *rbacv3.Principal {
	return operators[rbacv3.Principal]{allIDs, anyID, func(m *matcherv3.MetadataMatcher) *rbacv3.Principal {
		return &rbacv3.Principal{Identifier: &rbacv3.Principal_Metadata{Metadata: m}}
	}}.token(r, p.Providers)
}

// tokenRule is tokenPrincipal for a permission.
func (p Policy) tokenRule(r *configentry.JWTRequirement) *rbacv3.Permission {
	return operators[rbacv3.Permission]{allRules, anyRule, func(m *matcherv3.MetadataMatcher) *rbacv3.Permission {
		return &rbacv3.Permission{Rule: &rbacv3.Permission_Metadata{Metadata: m}}
	}}.token(r, p.Providers)
}

// operators builds either of Envoy's two RBAC expression types.
type operators[T any] struct {
	and, or  func(...*T) *T
	metadata func(*matcherv3.MetadataMatcher) *T
}

// token matches the issuer and all claims of any one provider. The providers must exist.
func (o operators[T]) token(r *configentry.JWTRequirement, providers map[string]*configentry.Provider) *T {
	if r == nil || len(r.Providers) == 0 {
		return nil
	}
	var accepted []*T
	for _, need := range r.Providers {
		match := o.metadata(issuerMatcher(need.Name, providers[need.Name].Issuer))
		var claims []*T
		for _, claim := range need.VerifyClaims {
			claims = append(claims, o.metadata(claimMatcher(need.Name, claim.Path, claim.Value)))
		}
		if len(claims) > 0 {
			match = o.and(match, o.and(claims...))
		}
		accepted = append(accepted, match)
	}
	return o.or(accepted...)
}

// issuerMatcher also proves that the token was verified, since only then is its payload in the metadata.
func issuerMatcher(provider, issuer string) *matcherv3.MetadataMatcher {
	m := claimMatcher(provider, []string{"iss"}, issuer)
	if issuer == "" {
		m.Value.MatchPattern = &matcherv3.ValueMatcher_PresentMatch{PresentMatch: true}
	}
	return m
}

func claimMatcher(provider string, path []string, value string) *matcherv3.MetadataMatcher {
	m := &matcherv3.MetadataMatcher{Filter: jwtFilterName, Value: &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{
		StringMatch: &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: value}},
	}}}
	for _, key := range append([]string{payloadPrefix + provider}, path...) {
		m.Path = append(m.Path, &matcherv3.MetadataMatcher_PathSegment{Segment: &matcherv3.MetadataMatcher_PathSegment_Key{Key: key}})
	}
	return m
}
