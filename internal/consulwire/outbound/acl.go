package outbound

import (
	"context"
	"slices"
	"strings"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	wire "lictor/internal/consulwire"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/rpc"
)

var aclWrites = []namedTranslation{
	forMethod(aclstore.BootstrapMethod, bootstrapACLs),
	forMethod(aclstore.SetPolicyMethod, func(ctx context.Context, c *call, p *aclstore.PolicyChange) (*aclstore.Policy, error) {
		return invoke[*aclstore.Policy](ctx, c, "ACL.PolicySet", wire.ACLPolicySetRequest{Request: c.Request, Policy: p.Policy})
	}),
	forMethod(aclstore.DeletePolicyMethod, func(ctx context.Context, c *call, d *aclstore.ByID) (bool, error) {
		return c.deleteACLObject(ctx, "ACL.PolicyDelete", wire.ACLPolicyRequest{QueryRequest: c.QueryRequest, PolicyID: d.ID})
	}),
	forMethod(aclstore.SetRoleMethod, setRole),
	forMethod(aclstore.DeleteRoleMethod, func(ctx context.Context, c *call, d *aclstore.ByID) (bool, error) {
		return c.deleteACLObject(ctx, "ACL.RoleDelete", wire.ACLRoleRequest{QueryRequest: c.QueryRequest, RoleID: d.ID})
	}),
	forMethod(aclstore.SetTokenMethod, setToken),
	forMethod(aclstore.CloneTokenMethod, func(ctx context.Context, c *call, t *aclstore.Clone) (*aclstore.Token, error) {
		return writeToken(ctx, c, "ACL.TokenClone",
			wire.ACLTokenSetRequest{Request: c.Request, Create: true, ACLToken: wire.ACLToken{AccessorID: t.AccessorID, Description: t.Description}})
	}),
	forMethod(aclstore.DeleteTokenMethod, func(ctx context.Context, c *call, d *aclstore.ByID) (bool, error) {
		return c.deleteACLObject(ctx, "ACL.TokenDelete", wire.ACLTokenRequest{QueryRequest: c.QueryRequest, TokenID: d.ID})
	}),
	forMethod(aclstore.SetAuthMethodMethod, setAuthMethod),
	forMethod(aclstore.DeleteAuthMethodMethod, func(ctx context.Context, c *call, d *aclstore.ByName) (bool, error) {
		return c.deleteACLObject(ctx, "ACL.AuthMethodDelete", wire.ACLAuthMethodRequest{QueryRequest: c.QueryRequest, AuthMethodName: d.Name})
	}),
	forMethod(aclstore.SetBindingRuleMethod, func(ctx context.Context, c *call, r *aclstore.BindingRuleChange) (*aclstore.BindingRule, error) {
		return invoke[*aclstore.BindingRule](ctx, c, "ACL.BindingRuleSet", wire.ACLBindingRuleSetRequest{Request: c.Request, BindingRule: r.Rule})
	}),
	forMethod(aclstore.DeleteBindingRuleMethod, func(ctx context.Context, c *call, d *aclstore.ByID) (bool, error) {
		return c.deleteACLObject(ctx, "ACL.BindingRuleDelete", wire.ACLBindingRuleRequest{QueryRequest: c.QueryRequest, BindingRuleID: d.ID})
	}),
	forMethod(aclstore.LoginMethod, func(ctx context.Context, c *call, l *aclstore.Login) (*aclstore.Token, error) {
		return writeToken(ctx, c, "ACL.Login", wire.ACLLoginRequest{Datacenter: c.Datacenter, Auth: *l})
	}),
	forMethod(aclstore.LogoutMethod, func(ctx context.Context, c *call, _ *struct{}) (bool, error) {
		return true, c.send(ctx, "ACL.Logout", c.Request)
	}),
	forMethod(aclstore.ReplicationMethod, withoutArgs[*aclstore.Replication]("ACL.ReplicationStatus")),
}

var aclReads = []namedTranslation{
	forQuery(aclstore.TokenQuery, readToken),
	forQuery(aclstore.SelfQuery, readOwnToken),
	forQuery(aclstore.LinksQuery, func(ctx context.Context, c *call, _ *aclstore.Self) (*aclstore.TokenLinks, wire.QueryMeta, error) {
		links, _, err := readTokenLinks(ctx, c)
		return links, volatileMeta, err
	}),
	forQuery(aclstore.TokensQuery, listTokens),
	forQuery(aclstore.PolicyQuery, readPolicy),
	forQuery(aclstore.PoliciesQuery, listPolicies),
	forQuery(aclstore.RoleQuery, func(ctx context.Context, c *call, q *aclstore.Named) (*aclstore.Role, wire.QueryMeta, error) {
		reply, err := invoke[wire.ACLRoleReply](ctx, c, "ACL.RoleRead", wire.ACLRoleRequest{QueryRequest: c.QueryRequest, RoleID: q.ID, RoleName: q.Name})
		return reply.Role.Stored(), reply.QueryMeta, err
	}),
	forQuery(aclstore.RolesQuery, listRoles),
	forQuery(aclstore.AuthMethodQuery, readAuthMethod),
	forQuery(aclstore.AuthMethodsQuery, listAuthMethods),
	forQuery(aclstore.BindingRuleQuery, func(ctx context.Context, c *call, q *aclstore.Named) (*aclstore.BindingRule, wire.QueryMeta, error) {
		reply, err := invoke[wire.ACLBindingRuleReply](ctx, c, "ACL.BindingRuleRead", wire.ACLBindingRuleRequest{QueryRequest: c.QueryRequest, BindingRuleID: q.ID})
		return reply.BindingRule, reply.QueryMeta, err
	}),
	forQuery(aclstore.BindingRulesQuery, func(ctx context.Context, c *call, q *aclstore.ListBindingRules) ([]*aclstore.BindingRule, wire.QueryMeta, error) {
		reply, err := invoke[wire.ACLBindingRuleListReply](ctx, c, "ACL.BindingRuleList",
			wire.ACLBindingRuleRequest{QueryRequest: c.QueryRequest, AuthMethod: q.AuthMethod})
		return nonNil(reply.BindingRules), reply.QueryMeta, err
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
	if missing := wire.MissingInGrants(c.version(), g); len(missing) > 0 {
		return c.requireVersion(true, missing[0])
	}
	return nil
}

func writeToken(ctx context.Context, c *call, method string, args any) (*aclstore.Token, error) {
	token, err := invoke[wire.ACLToken](ctx, c, method, args)
	return token.Stored(), err
}

func bootstrapACLs(ctx context.Context, c *call, b *aclstore.Bootstrap) (*aclstore.Token, error) {
	if err := c.requireVersion(b.Secret != "", consulversion.BootstrapSecret); err != nil {
		return nil, err
	}
	return writeToken(ctx, c, "ACL.BootstrapTokens", wire.ACLBootstrapRequest{Datacenter: c.Datacenter, BootstrapSecret: b.Secret})
}

func setToken(ctx context.Context, c *call, t *aclstore.TokenChange) (*aclstore.Token, error) {
	if err := c.checkGrants(&t.Token.Grants); err != nil {
		return nil, err
	}
	token := wire.NewACLToken(&t.Token)
	token.ExpirationTTL = t.Token.ExpirationTTL
	return writeToken(ctx, c, "ACL.TokenSet", wire.ACLTokenSetRequest{Request: c.Request, ACLToken: *token, Create: t.Create})
}

func setRole(ctx context.Context, c *call, r *aclstore.RoleChange) (*aclstore.Role, error) {
	if len(r.Role.Roles) > 0 {
		return nil, rpc.Errorf(rpc.Internal, "Invalid Role: a role cannot contain other roles")
	}
	if err := c.checkGrants(&r.Role.Grants); err != nil {
		return nil, err
	}
	role, err := invoke[wire.ACLRole](ctx, c, "ACL.RoleSet", wire.ACLRoleSetRequest{Request: c.Request, Role: r.Role})
	return role.Stored(), err
}

func setAuthMethod(ctx context.Context, c *call, change *aclstore.AuthMethodChange) (*aclstore.AuthMethod, error) {
	m := &change.Method
	if err := c.requireVersion(m.MaxTokenTTL != 0 || m.TokenLocality != "" || m.DisplayName != "", consulversion.AuthMethodTokenOptions); err != nil {
		return nil, err
	}
	method, err := wire.NewACLAuthMethod(m)
	if err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "%v", err)
	}
	reply, err := invoke[wire.ACLAuthMethod](ctx, c, "ACL.AuthMethodSet", wire.ACLAuthMethodSetRequest{Request: c.Request, AuthMethod: *method})
	if err != nil {
		return nil, err
	}
	return reply.Stored()
}

func readToken(ctx context.Context, c *call, q *aclstore.OneToken) (*aclstore.ExpandedToken, wire.QueryMeta, error) {
	if err := c.requireVersion(q.Expanded, consulversion.ExpandedTokens); err != nil {
		return nil, wire.QueryMeta{}, err
	}
	reply, err := findToken(ctx, c, wire.ACLTokenRequest{QueryRequest: c.QueryRequest, TokenID: q.AccessorID, TokenIDType: "accessor", Expanded: q.Expanded})
	if err != nil {
		return nil, wire.QueryMeta{}, err
	}
	return &aclstore.ExpandedToken{Token: *reply.Token.Stored(), Expanded: q.Expanded, ExpandedPolicies: reply.ExpandedPolicies,
		ExpandedRoles: wire.ConvertRows(reply.ExpandedRoles, (*wire.ACLRole).Stored)}, reply.QueryMeta, nil
}

func readOwnToken(ctx context.Context, c *call, _ *aclstore.Self) (*aclstore.Token, wire.QueryMeta, error) {
	if c.Token == "" {
		return nil, wire.QueryMeta{}, acl.ErrNoToken
	}
	reply, err := findToken(ctx, c, wire.ACLTokenRequest{QueryRequest: c.QueryRequest, TokenID: c.Token, TokenIDType: "secret"})
	return reply.Token.Stored(), reply.QueryMeta, err
}

// findToken fails for a missing token, which older servers answer without an error.
func findToken(ctx context.Context, c *call, args wire.ACLTokenRequest) (wire.ACLTokenReply, error) {
	reply, err := invoke[wire.ACLTokenReply](ctx, c, "ACL.TokenRead", args)
	if err == nil && reply.Token == nil {
		err = acl.ErrNoToken
	}
	return reply, err
}

func listTokens(ctx context.Context, c *call, q *aclstore.ListTokens) ([]*aclstore.Token, wire.QueryMeta, error) {
	if err := c.requireVersion(q.ServiceName != "", consulversion.TokensByService); err != nil {
		return nil, wire.QueryMeta{}, err
	}
	reply, err := invoke[wire.ACLTokenListReply](ctx, c, "ACL.TokenList",
		wire.ACLTokenListRequest{QueryRequest: c.QueryRequest, ListTokens: *q, IncludeLocal: true, IncludeGlobal: true})
	return nonNil(wire.ConvertRows(reply.Tokens, (*wire.ACLToken).Stored)), reply.QueryMeta, err
}

func readPolicy(ctx context.Context, c *call, q *aclstore.Named) (*aclstore.Policy, wire.QueryMeta, error) {
	if q.Name != "" && !c.has(consulversion.PolicyByName) { // such a server reads policies only by ID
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
	reply, err := invoke[wire.ACLPolicyReply](ctx, c, "ACL.PolicyRead", wire.ACLPolicyRequest{QueryRequest: c.QueryRequest, PolicyID: q.ID, PolicyName: q.Name})
	return reply.Policy, reply.QueryMeta, err
}

func listPolicies(ctx context.Context, c *call, _ *aclstore.ListPolicies) ([]*aclstore.PolicyStub, wire.QueryMeta, error) {
	reply, err := invoke[wire.ACLPolicyListReply](ctx, c, "ACL.PolicyList", c.QueryRequest)
	return nonNil(reply.Policies), reply.QueryMeta, err
}

func listRoles(ctx context.Context, c *call, q *aclstore.ListRoles) ([]*aclstore.Role, wire.QueryMeta, error) {
	reply, err := invoke[wire.ACLRolesReply](ctx, c, "ACL.RoleList", wire.ACLRoleListRequest{QueryRequest: c.QueryRequest, Policy: q.Policy})
	return nonNil(wire.ConvertRows(reply.Roles, (*wire.ACLRole).Stored)), reply.QueryMeta, err
}

func readAuthMethod(ctx context.Context, c *call, q *aclstore.Named) (*aclstore.AuthMethod, wire.QueryMeta, error) {
	reply, err := invoke[wire.ACLAuthMethodReply](ctx, c, "ACL.AuthMethodRead", wire.ACLAuthMethodRequest{QueryRequest: c.QueryRequest, AuthMethodName: q.Name})
	if err != nil || reply.AuthMethod == nil {
		return nil, reply.QueryMeta, err
	}
	method, err := reply.AuthMethod.Stored()
	return method, reply.QueryMeta, err
}

func listAuthMethods(ctx context.Context, c *call, _ *aclstore.ListAuthMethods) ([]*aclstore.AuthMethodStub, wire.QueryMeta, error) {
	reply, err := invoke[wire.ACLAuthMethodListReply](ctx, c, "ACL.AuthMethodList", c.QueryRequest)
	return nonNil(wire.ConvertRows(reply.AuthMethods, func(m wire.ACLAuthMethod) *aclstore.AuthMethodStub {
		stub := &aclstore.AuthMethodStub{Name: m.Name, Type: m.Type, DisplayName: m.DisplayName, Description: m.Description,
			TokenLocality: m.TokenLocality, CreateIndex: m.CreateIndex, ModifyIndex: m.ModifyIndex}
		if m.MaxTokenTTL != 0 {
			stub.MaxTokenTTL = m.MaxTokenTTL.String()
		}
		return stub
	})), reply.QueryMeta, err
}
