package store

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"lictor/internal/acl"
	"lictor/internal/state"
)

// This file serves domains whose commands create and delete tokens together with their own rows.

// FederationDNSAccessor identifies the global token with which enrolled servers forward DNS lookups to other datacenters, where the
// hosts' own DNS tokens are not valid. It is constant, so that the token outlasts promotions and restores without a record.
const FederationDNSAccessor = "5b0f3c52-7d1e-4a86-9c34-d5e1c7a0f053"

// NewLocalToken returns a token for ReplaceToken. It does not validate the grants.
func NewLocalToken(secret, description string, grants Grants) Token {
	t := Token{AccessorID: uuid.NewString(), SecretID: secret, Description: description, Local: true, Grants: grants, CreateTime: acl.TimestampOf(time.Now())}
	t.setHash()
	return t
}

// NewGlobalToken is NewLocalToken for a token of the primary datacenter that is replicated.
func NewGlobalToken(accessor, secret, description string, grants Grants) Token {
	t := NewLocalToken(secret, description, grants)
	t.AccessorID, t.Local = accessor, false
	t.setHash()
	return t
}

// GrantsDNS reports whether g includes DNSGrants, without a limit to certain datacenters.
func (g *Grants) GrantsDNS() bool {
	dns := DNSGrants().TemplatedPolicies[0].TemplateName
	return slices.ContainsFunc(g.TemplatedPolicies, func(p TemplatedPolicy) bool { return p.TemplateName == dns && len(p.Datacenters) == 0 })
}

// DNSGrants returns the permissions of a DNS token.
func DNSGrants() Grants {
	t := FindTemplate("builtin/dns", "")
	return Grants{TemplatedPolicies: []TemplatedPolicy{{TemplateID: t.id, TemplateName: t.TemplateName}}}
}

// ManagementGrants returns all permissions.
func ManagementGrants() Grants {
	return Grants{Policies: []Link{{ID: globalManagementID, Name: globalManagement}}}
}

// NewPolicy returns the command that creates a policy, or replaces the one with this name. It does not validate the rules.
func NewPolicy(tx *state.Tx, name, description, rules string) *SetPolicy {
	p := Policy{ID: uuid.NewString(), Name: name, Description: description, Rules: rules}
	if old := policyByName(tx, name); old != nil {
		p.ID = old.ID
	}
	p.Hash = hashOf(p)
	return &SetPolicy{p}
}

// FindToken returns the token with this accessor ID, or nil.
func FindToken(tx *state.Tx, accessor string) *Token { return tokenByAccessor(tx, accessor) }

// FindSecret returns the token with this secret, even if it has expired, or nil.
func FindSecret(tx *state.Tx, secret string) *Token {
	return Tokens.First(tx, "secret", state.Key(secret))
}

// ReplaceToken stores a token in place of any with the same accessor ID or secret.
func ReplaceToken(tx *state.Tx, t Token) {
	if old := FindSecret(tx, t.SecretID); old != nil && old.key() != t.key() {
		Tokens.Delete(tx, old)
	}
	putToken(tx, t)
}

// KeepBootstrapped copies the bootstrap record and the built-in rows of current to a snapshot in tx that lacks them.
func KeepBootstrapped(tx, current *state.Tx) {
	copyMissing(tx, current, bootstrapTable, bootstrapKey)
	copyMissing(tx, current, Tokens, AnonymousID)
	copyMissing(tx, current, Policies, globalManagementID)
}

func copyMissing[T any](tx, current *state.Tx, table *state.Table[T], key string) {
	if row := table.Get(current, key); row != nil && table.Get(tx, key) == nil {
		table.Insert(tx, row)
	}
}
