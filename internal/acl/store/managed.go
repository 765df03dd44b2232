package store

import (
	"time"

	"github.com/google/uuid"

	"lictor/internal/acl"
	"lictor/internal/state"
)

// This file serves domains whose commands create and delete tokens together with their own rows.

// NewLocalToken returns a token for ReplaceToken. It does not validate the grants.
func NewLocalToken(secret, description string, grants Grants) Token {
	t := Token{AccessorID: uuid.NewString(), SecretID: secret, Description: description, Local: true, Grants: grants, CreateTime: acl.TimestampOf(time.Now())}
	t.setHash()
	return t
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
