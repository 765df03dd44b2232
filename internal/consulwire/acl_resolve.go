package consulwire

import (
	"cmp"
	"context"
	"errors"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
)

// aclTokenLinks reads the request's token with its roles and policies. A token that resolves but is not stored in this
// datacenter is read from the primary datacenter, because token replication may be disabled or lagging.
func aclTokenLinks(ctx context.Context, a *Adapter, r QueryRequest) (*aclstore.TokenLinks, QueryMeta, error) {
	links, meta, err := aclStoredLinks(ctx, a, &r)
	if errors.Is(err, acl.ErrNoToken) && a.ACL.Primary != "" && cmp.Or(r.Datacenter, a.Datacenter) == a.Datacenter {
		r.Datacenter = a.ACL.Primary
		if links, meta, err = aclStoredLinks(ctx, a, &r); err == nil && links.Token.Local {
			err = acl.ErrNotFound
		}
	}
	if errors.Is(err, acl.ErrNotFound) {
		err = acl.ErrNoToken
	}
	return links, meta, err
}

func aclStoredLinks(ctx context.Context, a *Adapter, r *QueryRequest) (*aclstore.TokenLinks, QueryMeta, error) {
	links, meta, err := query(ctx, a, r, aclstore.LinksQuery, aclstore.Self{})
	// Under acl.down_policy an unresolved token has no accessor. The client must not cache it as the anonymous token.
	if err == nil && r.Token != "" && links.Token.SecretID != r.Token {
		return nil, meta, acl.ErrNoToken
	}
	return links, meta, err
}

// aclLinkedRows selects rows by ID and omits deleted ones. An unlinked ID is an error: the client's cache is shared between
// tokens, and an omitted row would count as deleted for all of them.
func aclLinkedRows[T any](linked map[string]*T, ids []string) ([]*T, error) {
	var rows []*T
	seen := map[string]bool{}
	for _, id := range ids {
		row, ok := linked[id]
		if !ok {
			return nil, rpc.Errorf(rpc.PermissionDenied, "Permission denied: the token is not linked to %q", id)
		}
		if row != nil && !seen[id] {
			rows, seen[id] = append(rows, row), true
		}
	}
	return rows, nil
}

type ACLResolveRequest struct {
	QueryRequest
	PolicyIDs, RoleIDs []string
}

type ACLPoliciesReply struct {
	Policies []*aclstore.Policy
	QueryMeta
}

func aclPolicyResolve(ctx context.Context, a *Adapter, args *ACLResolveRequest) (*ACLPoliciesReply, error) {
	links, meta, err := aclTokenLinks(ctx, a, args.QueryRequest)
	if err != nil {
		return nil, err
	}
	policies, err := aclLinkedRows(resolvablePolicies(links), args.PolicyIDs)
	return &ACLPoliciesReply{policies, meta}, err
}

func aclRoleResolve(ctx context.Context, a *Adapter, args *ACLResolveRequest) (*ACLRolesReply, error) {
	links, meta, err := aclTokenLinks(ctx, a, args.QueryRequest)
	if err != nil {
		return nil, err
	}
	roles, err := aclLinkedRows(links.Roles, args.RoleIDs)
	reply := &ACLRolesReply{newACLRoles(roles), meta}
	for i, role := range roles {
		reply.Roles[i].Policies = a.policyLinksForCaller(ctx, &role.Grants)
	}
	return reply, err
}
