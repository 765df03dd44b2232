package store

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"lictor/internal/acl"
	"lictor/internal/replicator"
	"lictor/internal/state"
)

//msgp:ignore ReplicatedTokens
//go:generate go tool msgp -o replicate_gen.go -tests=false -io=false

// Replicated lists the tables that secondary datacenters replicate, in dependency order: policies, roles and, optionally,
// global tokens.
func (s *Service) Replicated(tokens bool) []replicator.Kind[acl.Authorizer] {
	readers := func(az acl.Authorizer) error { return s.require(az, acl.Read) }
	kinds := []replicator.Kind[acl.Authorizer]{
		&replicator.Table[acl.Authorizer, Policy]{Name: "acl-policies", Rows: Policies, Key: func(p *Policy) string { return p.ID },
			Label:     policyLabel,
			Normalize: func(p Policy) Policy { p.CreateIndex, p.ModifyIndex = 0, 0; return p },
			Authorize: func(az acl.Authorizer, _ *Policy, _ bool) error { return readers(az) },
			Command: func(rows []*Policy, deleted []string) (state.Command, error) {
				return &ReplicatePolicies{rows, deleted}, nil
			}},
		&replicator.Table[acl.Authorizer, Role]{Name: "acl-roles", Rows: Roles, Key: func(r *Role) string { return r.ID },
			Label:     func(r *Role) string { return r.Name },
			Normalize: func(r Role) Role { r.CreateIndex, r.ModifyIndex = 0, 0; return r },
			Authorize: func(az acl.Authorizer, _ *Role, _ bool) error { return readers(az) },
			Command: func(rows []*Role, deleted []string) (state.Command, error) {
				return &ReplicateRoles{rows, deleted}, nil
			}},
	}
	if !tokens {
		return kinds
	}
	return append(kinds, &replicator.Table[acl.Authorizer, Token]{Name: "acl-tokens", Rows: Tokens, Key: (*Token).key,
		Label:      tokenLabel,
		Replicates: func(t *Token) bool { return !t.Local },
		Expired:    func(t *Token) bool { return t.Expired(time.Now()) }, // each datacenter reaps expired tokens itself
		Normalize:  func(t Token) Token { t.CreateIndex, t.ModifyIndex = 0, 0; return t },
		Authorize: func(az acl.Authorizer, _ *Token, full bool) error {
			if full { // the full row includes the secret
				return s.require(az, acl.Write)
			}
			return readers(az)
		},
		Command: newReplicateTokens})
}

func policyLabel(p *Policy) string {
	if IsBuiltinPolicy(p.ID) {
		return ""
	}
	return p.Name
}

func tokenLabel(t *Token) string {
	if t.AccessorID == AnonymousID && len(t.Policies)+len(t.Roles) == 0 {
		return ""
	}
	return t.AccessorID
}

// HasReplicatedTokens reports whether any global token other than the anonymous one exists. Every datacenter creates its
// own anonymous token; a primary always has another.
func HasReplicatedTokens(tx *state.Tx) bool { return firstReplicatedToken(tx) != nil }

func firstReplicatedToken(tx *state.Tx) *Token {
	for t := range Tokens.All(tx) {
		if !t.Local && t.AccessorID != AnonymousID {
			return t
		}
	}
	return nil
}

// ReplicatedTokens is HasReplicatedTokens for every request. It remembers the token that it found, and not the result, which a restore can change.
type ReplicatedTokens struct{ found atomic.Pointer[Token] }

// Exist is safe for concurrent use.
func (r *ReplicatedTokens) Exist(tx *state.Tx) bool {
	if t := r.found.Load(); t != nil && tokenByAccessor(tx, t.AccessorID) != nil {
		return true
	}
	t := firstReplicatedToken(tx)
	r.found.Store(t)
	return t != nil
}

// HasTokens reports whether ACLs were bootstrapped here or in the primary datacenter.
func HasTokens(tx *state.Tx) bool { return BootstrapIndex(tx) > 0 || HasReplicatedTokens(tx) }

// HasOwnRows reports whether any role or policy was created, or any token besides the anonymous and the initial management token.
func HasOwnRows(tx *state.Tx) bool {
	for range Roles.All(tx) {
		return true
	}
	for p := range Policies.All(tx) {
		if !IsBuiltinPolicy(p.ID) {
			return true
		}
	}
	for t := range Tokens.All(tx) {
		if t.AccessorID != AnonymousID && t.Description != initialText {
			return true
		}
	}
	return false
}

// IsBuiltinPolicy reports whether an ID is that of a built-in policy.
func IsBuiltinPolicy(policy string) bool {
	return policy == globalManagementID || policy == globalReadOnlyID
}

// newReplicateTokens rejects redacted tokens: storing one would make the public placeholder a valid secret.
func newReplicateTokens(rows []*Token, deleted []string) (state.Command, error) {
	for _, t := range rows {
		if t.SecretID == "" || t.SecretID == redactedSecret {
			return nil, errorf("the primary datacenter redacted the secret of token %q: acl.tokens.replication needs acl:write", t.AccessorID)
		}
	}
	return &ReplicateTokens{rows, deleted}, nil
}

// ReplicatePolicies applies policy updates and deletions from the primary datacenter.
type ReplicatePolicies struct {
	Set  []*Policy `msg:"Set,allownil"`
	Gone []string  `msg:"Gone,allownil"`
}

// Apply returns nil. A replicated policy replaces any other policy with its name.
func (c *ReplicatePolicies) Apply(tx *state.Tx) (any, error) {
	for _, id := range c.Gone {
		if old := Policies.Get(tx, id); old != nil && !IsBuiltinPolicy(id) {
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

// ReplicateRoles applies role updates and deletions from the primary datacenter.
type ReplicateRoles struct {
	Set  []*Role  `msg:"Set,allownil"`
	Gone []string `msg:"Gone,allownil"`
}

// Apply returns nil. A replicated role replaces any other role with its name.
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

// ReplicateTokens applies token updates and deletions from the primary datacenter. It never changes local tokens.
type ReplicateTokens struct {
	Set  []*Token `msg:"Set,allownil"`
	Gone []string `msg:"Gone,allownil"`
}

// Apply returns the accessor IDs of tokens skipped because a local token has the same accessor or secret.
func (c *ReplicateTokens) Apply(tx *state.Tx) (any, error) {
	for _, id := range c.Gone {
		if old := tokenByAccessor(tx, id); old != nil && !old.Local {
			Tokens.Delete(tx, old)
		}
	}
	var refused []string
	for _, t := range c.Set {
		old, other := tokenByAccessor(tx, t.AccessorID), Tokens.First(tx, "secret", state.Key(t.SecretID))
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

// DeleteLocalMethod deletes an auth method of a secondary datacenter with its binding rules and local tokens. It keeps
// replicated tokens from a method of the same name in the primary.
type DeleteLocalMethod struct{ Name string }

// Apply reports whether the row existed.
func (d *DeleteLocalMethod) Apply(tx *state.Tx) (any, error) {
	return deleteMethod(tx, d.Name, func(t *Token) bool { return t.Local }), nil
}

// deleteMethod deletes an auth method, its binding rules and the tokens selected by match. It reports whether the method
// existed.
func deleteMethod(tx *state.Tx, name string, match func(*Token) bool) bool {
	old := AuthMethods.Get(tx, strings.ToLower(name))
	if old == nil {
		return false
	}
	AuthMethods.Delete(tx, old)
	for r := range BindingRules.Each(tx, "method", state.Key(strings.ToLower(old.Name))) {
		BindingRules.Delete(tx, r)
	}
	for _, t := range slices.Collect(linked(tx, Tokens, toMethod, old.Name)) {
		if t.AuthMethod == old.Name && match(t) { // the index ignores letter case, but this command never has
			Tokens.Delete(tx, t)
		}
	}
	return true
}
