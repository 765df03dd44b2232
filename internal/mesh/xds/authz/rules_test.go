package authz

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"

	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/test/kit/intentionmodel"
)

// policyOf adds the trust domains and the JWT providers that the model assumes.
func policyOf(model intentionmodel.Policy) Policy {
	keys := &configentry.KeySet{Local: &configentry.LocalKeys{Filename: "keys"}}
	return Policy{
		Intentions:   model.Intentions,
		DefaultAllow: model.DefaultAllow,
		TrustDomains: TrustDomains("new.consul", []*ca.Root{{ExternalTrustDomain: "old"}, {ExternalTrustDomain: "new"}}),
		Providers:    map[string]*configentry.Provider{"staff": {Issuer: "staff", JSONWebKeySet: keys}, "guests": {JSONWebKeySet: keys}},
	}
}

func TestRulesFollowIntentionPrecedence(t *testing.T) {
	compiled := map[string]*regexp.Regexp{}
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		model, http := intentionmodel.RandomPolicy(r), r.IntN(3) > 0
		rules := policyOf(model).rules(http)
		for range 30 {
			c := intentionmodel.RandomCall(r)
			trustDomain, datacenter := intentionmodel.Pick(r, "old.consul", "new.consul"), intentionmodel.Pick(r, "dc1", "dc2")
			e := request(c, ca.ServiceID(trustDomain, datacenter, c.Source).String(), "", compiled)
			if got := e.allows(rules); got != model.Allows(http, c) {
				t.Fatalf("seed %d, HTTP %t: allowed = %t for %+v as %s under %s", seed, http, got, c, e.spiffeID, model)
			}
		}
	}
}

func TestFiltersAreDeterministic(t *testing.T) {
	for seed := range uint64(50) {
		p := policyOf(intentionmodel.RandomPolicy(rand.New(rand.NewPCG(seed, 0))))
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
