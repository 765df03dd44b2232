package top

import (
	"hash/maphash"
	"strings"
	"sync/atomic"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/shorten"
	"lictor/internal/state"
)

// An Identify function returns the accessor ID and description of a token, or "" if it is unknown. It must not block.
type Identify func(secret string) (accessor, description string)

// StoredToken identifies a token that is stored in db.
func StoredToken(db *state.DB, secret string) (accessor, description string) {
	if secret == "" {
		return aclstore.AnonymousID, "Anonymous Token"
	}
	if t := aclstore.Tokens.First(db.ReadUnwatched(), "secret", state.Key(secret)); t != nil {
		return t.AccessorID, t.Description
	}
	return "", ""
}

// A tokenCache remembers known tokens until the meter's current slot ends. A token replaces any other with the same position.
type tokenCache struct {
	identify Identify // nil if ACLs are disabled
	seed     maphash.Seed
	entries  [4096]atomic.Pointer[cachedToken]
}

type cachedToken struct {
	secret, accessor, description string
	slot                          int64
}

// name returns the row name and description of a token.
func (c *tokenCache) name(secret string, slot int64) (name, description string) {
	if c.identify == nil {
		return Anonymous, ""
	}
	entry := &c.entries[maphash.String(c.seed, secret)%uint64(len(c.entries))]
	if t := entry.Load(); t != nil && t.slot == slot && t.secret == secret {
		return t.accessor, t.description
	}
	if name, description = c.identify(secret); name == "" {
		return Unknown, ""
	}
	description = shorten.WithEllipsis(description, maxName)
	entry.Store(&cachedToken{strings.Clone(secret), name, description, slot}) // secret may be a part of a long URL
	return name, description
}
