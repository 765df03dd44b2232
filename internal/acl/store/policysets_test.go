package store

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"lictor/internal/acl"
	"lictor/internal/state"
)

func keyRule(name, level string) string { return fmt.Sprintf("key %q { policy = %q }", name, level) }

// resolveAs resolves a secret for which the servers return policies. Without a TTL, r always fetches.
func resolveAs(t *testing.T, r *RemoteResolver, secret string, policies ...*Policy) *remoteToken {
	t.Helper()
	r.Fetch = func(context.Context, string) (*Resolution, error) {
		return &Resolution{AccessorID: secret, Policies: policies}, nil
	}
	az, err := r.Resolve(t.Context(), secret)
	if err != nil {
		t.Fatal(err)
	}
	return az.(*remoteToken)
}

func TestRemoteTokensSharePolicies(t *testing.T) {
	r := &RemoteResolver{Context: t.Context()}
	text := func(h *remoteToken) *byte { return unsafe.StringData(h.resolution.Policies[0].Rules) }
	first := resolveAs(t, r, "a", &Policy{Rules: keyRule("k", "read")})
	runtime.GC()
	row := &Policy{Name: "other", Rules: keyRule("k", "read")}
	equal := resolveAs(t, r, "b", row)
	larger := resolveAs(t, r, "c", row, servicePolicy(ServiceIdentity{ServiceName: "web"}))
	if equal.PolicySet != first.PolicySet {
		t.Error("equal policies were compiled twice")
	}
	if text(equal) != text(first) || text(larger) != text(first) {
		t.Error("equal policies do not share their text")
	}
	if unsafe.StringData(row.Rules) == text(first) {
		t.Error("the fetched policy was modified")
	}
}

// All policies have one ID and index, as they can after restores.
func TestSharingChangesNoPermission(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	texts := []string{keyRule("k", "read"), keyRule("k", "write"), keyRule("k", "deny"), keyRule("other", "write"), "key {", ""}
	for _, defaults := range []acl.Defaults{{}, {AllowAll: true}} {
		r := &RemoteResolver{Context: t.Context(), Defaults: defaults, Down: acl.DownExtend}
		latest := map[string][]*Policy{}
		for i := range 1000 {
			var policies []*Policy
			for range random.IntN(4) {
				policies = append(policies, &Policy{ID: someID, Name: fmt.Sprint(i), ModifyIndex: 7, Rules: strings.Clone(texts[random.IntN(len(texts))])})
			}
			secret := fmt.Sprint(random.IntN(600))
			latest[secret] = policies
			resolveAs(t, r, secret, policies...)
		}
		runtime.GC()
		r.Fetch = func(context.Context, string) (*Resolution, error) { return nil, state.ErrNoLeader }
		for secret, policies := range latest {
			az, err := r.Resolve(t.Context(), secret)
			if err != nil {
				t.Fatalf("token %s in an outage: %v", secret, err)
			}
			want := acl.NewPolicySet(sources(policies), defaults)
			for _, access := range []acl.Access{acl.Read, acl.Write} {
				if got := az.Allow(acl.Key, "k", access); got != want.Allow(acl.Key, "k", access) {
					t.Fatalf("%v: %s is %t", sources(policies), access, got)
				}
			}
			// A secondary server sends this to its client agents.
			if got, err := new(Service).Resolve(t.Context(), az, nil); err != nil || got.AccessorID != secret || !reflect.DeepEqual(got.Policies, policies) {
				t.Fatalf("token %s resolves to %+v: %v", secret, got, err)
			}
		}
	}
}

func TestRemoteResolverFreesUnusedSets(t *testing.T) {
	r := &RemoteResolver{Context: t.Context()}
	old := weak.Make(resolveAs(t, r, "a", &Policy{Rules: keyRule("k", "read")}).PolicySet)
	resolveAs(t, r, "a", &Policy{Rules: keyRule("k", "write")})
	if !isFreed(old) {
		t.Error("a replaced policy set is retained")
	}
	if !resolveAs(t, r, "a", &Policy{Rules: keyRule("k", "read")}).Allow(acl.Key, "k", acl.Read) {
		t.Error("a freed set was not compiled again")
	}
}

func TestPolicyChangeParsesOnlyThatPolicy(t *testing.T) {
	h := newFixture(t)
	changed, other := h.policy("changed", keyRule("a", "read")), h.policy("other", keyRule("b", "read"))
	secret := h.token(Token{Grants: Grants{Policies: []Link{{ID: changed.ID}, {ID: other.ID}}}}).SecretID
	h.resolve(secret)
	sets := &h.resolver.sets
	oldRules, otherRules := weak.Make(sets.ruleText(changed.Rules)), weak.Make(sets.ruleText(other.Rules))
	runtime.GC()
	if _, err := h.SetPolicy(t.Context(), h.root, &PolicyChange{Policy{ID: changed.ID, Name: "changed", Rules: keyRule("a", "deny")}}); err != nil {
		t.Fatal(err)
	}
	if az := h.resolve(secret); az.Allow(acl.Key, "a", acl.Read) || !az.Allow(acl.Key, "b", acl.Read) {
		t.Error("the token does not have the current rules of both policies")
	}
	if !isFreed(oldRules) {
		t.Error("the replaced rules are retained")
	}
	if otherRules.Value() == nil {
		t.Error("the new set does not use the parsed rules of the unchanged policy")
	}
	runtime.KeepAlive(h)
}

func TestSetOfOnePolicyRetainsNoParsedRules(t *testing.T) {
	var sets policySets
	rules := keyRule("a", "read")
	text := sets.ruleText(rules)
	set := sets.compile([]*Policy{{Rules: rules}}, acl.Defaults{})
	if !isFreed(weak.Make(text)) {
		t.Error("the parsed rules are retained beside the compiled ones")
	}
	if !set.Allow(acl.Key, "a", acl.Read) {
		t.Error("the set has lost its rule")
	}
}

// isFreed collects repeatedly, because a goroutine that is about to exit may still refer to the set.
func isFreed[T any](set weak.Pointer[T]) bool {
	for i := 0; i < 100 && set.Value() != nil; i++ {
		runtime.GC()
	}
	return set.Value() == nil
}

func TestResolverDropsOutdatedTokensAndUnusedSets(t *testing.T) {
	h := newFixture(t)
	tokenFor := func(service string) *Token {
		return h.token(Token{Grants: Grants{ServiceIdentities: []ServiceIdentity{{ServiceName: service}}}})
	}
	var others []*Token
	for range sweepEvery {
		others = append(others, h.token(Token{}))
	}
	deleted, valid, twin, ofQuery := tokenFor("job"), tokenFor("web"), tokenFor("web"), tokenFor("query")
	deletedSet := weak.Make(h.resolve(deleted.SecretID).(*watchedToken).PolicySet)
	if _, err := h.DeleteToken(t.Context(), h.root, &ByID{ID: deleted.AccessorID}); err != nil {
		t.Fatal(err)
	}
	cached := h.resolve(valid.SecretID).(*watchedToken)
	az, _, err := h.resolver.Within(h.Log.DB().Read(), ofQuery.SecretID)
	if err != nil {
		t.Fatal(err)
	}
	querySet := weak.Make(az.(*acl.TokenAuthorizer).PolicySet)
	if runtime.GC(); querySet.Value() == nil {
		t.Error("Within must compile again after each garbage collection")
	}
	for _, other := range others {
		h.resolve(other.SecretID)
	}
	if !isFreed(deletedSet) || !isFreed(querySet) {
		t.Error("an unused policy set is retained")
	}
	if !cached.Fresh() || h.resolve(twin.SecretID).(*watchedToken).PolicySet != cached.PolicySet {
		t.Error("a valid token or its policy set was dropped")
	}
}
