// Package intentionmodel states directly what intentions mean, and generates random intentions and requests. Tests compare
// Envoy's RBAC rules and the built-in proxy with it.
package intentionmodel

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"

	"lictor/internal/mesh/configentry"
)

// Destination is the service that receives every Call.
const Destination = "web"

// MissingProvider names a JWT provider that does not exist. The providers "staff" and "guests" do.
const MissingProvider = "missing"

// A Call is a request in the model's terms.
type Call struct {
	Source, Path, Method string
	Team                 string // the header "team"; "" if it is absent
	Provider             string // the issuer of the request's valid JWT; "" if it has none
	Role                 string // the JWT's claim user.role
}

// A Policy holds the intentions that match Destination, in any order.
type Policy struct {
	Intentions   []*configentry.Intention
	DefaultAllow bool
}

// String returns the policy as JSON.
func (p Policy) String() string {
	text, _ := json.Marshal(p) // cannot fail for a Policy
	return string(text)
}

type (
	httpRule   = configentry.HTTPPermission
	headerRule = []configentry.HeaderPermission
)

// criteria pairs HTTP criteria with their meaning. A nil function marks invalid criteria.
var criteria = []struct {
	http    *httpRule
	matches func(Call) bool
}{
	{nil, func(Call) bool { return true }},
	{&httpRule{PathPrefix: "/a"}, func(c Call) bool { return strings.HasPrefix(c.Path, "/a") }},
	{&httpRule{PathExact: "/a", Methods: []string{"GET", "P.T"}}, func(c Call) bool { return c.Path == "/a" && c.Method == "GET" }},
	{&httpRule{PathRegex: ".*/b"}, func(c Call) bool { return strings.HasSuffix(c.Path, "/b") }},
	{&httpRule{Header: headerRule{{Name: "team", Exact: "BLUE", IgnoreCase: true}}}, func(c Call) bool { return c.Team == "blue" }},
	{&httpRule{Header: headerRule{{Name: "team", Present: true, Invert: true}}}, func(c Call) bool { return c.Team == "" }},
	{&httpRule{Header: headerRule{{Name: "team", Prefix: "bl", Invert: true}}}, func(c Call) bool { return c.Team != "" && !strings.HasPrefix(c.Team, "bl") }},
	{&httpRule{Header: headerRule{{Name: "team", Exact: "red", Invert: true}}}, func(c Call) bool { return c.Team != "" && c.Team != "red" }},
	{&httpRule{Header: headerRule{{Name: "team", Suffix: "ed"}}}, func(c Call) bool { return strings.HasSuffix(c.Team, "ed") }},
	{&httpRule{PathPrefix: "/"}, func(Call) bool { return true }},
	{&httpRule{PathPrefix: "/a/"}, func(c Call) bool { return strings.HasPrefix(c.Path, "/a/") }},
	{&httpRule{PathExact: "/b:c"}, func(c Call) bool { return c.Path == "/b:c" }},
	{&httpRule{PathRegex: "^/[ab]/b$"}, func(c Call) bool { return c.Path == "/a/b" || c.Path == "/b/b" }},
	{&httpRule{PathRegex: "/a|/b"}, func(c Call) bool { return c.Path == "/a" || c.Path == "/b" }},
	{&httpRule{PathExact: "/a/b", Methods: []string{"POST"}}, func(c Call) bool { return c.Path == "/a/b" && c.Method == "POST" }},
	{&httpRule{PathRegex: "("}, nil},
	{&httpRule{PathRegex: `/\p{Letter}`}, nil},
	{&httpRule{Header: headerRule{{Name: "a\nb", Present: true}}}, nil},
}

func meaning(h *httpRule) func(Call) bool {
	for _, c := range criteria {
		if c.http == h {
			return c.matches
		}
	}
	return nil
}

// Allows decides an HTTP request or, if http is false, a TCP connection. Permissions must come from RandomPolicy.
func (p Policy) Allows(http bool, c Call) bool {
	matching := p.matching(c.Source)
	if len(matching) == 0 {
		return p.DefaultAllow
	}
	i := matching[0]
	return (http || (i.JWT == nil && i.Permissions == nil)) && decides(i, c, p.DefaultAllow && !p.isAllowListAboveDeny(i))
}

// matching returns the intentions for a source, in order of precedence.
func (p Policy) matching(source string) (all []*configentry.Intention) {
	for _, pair := range [][2]string{{source, Destination}, {"*", Destination}, {source, "*"}, {"*", "*"}} {
		for _, i := range p.Intentions {
			if i.SourcePeer == "" && pair == [2]string{i.SourceName, i.DestinationName} {
				all = append(all, i)
			}
		}
	}
	return all
}

// isAllowListAboveDeny looks for the deny among the intentions that match all sources of i.
func (p Policy) isAllowListAboveDeny(i *configentry.Intention) bool {
	restricts := func(p *configentry.Permission) bool { return p.Action == "deny" || p.JWT != nil }
	matching := p.matching(i.SourceName)
	below := slices.IndexFunc(matching, func(i *configentry.Intention) bool { return i.Action != "" })
	return below > 0 && matching[below].Action == "deny" && !slices.ContainsFunc(i.Permissions, restricts)
}

func decides(i *configentry.Intention, c Call, defaultAllow bool) bool {
	satisfied := func(r *configentry.JWTRequirement) bool {
		return r == nil || slices.ContainsFunc(r.Providers, func(need *configentry.JWTProviderRef) bool {
			return need.Name == c.Provider && (need.VerifyClaims == nil || c.Role == "admin")
		})
	}
	invalid := func(p *configentry.Permission) bool {
		return meaning(p.HTTP) == nil || (p.JWT != nil && p.JWT.Providers[0].Name == MissingProvider)
	}
	if !satisfied(i.JWT) || slices.ContainsFunc(i.Permissions, invalid) {
		return false
	}
	for _, p := range i.Permissions {
		if meaning(p.HTTP)(c) {
			return p.Action == "allow" && satisfied(p.JWT)
		}
	}
	return i.Action == "allow" || (i.Action == "" && defaultAllow)
}

// Pick returns one of the choices.
func Pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func randomRequirement(r *rand.Rand) *configentry.JWTRequirement {
	if r.IntN(4) > 0 {
		return nil
	}
	admin := &configentry.JWTProviderRef{Name: "staff", VerifyClaims: []*configentry.Claim{{Path: []string{"user", "role"}, Value: "admin"}}}
	choices := [][]*configentry.JWTProviderRef{{admin}, {{Name: "staff"}}, {admin, {Name: "guests"}}, {{Name: MissingProvider}}}
	return &configentry.JWTRequirement{Providers: Pick(r, choices...)}
}

// RandomPolicy returns intentions with wildcards, peers, odd source names, JWT requirements and some invalid permissions.
func RandomPolicy(r *rand.Rand) Policy {
	p := Policy{DefaultAllow: Pick(r, true, false)}
	for _, destination := range []string{Destination, "*"} {
		jwt := randomRequirement(r)
		for _, source := range []string{"a", "a.b", "a|b, (c/d", "*"} {
			for _, peer := range Pick(r, nil, []string{""}, []string{"east"}, []string{"", "east"}) {
				i := &configentry.Intention{SourceName: source, SourcePeer: peer, DestinationName: destination, JWT: jwt, Action: Pick(r, "allow", "deny")}
				for destination != "*" && r.IntN(5) < 3 {
					permission := &configentry.Permission{Action: Pick(r, "allow", "deny"), HTTP: Pick(r, criteria...).http, JWT: randomRequirement(r)}
					i.Action, i.Permissions = "", append(i.Permissions, permission)
				}
				p.Intentions = slices.Insert(p.Intentions, r.IntN(len(p.Intentions)+1), i)
			}
		}
	}
	return p
}

// RandomStorablePolicy is RandomPolicy without JWT requirements and without the permissions that are invalid or have no criteria.
func RandomStorablePolicy(r *rand.Rand) Policy {
	p := RandomPolicy(r)
	for _, i := range p.Intentions {
		i.JWT = nil
		for _, permission := range i.Permissions {
			permission.JWT = nil
			for permission.HTTP == nil || meaning(permission.HTTP) == nil || slices.Contains(permission.HTTP.Methods, "P.T") {
				permission.HTTP = Pick(r, criteria...).http
			}
		}
	}
	return p
}

// RandomCall returns a request that the criteria of RandomPolicy can tell apart from others.
func RandomCall(r *rand.Rand) Call {
	return Call{
		Source: Pick(r, "a", "a.b", "axb", "a|b, (c/d"), Path: Pick(r, "/a", "/a/b", "/b", "/b:c", "/"), Method: Pick(r, "GET", "PUT", "POST"),
		Team: Pick(r, "", "blue", "red"), Provider: Pick(r, "", "staff", "guests"), Role: Pick(r, "admin", "user"),
	}
}
