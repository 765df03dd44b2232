package authz

import (
	"slices"

	"lictor/internal/mesh/configentry"
)

// Regular expressions for the parts of a path that Envoy's normalization leaves alone, and for paths with a "." or ".." segment.
const (
	stableCharacter = `[!$&-;=@-\[\]_a-z~]`
	stableEscape    = `%(?i:2[0-9a-cf]|3[a-f]|[46]0|5[b-e]|7[b-d]|[89a-f][0-9a-f])`
	dotSegment      = `.*/\.\.?(?:[/;].*)?`
)

// MatchesPaths reports whether an intention has criteria that a path such as /public/../admin would evade.
func MatchesPaths(i *configentry.Intention) bool {
	return slices.ContainsFunc(i.Permissions, (*configentry.Permission).MatchesPaths)
}

// WithoutNormalization returns the policy for a filter chain that does not normalize requests. Each intention that matches paths first
// denies those that normalization could change. With slashes, these include paths with repeated or escaped slashes.
func (p Policy) WithoutNormalization(slashes bool) Policy {
	// The first match is inverted because no expression matches invalid UTF-8.
	stable := configentry.HeaderPermission{Name: ":path", Regex: `(?:` + stableCharacter + `|` + stableEscape + `)*(?:\?.*)?`, Invert: true}
	denials := []*configentry.Permission{
		{Action: configentry.Deny, HTTP: &configentry.HTTPPermission{Header: []configentry.HeaderPermission{stable}}},
		{Action: configentry.Deny, HTTP: &configentry.HTTPPermission{PathRegex: dotSegment}},
	}
	if slashes {
		denials[1].HTTP.PathRegex += `|.*(?i://|%2f|%5c).*`
	}
	p.Intentions = slices.Clone(p.Intentions)
	for n, i := range p.Intentions {
		if MatchesPaths(i) {
			stricter := *p.complete(i)
			stricter.Permissions = slices.Concat(denials, stricter.Permissions)
			p.Intentions[n] = &stricter
		}
	}
	return p
}
