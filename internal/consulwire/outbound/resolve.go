package outbound

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	wire "lictor/internal/consulwire"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

var resolveCalls = []namedTranslation{
	forMethod(aclstore.ResolveMethod, func(ctx context.Context, c *call, _ *struct{}) (*aclstore.Resolution, error) {
		return resolveToken(ctx, c, c.Datacenter)
	}),
	forMethod(aclstore.ResolveGlobalMethod, func(ctx context.Context, c *call, r *aclstore.ResolveGlobalRequest) (*aclstore.Resolution, error) {
		return resolveToken(ctx, c.consistent(), r.Datacenter)
	}),
}

// anonymousSecret names the anonymous token in ACL.TokenRead.
const anonymousSecret = "anonymous"

// resolveToken returns the permissions that the call's token has in a datacenter. Unless the call is consistent, it reads
// stale state, so that it works without a leader, and asks the leader only about a token that the server does not know.
func resolveToken(ctx context.Context, c *call, datacenter string) (*aclstore.Resolution, error) {
	mode := state.Stale
	if c.RequireConsistent {
		mode = state.Consistent
	}
	c = c.withOptions(state.ReadOptions{Consistency: mode})
	c.Datacenter = c.Server.Datacenter // the secret of a local token must not leave its datacenter
	links, source, err := readTokenLinks(ctx, c)
	if isUnknownToken(err) && c.AllowStale {
		links, source, err = readTokenLinks(ctx, c.withOptions(state.ReadOptions{}))
	}
	switch {
	case isUnknownToken(err) && c.Token == "": // the leader has not created the anonymous token yet
		return &aclstore.Resolution{}, nil
	case errors.Is(err, acl.ErrNoToken):
		return nil, acl.ErrNotFound
	case err != nil:
		return nil, err
	case links.Token.Local && source != datacenter, links.Token.Expired(time.Now()): // Consul leaves these checks to its caller
		return nil, acl.ErrNotFound
	}
	return links.Resolution(datacenter, time.Now()), nil
}

// readTokenLinks reads the call's token with its roles and policies, and returns the datacenter that stores it.
func readTokenLinks(ctx context.Context, c *call) (_ *aclstore.TokenLinks, source string, _ error) {
	args := wire.ACLResolveRequest{QueryRequest: c.QueryRequest}
	args.Token = cmp.Or(c.Token, anonymousSecret)
	found, err := findToken(ctx, c, wire.ACLTokenRequest{QueryRequest: args.QueryRequest, TokenID: args.Token, TokenIDType: "secret"})
	if err != nil {
		return nil, "", err
	}
	if found.Token.IsLegacy() {
		return nil, "", rpc.Errorf(rpc.PermissionDenied,
			"Permission denied: Lictor agents do not accept legacy tokens from Consul servers; replace the token's rules with a policy")
	}
	links := &aclstore.TokenLinks{Token: found.Token.Stored(), Roles: map[string]*aclstore.Role{}, Policies: map[string]*aclstore.Policy{}}
	for _, link := range links.Token.Roles {
		links.Roles[link.ID] = nil
	}
	policies := links.Token.Policies
	if args.RoleIDs = slices.Sorted(maps.Keys(links.Roles)); len(args.RoleIDs) > 0 {
		reply, err := invoke[wire.ACLRolesReply](ctx, c, "ACL.RoleResolve", args)
		if err != nil {
			return nil, "", err
		}
		for _, role := range reply.Roles {
			links.Roles[role.ID], policies = role.Stored(), slices.Concat(policies, role.Policies)
		}
	}
	for _, link := range policies {
		links.Policies[link.ID] = nil
	}
	if args.RoleIDs, args.PolicyIDs = nil, slices.Sorted(maps.Keys(links.Policies)); len(args.PolicyIDs) > 0 {
		reply, err := invoke[wire.ACLPoliciesReply](ctx, c, "ACL.PolicyResolve", args)
		if err != nil {
			return nil, "", err
		}
		for _, policy := range reply.Policies {
			links.Policies[policy.ID] = policy
		}
	}
	return links, cmp.Or(found.SourceDatacenter, c.Datacenter), nil
}

// authorizer resolves the call's token, for the queries that need a permission which their RPCs do not check.
func (c *call) authorizer(ctx context.Context) (acl.Authorizer, error) {
	resolution, err := resolveToken(ctx, c, c.Datacenter)
	switch {
	case errors.Is(err, acl.ErrDisabled):
		return acl.AllowAll(), nil
	case err != nil:
		return nil, err
	}
	return resolution.Authorizer(c.Defaults.ACL), nil
}

// requireServiceWrite fails unless the call's token may register a service.
func (c *call) requireServiceWrite(ctx context.Context, service string) error {
	az, err := c.authorizer(ctx)
	if err != nil {
		return err
	}
	return acl.Require(az, acl.Service, service, acl.Write)
}
