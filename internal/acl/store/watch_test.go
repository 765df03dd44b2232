package store

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/test/kit/tier"
)

func numberedID(n int) string { return fmt.Sprintf("aaaaaaaa-0000-4000-8000-%012d", n) }

func numberedToken(n int, g Grants) *Token {
	return &Token{AccessorID: numberedID(n), SecretID: fmt.Sprint("secret-", n), Grants: g}
}

// randomWrite returns a local or replicated write to one of four rows per table. Links may point to rows that do not exist.
func randomWrite(rng *rand.Rand) state.Command {
	links := func() (l []Link) {
		for range rng.IntN(3) {
			l = append(l, Link{ID: numberedID(rng.IntN(4))})
		}
		return l
	}
	n := rng.IntN(4)
	id, name := numberedID(n), fmt.Sprint("name-", rng.IntN(4))
	policy := Policy{ID: id, Name: name, Rules: fmt.Sprintf(`key "%d" { policy = "read" }`, rng.IntN(100)),
		Datacenters: [][]string{nil, {"dc1"}, {"dc2"}}[rng.IntN(3)]}
	role := Role{ID: id, Name: name, Grants: Grants{Policies: links(), ServiceIdentities: []ServiceIdentity{{ServiceName: name}}}}
	token := numberedToken(n, Grants{Policies: links(), Roles: links()})
	writes := []state.Command{
		&SetPolicy{policy}, &DeletePolicy{id}, &ReplicatePolicies{Set: []*Policy{&policy}}, &ReplicatePolicies{Gone: []string{id}},
		&SetRole{role}, &DeleteRole{id}, &ReplicateRoles{Set: []*Role{&role}}, &ReplicateRoles{Gone: []string{id}},
		&SetToken{Token: *token}, &ReplicateTokens{Set: []*Token{token}}, &DeleteTokens{[]string{id}},
		&SetToken{Token: Token{AccessorID: AnonymousID, SecretID: AnonymousSecret, Grants: token.Grants}},
		&SetAuthMethod{AuthMethod{Name: name, Description: id}}, &DeleteAuthMethod{name},
		&SetBindingRule{BindingRule{ID: id, AuthMethod: name}}, &DeleteBindingRule{id},
	}
	return writes[rng.IntN(len(writes))]
}

func TestResolvedTokenEndsWhenPermissionsChange(t *testing.T) {
	tier.Slow(t)
	for seed := range uint64(4) {
		h, rng := newFixture(t), rand.New(rand.NewPCG(seed, 0))
		h.resolver.Secondary = seed%2 == 1
		changes := 0
		for step := range 500 {
			before := map[string]acl.Authorizer{}
			for _, secret := range []string{"", "secret-0", "secret-1", "secret-2", "secret-3"} {
				if az, err := h.resolver.Resolve(secret); err == nil {
					before[secret] = az
				}
			}
			write := randomWrite(rng)
			_, _ = h.Log.Apply(t.Context(), write) // some are rejected
			uncached := &Resolver{DB: h.Log.DB, Datacenter: "dc1", Context: t.Context()}
			for secret, old := range before {
				if now, err := uncached.Resolve(secret); err == nil && now.ID() == old.ID() {
					continue
				}
				changes++
				if acl.Fresh(old) {
					t.Fatalf("seed %d, step %d: token %q is still fresh after %T changed its permissions", seed, step, secret, write)
				}
				<-acl.Ended(old)
			}
		}
		if changes < 100 {
			t.Errorf("seed %d: only %d writes changed permissions", seed, changes)
		}
	}
}

// A probe evaluates one query.
type probe func(tx *state.Tx) (result any, index uint64, err error)

func probeOf[A, R any](h *fixture, query func(*state.Tx, acl.Authorizer, *A) (R, uint64, error), args A) probe {
	return func(tx *state.Tx) (any, uint64, error) { return query(tx, h.root, &args) }
}

// probes returns the queries for the rows numbered 0.
func (h *fixture) probes() map[string]probe {
	q, id := h.Queries(), numberedID(0)
	return map[string]probe{
		"token":           probeOf(h, q.Token, OneToken{AccessorID: id}),
		"expanded token":  probeOf(h, q.Token, OneToken{AccessorID: id, Expanded: true}),
		"self":            probeOf(h, q.Self, Self{id}),
		"links":           probeOf(h, q.Links, Self{id}),
		"anonymous links": probeOf(h, q.Links, Self{}),
		"policy":          probeOf(h, q.Policy, Named{ID: id}),
		"policy by name":  probeOf(h, q.Policy, Named{Name: "NAME-0"}),
		"role":            probeOf(h, q.Role, Named{ID: id}),
		"role by name":    probeOf(h, q.Role, Named{Name: "NAME-0"}),
		"auth method":     probeOf(h, q.AuthMethod, Named{Name: "NAME-0"}),
		"binding rule":    probeOf(h, q.BindingRule, Named{ID: id}),
	}
}

func TestQueriesWakeWhenResultsChange(t *testing.T) {
	for name := range newFixture(t).probes() {
		h, rng := newFixture(t), rand.New(rand.NewPCG(1, 0))
		evaluate, changes := h.probes()[name], 0
		for step := range 1000 {
			tx := h.Log.DB().Read()
			old, oldIndex, oldErr := evaluate(tx)
			write := randomWrite(rng)
			_, _ = h.Log.Apply(t.Context(), write) // some are rejected
			now, index, err := evaluate(h.Log.DB().Read())
			if reflect.DeepEqual(old, now) {
				continue
			}
			changes++
			if !tx.Watch().Fired() || (oldErr == nil && err == nil && index <= oldIndex) {
				t.Fatalf("%s, step %d: after %T, fired = %t and the index went from %d to %d", name, step, write, tx.Watch().Fired(), oldIndex, index)
			}
		}
		if changes < 10 {
			t.Errorf("%s: only %d writes changed the result", name, changes)
		}
	}
}

// writeRows creates or replaces a row with the number n in each table.
func (h *fixture) writeRows(n int) {
	id, name := numberedID(n), fmt.Sprint("name-", n)
	h.write(&SetPolicy{Policy{ID: id, Name: name}}, &SetRole{Role{ID: id, Name: name, Grants: Grants{Policies: []Link{{ID: id}}}}},
		&ReplicateTokens{Set: []*Token{numberedToken(n, Grants{Policies: []Link{{ID: id}}, Roles: []Link{{ID: id}}})}},
		&SetAuthMethod{AuthMethod{Name: name}}, &SetBindingRule{BindingRule{ID: id, AuthMethod: name}})
}

func (h *fixture) write(commands ...state.Command) {
	h.Helper()
	for _, c := range commands {
		if _, err := h.Log.Apply(h.Context(), c); err != nil {
			h.Fatal(err)
		}
	}
}

func TestUnrelatedWritesWakeNothing(t *testing.T) {
	h := newFixture(t)
	h.writeRows(0)
	token, anonymous := h.resolve("secret-0"), h.resolve("")
	watches := map[string]*state.WatchSet{}
	for name, evaluate := range h.probes() {
		tx := h.Log.DB().Read()
		if _, _, err := evaluate(tx); err != nil {
			t.Fatal(err)
		}
		watches[name] = tx.Watch()
	}
	h.writeRows(1)
	h.write(&DeletePolicy{numberedID(1)}, &ReplicateRoles{Gone: []string{numberedID(1)}}, &DeleteAuthMethod{"name-1"})
	if h.resolve("secret-0") != token || h.resolve("") != anonymous {
		t.Error("a token was resolved again")
	}
	for name, watch := range watches {
		if watch.Fired() {
			t.Errorf("%s: the watch fired", name)
		}
	}
}

func TestTokenWithManyLinksFollowsItsPolicies(t *testing.T) {
	h := newFixture(t)
	var links []Link
	for n := range maxWatchedLinks {
		links = append(links, Link{ID: numberedID(n)})
	}
	h.write(&SetRole{Role{ID: numberedID(0), Name: "r", Grants: Grants{Policies: links}}},
		&SetToken{Token: *numberedToken(0, Grants{Roles: links[:1]}), Create: true})
	h.resolve("secret-0")
	h.write(&SetPolicy{Policy{ID: links[len(links)-1].ID, Name: "p", Rules: `key "a" { policy = "read" }`}})
	if !h.resolve("secret-0").Allow(acl.Key, "a", acl.Read) {
		t.Error("the new policy does not apply")
	}
}
