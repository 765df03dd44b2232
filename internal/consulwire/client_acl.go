package consulwire

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
)

var aclWrites = []namedTranslation{
	forMethod(aclstore.BootstrapMethod, bootstrapACLs),
	forMethod(aclstore.SetPolicyMethod, func(ctx context.Context, c *call, p *aclstore.PolicyChange) (*aclstore.Policy, error) {
		return invoke[*aclstore.Policy](ctx, c, "ACL.PolicySet", aclPolicySetRequest{c.request, p.Policy})
	}),
	forMethod(aclstore.DeletePolicyMethod, func(ctx context.Context, c *call, d *aclstore.ByID) (bool, error) {
		return c.deleteACLObject(ctx, "ACL.PolicyDelete", aclPolicyRequest{queryRequest: c.queryRequest, PolicyID: d.ID})
	}),
	forMethod(aclstore.SetRoleMethod, setRole),
	forMethod(aclstore.DeleteRoleMethod, func(ctx context.Context, c *call, d *aclstore.ByID) (bool, error) {
		return c.deleteACLObject(ctx, "ACL.RoleDelete", aclRoleRequest{queryRequest: c.queryRequest, RoleID: d.ID})
	}),
	forMethod(aclstore.SetTokenMethod, setToken),
	forMethod(aclstore.CloneTokenMethod, func(ctx context.Context, c *call, t *aclstore.Clone) (*aclstore.Token, error) {
		return writeToken(ctx, c, "ACL.TokenClone", aclTokenSetRequest{request: c.request, Create: true, ACLToken: aclToken{AccessorID: t.AccessorID, Description: t.Description}})
	}),
	forMethod(aclstore.DeleteTokenMethod, func(ctx context.Context, c *call, d *aclstore.ByID) (bool, error) {
		return c.deleteACLObject(ctx, "ACL.TokenDelete", aclTokenRequest{queryRequest: c.queryRequest, TokenID: d.ID})
	}),
	forMethod(aclstore.SetAuthMethodMethod, setAuthMethod),
	forMethod(aclstore.DeleteAuthMethodMethod, func(ctx context.Context, c *call, d *aclstore.ByName) (bool, error) {
		return c.deleteACLObject(ctx, "ACL.AuthMethodDelete", aclAuthMethodRequest{c.queryRequest, d.Name})
	}),
	forMethod(aclstore.SetBindingRuleMethod, func(ctx context.Context, c *call, r *aclstore.BindingRuleChange) (*aclstore.BindingRule, error) {
		return invoke[*aclstore.BindingRule](ctx, c, "ACL.BindingRuleSet", aclBindingRuleSetRequest{c.request, r.Rule})
	}),
	forMethod(aclstore.DeleteBindingRuleMethod, func(ctx context.Context, c *call, d *aclstore.ByID) (bool, error) {
		return c.deleteACLObject(ctx, "ACL.BindingRuleDelete", aclBindingRuleRequest{queryRequest: c.queryRequest, BindingRuleID: d.ID})
	}),
	forMethod(aclstore.LoginMethod, func(ctx context.Context, c *call, l *aclstore.Login) (*aclstore.Token, error) {
		return writeToken(ctx, c, "ACL.Login", aclLoginRequest{c.Datacenter, *l})
	}),
	forMethod(aclstore.LogoutMethod, func(ctx context.Context, c *call, _ *struct{}) (bool, error) {
		return true, c.send(ctx, "ACL.Logout", c.request)
	}),
	forMethod(aclstore.ReplicationMethod, withoutArgs[*aclstore.Replication]("ACL.ReplicationStatus")),
}

var aclReads = []namedTranslation{
	forQuery(aclstore.TokenQuery, readToken),
	forQuery(aclstore.SelfQuery, readOwnToken),
	forQuery(aclstore.LinksQuery, func(ctx context.Context, c *call, _ *aclstore.Self) (*aclstore.TokenLinks, queryMeta, error) {
		links, _, err := readTokenLinks(ctx, c)
		return links, volatileMeta, err
	}),
	forQuery(aclstore.TokensQuery, listTokens),
	forQuery(aclstore.PolicyQuery, readPolicy),
	forQuery(aclstore.PoliciesQuery, listPolicies),
	forQuery(aclstore.RoleQuery, func(ctx context.Context, c *call, q *aclstore.Named) (*aclstore.Role, queryMeta, error) {
		reply, err := invoke[aclRoleReply](ctx, c, "ACL.RoleRead", aclRoleRequest{c.queryRequest, q.ID, q.Name})
		return reply.Role.stored(), reply.queryMeta, err
	}),
	forQuery(aclstore.RolesQuery, listRoles),
	forQuery(aclstore.AuthMethodQuery, readAuthMethod),
	forQuery(aclstore.AuthMethodsQuery, listAuthMethods),
	forQuery(aclstore.BindingRuleQuery, func(ctx context.Context, c *call, q *aclstore.Named) (*aclstore.BindingRule, queryMeta, error) {
		reply, err := invoke[aclBindingRuleReply](ctx, c, "ACL.BindingRuleRead", aclBindingRuleRequest{queryRequest: c.queryRequest, BindingRuleID: q.ID})
		return reply.BindingRule, reply.queryMeta, err
	}),
	forQuery(aclstore.BindingRulesQuery, func(ctx context.Context, c *call, q *aclstore.ListBindingRules) ([]*aclstore.BindingRule, queryMeta, error) {
		reply, err := invoke[aclBindingRuleListReply](ctx, c, "ACL.BindingRuleList", aclBindingRuleRequest{queryRequest: c.queryRequest, AuthMethod: q.AuthMethod})
		return nonNil(reply.BindingRules), reply.queryMeta, err
	}),
}

// deleteACLObject reports whether the object existed. Consul 1.7 reports success for a missing one.
func (c *call) deleteACLObject(ctx context.Context, method string, args any) (existed bool, _ error) {
	err := c.send(ctx, method, args)
	if isMissingACLObject(err) {
		return false, nil
	}
	return err == nil, err
}

// checkGrants fails if Consul would drop some of the grants.
func (c *call) checkGrants(g *aclstore.Grants) error {
	return cmp.Or(c.requireVersion(len(g.NodeIdentities) > 0, 8, "a node identity"), c.requireVersion(len(g.TemplatedPolicies) > 0, 17, "a templated policy"))
}

func writeToken(ctx context.Context, c *call, method string, args any) (*aclstore.Token, error) {
	token, err := invoke[aclToken](ctx, c, method, args)
	return token.stored(), err
}

func bootstrapACLs(ctx context.Context, c *call, b *aclstore.Bootstrap) (*aclstore.Token, error) {
	if err := c.requireVersion(b.Secret != "", 15, "BootstrapSecret"); err != nil {
		return nil, err
	}
	return writeToken(ctx, c, "ACL.BootstrapTokens", aclBootstrapRequest{c.Datacenter, b.Secret})
}

func setToken(ctx context.Context, c *call, t *aclstore.TokenChange) (*aclstore.Token, error) {
	if err := c.checkGrants(&t.Token.Grants); err != nil {
		return nil, err
	}
	token := newACLToken(&t.Token)
	token.ExpirationTTL = t.Token.ExpirationTTL
	return writeToken(ctx, c, "ACL.TokenSet", aclTokenSetRequest{c.request, *token, t.Create})
}

func setRole(ctx context.Context, c *call, r *aclstore.RoleChange) (*aclstore.Role, error) {
	if len(r.Role.Roles) > 0 {
		return nil, rpc.Errorf(rpc.Internal, "Invalid Role: a role cannot contain other roles")
	}
	if err := c.checkGrants(&r.Role.Grants); err != nil {
		return nil, err
	}
	role, err := invoke[aclRole](ctx, c, "ACL.RoleSet", aclRoleSetRequest{c.request, r.Role})
	return role.stored(), err
}

func setAuthMethod(ctx context.Context, c *call, change *aclstore.AuthMethodChange) (*aclstore.AuthMethod, error) {
	m := &change.Method
	if err := c.requireVersion(m.MaxTokenTTL != 0 || m.TokenLocality != "" || m.DisplayName != "", 8, "MaxTokenTTL, TokenLocality or DisplayName"); err != nil {
		return nil, err
	}
	method, err := newACLAuthMethod(m)
	if err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "%v", err)
	}
	reply, err := invoke[aclAuthMethod](ctx, c, "ACL.AuthMethodSet", aclAuthMethodSetRequest{c.request, *method})
	if err != nil {
		return nil, err
	}
	return reply.stored()
}

func readToken(ctx context.Context, c *call, q *aclstore.OneToken) (*aclstore.ExpandedToken, queryMeta, error) {
	if err := c.requireVersion(q.Expanded, 12, "an expanded token"); err != nil {
		return nil, queryMeta{}, err
	}
	reply, err := findToken(ctx, c, aclTokenRequest{c.queryRequest, q.AccessorID, "accessor", q.Expanded})
	if err != nil {
		return nil, queryMeta{}, err
	}
	return &aclstore.ExpandedToken{Token: *reply.Token.stored(), Expanded: q.Expanded, ExpandedPolicies: reply.ExpandedPolicies,
		ExpandedRoles: convertRows(reply.ExpandedRoles, (*aclRole).stored)}, reply.queryMeta, nil
}

func readOwnToken(ctx context.Context, c *call, _ *aclstore.Self) (*aclstore.Token, queryMeta, error) {
	if c.Token == "" {
		return nil, queryMeta{}, acl.ErrNoToken
	}
	reply, err := findToken(ctx, c, aclTokenRequest{queryRequest: c.queryRequest, TokenID: c.Token, TokenIDType: "secret"})
	return reply.Token.stored(), reply.queryMeta, err
}

// findToken fails for a missing token, which older servers answer without an error.
func findToken(ctx context.Context, c *call, args aclTokenRequest) (aclTokenReply, error) {
	reply, err := invoke[aclTokenReply](ctx, c, "ACL.TokenRead", args)
	if err == nil && reply.Token == nil {
		err = acl.ErrNoToken
	}
	return reply, err
}

func listTokens(ctx context.Context, c *call, q *aclstore.ListTokens) ([]*aclstore.Token, queryMeta, error) {
	if err := c.requireVersion(q.ServiceName != "", 17, "listing tokens by service name"); err != nil {
		return nil, queryMeta{}, err
	}
	reply, err := invoke[aclTokenListReply](ctx, c, "ACL.TokenList", aclTokenListRequest{c.queryRequest, *q, true, true})
	return nonNil(convertRows(reply.Tokens, (*aclToken).stored)), reply.queryMeta, err
}

func readPolicy(ctx context.Context, c *call, q *aclstore.Named) (*aclstore.Policy, queryMeta, error) {
	if q.Name != "" && c.predates(8) { // such a server reads policies only by ID
		all, meta, err := listPolicies(ctx, c, nil)
		i := slices.IndexFunc(all, func(p *aclstore.PolicyStub) bool { return strings.EqualFold(p.Name, q.Name) })
		if i < 0 {
			return nil, meta, err
		}
		once := *c
		once.MinQueryIndex = 0
		policy, _, err := readPolicy(ctx, &once, &aclstore.Named{ID: all[i].ID})
		return policy, meta, err
	}
	reply, err := invoke[aclPolicyReply](ctx, c, "ACL.PolicyRead", aclPolicyRequest{c.queryRequest, q.ID, q.Name})
	return reply.Policy, reply.queryMeta, err
}

func listPolicies(ctx context.Context, c *call, _ *aclstore.ListPolicies) ([]*aclstore.PolicyStub, queryMeta, error) {
	reply, err := invoke[aclPolicyListReply](ctx, c, "ACL.PolicyList", c.queryRequest)
	return nonNil(reply.Policies), reply.queryMeta, err
}

func listRoles(ctx context.Context, c *call, q *aclstore.ListRoles) ([]*aclstore.Role, queryMeta, error) {
	reply, err := invoke[aclRolesReply](ctx, c, "ACL.RoleList", aclRoleListRequest{c.queryRequest, q.Policy})
	return nonNil(convertRows(reply.Roles, (*aclRole).stored)), reply.queryMeta, err
}

func readAuthMethod(ctx context.Context, c *call, q *aclstore.Named) (*aclstore.AuthMethod, queryMeta, error) {
	reply, err := invoke[aclAuthMethodReply](ctx, c, "ACL.AuthMethodRead", aclAuthMethodRequest{c.queryRequest, q.Name})
	if err != nil || reply.AuthMethod == nil {
		return nil, reply.queryMeta, err
	}
	method, err := reply.AuthMethod.stored()
	return method, reply.queryMeta, err
}

func listAuthMethods(ctx context.Context, c *call, _ *aclstore.ListAuthMethods) ([]*aclstore.AuthMethodStub, queryMeta, error) {
	reply, err := invoke[aclAuthMethodListReply](ctx, c, "ACL.AuthMethodList", c.queryRequest)
	return nonNil(convertRows(reply.AuthMethods, func(m aclAuthMethod) *aclstore.AuthMethodStub {
		stub := &aclstore.AuthMethodStub{Name: m.Name, Type: m.Type, DisplayName: m.DisplayName, Description: m.Description,
			TokenLocality: m.TokenLocality, CreateIndex: m.CreateIndex, ModifyIndex: m.ModifyIndex}
		if m.MaxTokenTTL != 0 {
			stub.MaxTokenTTL = m.MaxTokenTTL.String()
		}
		return stub
	})), reply.queryMeta, err
}
