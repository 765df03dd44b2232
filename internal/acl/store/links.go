package store

import (
	"cmp"
	"slices"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o links_gen.go -tests=false -io=false

// LinksQuery returns the caller's token with its roles and policies, for Consul client agents, which compile permissions
// themselves. It requires no permission.
var LinksQuery = rpc.Query[Self, *TokenLinks]{Name: "ACL.TokenLinks", Class: rpc.ClassCluster}

// TokenLinks holds a token and the rows that it links to, directly or through a role. The maps are keyed by ID; a deleted row
// has a nil value. Policies scoped to other datacenters are included.
type TokenLinks struct {
	Token    *Token
	Roles    map[string]*Role   `msg:"Roles,allownil"`
	Policies map[string]*Policy `msg:"Policies,allownil"`
}

// Resolution returns the token's permissions in a datacenter. The token must not have expired.
func (l *TokenLinks) Resolution(datacenter string, now time.Time) *Resolution {
	policies := l.Token.Grants.expand(datacenter, func(id string) *Policy { return l.Policies[id] }, func(id string) *Role { return l.Roles[id] })
	return l.Token.resolution(policies, now)
}

// Links serves LinksQuery. It fails with acl.ErrNoToken if this datacenter has no current copy of the token.
func (s Queries) Links(tx *state.Tx, _ acl.Authorizer, q *Self) (*TokenLinks, uint64, error) {
	if !s.service.enforced() {
		return nil, 0, acl.ErrDisabled
	}
	t := tokenByAccessor(tx, cmp.Or(q.accessor, AnonymousID))
	unreplicated := s.service.Primary != "" && !s.service.TokenReplication
	if t == nil || t.expiredIn(tx) || (unreplicated && !t.Local) {
		return nil, 0, acl.ErrNoToken
	}
	tx = watchLinks(tx, &t.Grants)
	links := &TokenLinks{Token: tokenResponse(tx, t), Roles: map[string]*Role{}, Policies: map[string]*Policy{}}
	policies := slices.Clone(t.Policies)
	for _, l := range t.Roles {
		role := Roles.Get(tx, l.ID)
		if role != nil {
			policies = append(policies, role.Policies...)
			role = roleResponse(tx, role)
		}
		links.Roles[l.ID] = role
	}
	for _, l := range policies {
		links.Policies[l.ID] = Policies.Get(tx, l.ID)
	}
	return links, t.linkedIndex(tx), nil
}
