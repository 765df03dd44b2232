package store

import (
	"slices"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/replicator"
	"lictor/internal/state"
)

//go:generate go tool msgp -o copies_gen.go -tests=false -io=false

// Replicated are the rows of the primary datacenter that others copy: policies, roles that hold them, and with tokens those that
// are not local and hold both.
func (s *Service) Replicated(tokens bool) []replicator.Kind[acl.Authorizer] {
	readers := func(az acl.Authorizer) error { return s.require(az, acl.Read) }
	kinds := []replicator.Kind[acl.Authorizer]{
		&replicator.Table[acl.Authorizer, Policy]{Name: "acl-policies", Rows: Policies, Key: func(p *Policy) string { return p.ID },
			Bare:    func(p Policy) Policy { p.CreateIndex, p.ModifyIndex = 0, 0; return p },
			May:     func(az acl.Authorizer, _ *Policy, _ bool) error { return readers(az) },
			Command: func(rows []*Policy, gone []string) (state.Command, error) { return &ReplicatePolicies{rows, gone}, nil }},
		&replicator.Table[acl.Authorizer, Role]{Name: "acl-roles", Rows: Roles, Key: func(r *Role) string { return r.ID },
			Bare:    func(r Role) Role { r.CreateIndex, r.ModifyIndex = 0, 0; return r },
			May:     func(az acl.Authorizer, _ *Role, _ bool) error { return readers(az) },
			Command: func(rows []*Role, gone []string) (state.Command, error) { return &ReplicateRoles{rows, gone}, nil }},
	}
	if !tokens {
		return kinds
	}
	return append(kinds, &replicator.Table[acl.Authorizer, Token]{Name: "acl-tokens", Rows: Tokens, Key: (*Token).key,
		Takes: func(t *Token) bool { return !t.Local },
		Over:  func(t *Token) bool { return t.Expired(time.Now()) }, // each datacenter removes those that have expired
		Bare:  func(t Token) Token { t.CreateIndex, t.ModifyIndex = 0, 0; return t },
		May: func(az acl.Authorizer, _ *Token, whole bool) error {
			if whole { // its secret is part of it
				return s.require(az, acl.Write)
			}
			return readers(az)
		},
		Command: copyTokens})
}

// HasReplicatedTokens tells whether there are tokens of the primary datacenter, which always has one beside the anonymous token that each datacenter
// makes.
func HasReplicatedTokens(tx *state.Tx) bool {
	for t := range Tokens.All(tx) {
		if !t.Local && t.AccessorID != AnonymousID {
			return true
		}
	}
	return false
}

func isBuiltin(policy string) bool {
	return policy == globalManagementID || policy == globalReadOnlyID
}

// copyTokens makes what writes tokens. One whose secret is withheld is refused: what stands for it would be known to everybody.
func copyTokens(rows []*Token, gone []string) (state.Command, error) {
	for _, t := range rows {
		if t.SecretID == "" || t.SecretID == hidden {
			return nil, refuse("the primary datacenter withholds the secret of token %q: acl.tokens.replication needs acl:write", t.AccessorID)
		}
	}
	return &ReplicateTokens{rows, gone}, nil
}

// A ReplicatePolicies makes policies what they are in the primary datacenter, and removes those that are gone there.
type ReplicatePolicies struct {
	Set  []*Policy `msg:"Set,allownil"`
	Gone []string  `msg:"Gone,allownil"`
}

// Apply answers nothing. A policy that has a name which another one had before takes its place.
func (c *ReplicatePolicies) Apply(tx *state.Tx) (any, error) {
	for _, id := range c.Gone {
		if old := Policies.Get(tx, id); old != nil && !isBuiltin(id) {
			Policies.Delete(tx, old)
		}
	}
	for _, p := range c.Set {
		if other := policyByName(tx, p.Name); other != nil && other.ID != p.ID {
			Policies.Delete(tx, other)
		}
		putPolicy(tx, *p)
	}
	tx.Touch(rulesIndex)
	return nil, nil
}

// A ReplicateRoles makes roles what they are in the primary datacenter, and removes those that are gone there.
type ReplicateRoles struct {
	Set  []*Role  `msg:"Set,allownil"`
	Gone []string `msg:"Gone,allownil"`
}

// Apply answers nothing. A role that has a name which another one had before takes its place.
func (c *ReplicateRoles) Apply(tx *state.Tx) (any, error) {
	for _, id := range c.Gone {
		if old := Roles.Get(tx, id); old != nil {
			Roles.Delete(tx, old)
		}
	}
	for _, r := range c.Set {
		if other := roleByName(tx, r.Name); other != nil && other.ID != r.ID {
			Roles.Delete(tx, other)
		}
		putRole(tx, *r)
	}
	tx.Touch(rulesIndex)
	return nil, nil
}

// A ReplicateTokens makes tokens what they are in the primary datacenter, and removes those that are gone there. Local tokens stay
// what they are.
type ReplicateTokens struct {
	Set  []*Token `msg:"Set,allownil"`
	Gone []string `msg:"Gone,allownil"`
}

// Apply answers the accessors of tokens that it has not written, because a local one has the accessor or the secret.
func (c *ReplicateTokens) Apply(tx *state.Tx) (any, error) {
	for _, id := range c.Gone {
		if old := tokenOf(tx, id); old != nil && !old.Local {
			Tokens.Delete(tx, old)
		}
	}
	var refused []string
	for _, t := range c.Set {
		old, other := tokenOf(tx, t.AccessorID), Tokens.First(tx, "secret", state.Key(t.SecretID))
		switch {
		case old != nil && old.Local || other != nil && other.Local || t.Local:
			refused = append(refused, t.AccessorID)
			continue
		case other != nil && other.key() != t.key():
			Tokens.Delete(tx, other)
		}
		putToken(tx, *t)
	}
	return refused, nil
}

// A DeleteLocalMethod removes an auth method of a datacenter that copies tokens, its binding rules and the tokens that it has
// made there. Tokens of a method of this name in the primary datacenter stay.
type DeleteLocalMethod struct{ Name string }

// Apply answers whether it was there.
func (d *DeleteLocalMethod) Apply(tx *state.Tx) (any, error) {
	return deleteMethod(tx, d.Name, func(t *Token) bool { return t.Local }), nil
}

// deleteMethod removes an auth method with those of its tokens that are ours, and tells whether it was there.
func deleteMethod(tx *state.Tx, name string, ours func(*Token) bool) bool {
	old := AuthMethods.Get(tx, strings.ToLower(name))
	if old == nil {
		return false
	}
	AuthMethods.Delete(tx, old)
	for r := range BindingRules.Each(tx, "method", state.Key(strings.ToLower(old.Name))) {
		BindingRules.Delete(tx, r)
	}
	for _, t := range slices.Collect(Tokens.Each(tx, "method", state.Key(old.Name))) {
		if ours(t) {
			Tokens.Delete(tx, t)
		}
	}
	return true
}
