package authz

import (
	"encoding/json"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
)

// A call is a request in the model's terms. Provider names the issuer of its valid token, if it has one.
type call struct{ source, path, method, team, provider, role string }

// criteria pairs HTTP criteria with their meaning. A nil function marks invalid criteria.
var criteria = []struct {
	http    *configentry.HTTPPermission
	matches func(call) bool
}{
	{nil, func(call) bool { return true }},
	{&configentry.HTTPPermission{PathPrefix: "/a"}, func(c call) bool { return strings.HasPrefix(c.path, "/a") }},
	{&configentry.HTTPPermission{PathExact: "/a", Methods: []string{"GET", "P.T"}}, func(c call) bool { return c.path == "/a" && c.method == "GET" }},
	{&configentry.HTTPPermission{PathRegex: ".*/b"}, func(c call) bool { return strings.HasSuffix(c.path, "/b") }},
	{&configentry.HTTPPermission{Header: []configentry.HeaderPermission{{Name: "team", Exact: "BLUE", IgnoreCase: true}}}, func(c call) bool { return c.team == "blue" }},
	{&configentry.HTTPPermission{Header: []configentry.HeaderPermission{{Name: "team", Present: true, Invert: true}}}, func(c call) bool { return c.team == "" }},
	{&configentry.HTTPPermission{PathRegex: "("}, nil},
	{&configentry.HTTPPermission{PathRegex: `/\p{Letter}`}, nil},
	{&configentry.HTTPPermission{Header: []configentry.HeaderPermission{{Name: "a\nb", Present: true}}}, nil},
}

func meaning(h *configentry.HTTPPermission) func(call) bool {
	for _, c := range criteria {
		if c.http == h {
			return c.matches
		}
	}
	return nil
}

// modelAllows states intention precedence directly.
func modelAllows(p Policy, http bool, c call) bool {
	for _, pair := range [][2]string{{c.source, "web"}, {"*", "web"}, {c.source, "*"}, {"*", "*"}} {
		for _, i := range p.Intentions {
			if i.SourcePeer == "" && pair == [2]string{i.SourceName, i.DestinationName} {
				return (http || i.JWT == nil && i.Permissions == nil) && modelDecides(i, c, p.DefaultAllow)
			}
		}
	}
	return p.DefaultAllow
}

func modelDecides(i *configentry.Intention, c call, defaultAllow bool) bool {
	providerExists := func(r *configentry.JWTRequirement) bool { return r == nil || r.Providers[0].Name != "missing" }
	satisfied := func(r *configentry.JWTRequirement) bool {
		return r == nil || slices.ContainsFunc(r.Providers, func(need *configentry.JWTProviderRef) bool {
			return need.Name == c.provider && (need.VerifyClaims == nil || c.role == "admin")
		})
	}
	if !satisfied(i.JWT) || !every(i.Permissions, func(p *configentry.Permission) bool { return providerExists(p.JWT) && meaning(p.HTTP) != nil }) {
		return false
	}
	for _, p := range i.Permissions {
		if meaning(p.HTTP)(c) {
			return p.Action == "allow" && satisfied(p.JWT)
		}
	}
	return i.Action == "allow" || i.Action == "" && defaultAllow
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func randomRequirement(r *rand.Rand) *configentry.JWTRequirement {
	if r.IntN(4) > 0 {
		return nil
	}
	admin := &configentry.JWTProviderRef{Name: "staff", VerifyClaims: []*configentry.Claim{{Path: []string{"user", "role"}, Value: "admin"}}}
	return &configentry.JWTRequirement{Providers: pick(r, [][]*configentry.JWTProviderRef{{admin}, {{Name: "staff"}}, {admin, {Name: "guests"}}, {{Name: "missing"}}}...)}
}

func randomPolicy(r *rand.Rand) Policy {
	keys := &configentry.KeySet{Local: &configentry.LocalKeys{Filename: "keys"}}
	p := Policy{
		DefaultAllow: pick(r, true, false),
		TrustDomains: TrustDomains("new.consul", []*ca.Root{{ExternalTrustDomain: "old"}, {ExternalTrustDomain: "new"}}),
		Providers:    map[string]*configentry.Provider{"staff": {Issuer: "staff", JSONWebKeySet: keys}, "guests": {JSONWebKeySet: keys}},
	}
	for _, destination := range []string{"web", "*"} {
		jwt := randomRequirement(r)
		for _, source := range []string{"a", "a.b", "a|b, (c/d", "*"} {
			for _, peer := range pick(r, nil, []string{""}, []string{"east"}, []string{"", "east"}) {
				i := &configentry.Intention{SourceName: source, SourcePeer: peer, DestinationName: destination, JWT: jwt, Action: pick(r, "allow", "deny")}
				for destination != "*" && r.IntN(5) < 3 {
					i.Action = ""
					i.Permissions = append(i.Permissions, &configentry.Permission{Action: pick(r, "allow", "deny"), HTTP: pick(r, criteria...).http, JWT: randomRequirement(r)})
				}
				p.Intentions = slices.Insert(p.Intentions, r.IntN(len(p.Intentions)+1), i)
			}
		}
	}
	return p
}

func TestRulesFollowIntentionPrecedence(t *testing.T) {
	compiled := map[string]*regexp.Regexp{}
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		p, http := randomPolicy(r), r.IntN(3) > 0
		rules := p.rules(http)
		for range 30 {
			c := call{pick(r, "a", "a.b", "axb", "a|b, (c/d"), pick(r, "/a", "/a/b", "/b", "/"), pick(r, "GET", "PUT"),
				pick(r, "", "blue", "red"), pick(r, "", "staff", "guests"), pick(r, "admin", "user")}
			e := evaluator{
				spiffeID: ca.ServiceID(pick(r, "old.consul", "new.consul"), pick(r, "dc1", "dc2"), c.source).String(),
				path:     c.path, headers: map[string]string{":method": c.method}, compiled: compiled,
				metadata: map[string]string{"jwt_payload_" + c.provider + "/iss": c.provider, "jwt_payload_" + c.provider + "/user/role": c.role},
			}
			if c.team != "" {
				e.headers["team"] = c.team
			}
			if got := e.allows(rules); got != modelAllows(p, http, c) {
				policy, _ := json.Marshal(p)
				t.Fatalf("seed %d, HTTP %t: allowed = %t for %+v as %s under %s", seed, http, got, c, e.spiffeID, policy)
			}
		}
	}
}

func TestFiltersAreDeterministic(t *testing.T) {
	for seed := range uint64(50) {
		p := randomPolicy(rand.New(rand.NewPCG(seed, 0)))
		first, err := p.HTTPFilters()
		slices.Reverse(p.Intentions)
		second, _ := p.HTTPFilters()
		if err != nil || len(first) != len(second) {
			t.Fatalf("seed %d: got %d and %d filters, %v", seed, len(first), len(second), err)
		}
		for i := range first {
			if !slices.Equal(first[i].GetTypedConfig().Value, second[i].GetTypedConfig().Value) {
				t.Errorf("seed %d: %s differs", seed, first[i].Name)
			}
		}
	}
}

func TestWildcardDeniesButDoesNotAllowOtherIdentities(t *testing.T) {
	deniedPath := []*configentry.Permission{{Action: "deny", HTTP: &configentry.HTTPPermission{PathPrefix: "/"}}}
	for name, c := range map[string]struct {
		defaultAllow bool
		wildcard     configentry.Intention
	}{
		"deny":                     {true, configentry.Intention{Action: "deny"}},
		"denied path":              {true, configentry.Intention{Permissions: deniedPath}},
		"allow under default deny": {false, configentry.Intention{Action: "allow"}},
	} {
		c.wildcard.SourceName, c.wildcard.DestinationName = "*", "web"
		rules := Policy{DefaultAllow: c.defaultAllow, TrustDomains: []string{"td.consul"},
			Intentions: []*configentry.Intention{&c.wildcard, {SourceName: "api", DestinationName: "web", Action: "allow"}}}.rules(true)
		for id, want := range map[string]bool{"/agent/client/dc/dc1/id/api": false, "/gateway/mesh/dc/dc1": false, "/ns/default/dc/dc1/svc/api": true} {
			if e := (evaluator{spiffeID: "spiffe://td.consul" + id, path: "/", compiled: map[string]*regexp.Regexp{}}); e.allows(rules) != want {
				t.Errorf("%s: want allowed=%t for %s", name, want, id)
			}
		}
	}
}
