package authz

import (
	"errors"
	"math"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	"google.golang.org/protobuf/types/known/emptypb"

	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/xds/validation"
)

const (
	jwtFilterName = "envoy.filters.http.jwt_authn"
	payloadPrefix = "jwt_payload_"
)

// providerNames lists the JWT providers that intentions refer to, sorted.
func providerNames(intentions ...*configentry.Intention) []string {
	var names []string
	add := func(r *configentry.JWTRequirement) {
		if r != nil {
			for _, need := range r.Providers {
				names = append(names, need.Name)
			}
		}
	}
	for _, i := range intentions {
		add(i.JWT)
		for _, permission := range i.Permissions {
			add(permission.JWT)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// jwtAuthentication returns nil if no provider is used. The filter rejects nothing: it stores the payloads of valid
// tokens for the RBAC filter.
func (p Policy) jwtAuthentication() *jwtv3.JwtAuthentication {
	providers := map[string]*jwtv3.JwtProvider{}
	var requirements []*jwtv3.JwtRequirement
	for _, name := range providerNames(p.Intentions...) {
		provider, err := jwtProvider(name, p.Providers[name])
		if err != nil {
			continue // The intentions that need it deny; see enforceable.
		}
		providers[name] = provider
		requirements = append(requirements, &jwtv3.JwtRequirement{RequiresType: &jwtv3.JwtRequirement_RequiresAny{
			RequiresAny: &jwtv3.JwtRequirementOrList{Requirements: []*jwtv3.JwtRequirement{
				{RequiresType: &jwtv3.JwtRequirement_ProviderName{ProviderName: name}},
				{RequiresType: &jwtv3.JwtRequirement_AllowMissingOrFailed{AllowMissingOrFailed: &emptypb.Empty{}}},
			}},
		}})
	}
	if len(requirements) == 0 {
		return nil
	}
	requires := requirements[0]
	if len(requirements) > 1 {
		requires = &jwtv3.JwtRequirement{RequiresType: &jwtv3.JwtRequirement_RequiresAll{RequiresAll: &jwtv3.JwtRequirementAndList{Requirements: requirements}}}
	}
	return &jwtv3.JwtAuthentication{Providers: providers, Rules: []*jwtv3.RequirementRule{{
		Match:           &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: "/"}},
		RequirementType: &jwtv3.RequirementRule_Requires{Requires: requires},
	}}}
}

func jwtProvider(name string, entry *configentry.Provider) (*jwtv3.JwtProvider, error) {
	if entry == nil || entry.JSONWebKeySet == nil {
		return nil, errors.New("config entry not found")
	}
	provider := &jwtv3.JwtProvider{Issuer: entry.Issuer, Audiences: entry.Audiences, PayloadInMetadata: payloadPrefix + name}
	for _, l := range entry.Locations {
		switch {
		case l.Header != nil:
			provider.FromHeaders = append(provider.FromHeaders, &jwtv3.JwtHeader{Name: l.Header.Name, ValuePrefix: l.Header.ValuePrefix})
			provider.Forward = provider.Forward || l.Header.Forward
		case l.QueryParam != nil:
			provider.FromParams = append(provider.FromParams, l.QueryParam.Name)
		case l.Cookie != nil:
			provider.FromCookies = append(provider.FromCookies, l.Cookie.Name)
		}
	}
	if f := entry.Forwarding; f != nil {
		provider.ForwardPayloadHeader, provider.PadForwardPayloadHeader = f.HeaderName, f.PadForwardPayloadHeader
	}
	provider.ClockSkewSeconds = uint32(min(int64(entry.ClockSkewSeconds), math.MaxUint32))
	if entry.CacheConfig != nil {
		provider.JwtCacheConfig = &jwtv3.JwtCacheConfig{JwtCacheSize: uint32(entry.CacheConfig.Size)}
	}
	var err error
	if keys := entry.JSONWebKeySet; keys.Remote != nil {
		provider.JwksSourceSpecifier, err = remoteJWKS(name, keys.Remote)
	} else {
		provider.JwksSourceSpecifier, err = localJWKS(keys.Local)
	}
	if err != nil {
		return nil, err
	}
	return provider, validation.Check(provider)
}
