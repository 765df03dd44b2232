package authz

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"testing"

	"lictor/internal/mesh/configentry"
	"lictor/internal/test/kit/intentionmodel"
)

// mutate changes one intention of a policy, or the order or number of its permissions.
func mutate(r *rand.Rand, p intentionmodel.Policy) intentionmodel.Policy {
	other := intentionmodel.RandomPolicy(r).Intentions
	if len(p.Intentions) == 0 || len(other) == 0 {
		p.Intentions = other
		return p
	}
	p.Intentions = slices.Clone(p.Intentions)
	at := r.IntN(len(p.Intentions))
	changed := *p.Intentions[at]
	changed.Permissions = slices.Clone(changed.Permissions)
	switch n := len(changed.Permissions); {
	case n > 0 && r.IntN(2) == 0:
		changed.Permissions = slices.Insert(changed.Permissions, r.IntN(n+1), other[0].Permissions...)
	case n > 1:
		changed.Permissions = append(changed.Permissions[1:], changed.Permissions[:r.IntN(2)]...)
	default:
		changed.Action, changed.Permissions, changed.JWT = other[0].Action, other[0].Permissions, other[0].JWT
	}
	p.Intentions[at] = &changed
	return p
}

func TestCoveringGrantsRevokeNothing(t *testing.T) {
	widened := 0
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		old, http := intentionmodel.RandomPolicy(r), r.IntN(4) > 0
		next := mutate(r, old)
		before, after := policyOf(old).Grants(http), policyOf(next).Grants(http)
		if !after.Covers(before) {
			continue
		}
		if after.Digest() != before.Digest() {
			widened++
		}
		for range 50 {
			if c := intentionmodel.RandomCall(r); old.Allows(http, c) && !next.Allows(http, c) {
				t.Fatalf("seed %d, HTTP %t: %+v is revoked from %s to %s", seed, http, c, old, next)
			}
		}
	}
	if widened < 100 {
		t.Errorf("only %d changes counted as widening", widened)
	}
}

func TestFallbacksAllowNothingMore(t *testing.T) {
	for seed := range uint64(300) {
		p := policyOf(intentionmodel.RandomPolicy(rand.New(rand.NewPCG(seed, 0))))
		simple := p.Fallbacks()[0]
		if !p.Grants(true).Covers(simple.Grants(true)) || simple.jwtAuthentication() != nil || slices.ContainsFunc(simple.Intentions, isConditional) {
			t.Fatalf("seed %d: got %+v", seed, simple)
		}
		if rules := p.Fallbacks()[1].rules(true); (evaluator{}).allows(rules) || len(rules.Policies) > 0 {
			t.Fatalf("seed %d: the last fallback is %v", seed, rules)
		}
	}
}

func TestCovers(t *testing.T) {
	const (
		web    = `{"SourceName":"web","Action":"allow"}`
		a      = `{"Action":"allow","HTTP":{"PathPrefix":"/a"}}`
		b      = `{"Action":"allow","HTTP":{"PathPrefix":"/b"}}`
		denyB  = `{"Action":"deny","HTTP":{"PathPrefix":"/b"}}`
		tokens = `{"SourceName":"web","Action":"allow","JWT":{"Providers":[{"Name":"staff"}]}}`
	)
	paths := func(permissions string) string { return `{"SourceName":"web","Permissions":[` + permissions + `]}` }
	policy := func(intentions string) Policy {
		p := policyOf(intentionmodel.Policy{})
		if err := json.Unmarshal([]byte("["+intentions+"]"), &p.Intentions); err != nil {
			t.Fatal(err)
		}
		return p
	}
	for _, c := range []struct {
		old, next string
		want      bool
	}{
		{web, web + `,{"SourceName":"db","Action":"allow"}`, true},
		{web, web + `,{"SourceName":"db","Action":"deny"}`, true},
		{web, `{"SourceName":"*","Action":"allow"}`, true},
		{"", paths(a), true},
		{paths(a), paths(b + "," + a), true},
		{paths(a), web, true},
		{tokens, tokens, true},
		{web, "", false},
		{web, paths(a), false},
		{web, tokens, false},
		{paths(a + "," + b), paths(a), false},
		{paths(a), paths(denyB + "," + a), false},
	} {
		if got := policy(c.next).Grants(true).Covers(policy(c.old).Grants(true)); got != c.want {
			t.Errorf("from %s to %s: got %t", c.old, c.next, got)
		}
	}
	otherKeys := policy(tokens)
	otherKeys.Providers["staff"].JSONWebKeySet = &configentry.KeySet{Local: &configentry.LocalKeys{Filename: "other"}}
	if otherKeys.Grants(true).Covers(policy(tokens).Grants(true)) {
		t.Error("other signing keys revoke nothing")
	}
}
