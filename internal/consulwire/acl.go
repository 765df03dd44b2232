package consulwire

import (
	"context"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
)

var aclMethods = map[string]Method{
	"ACL.AuthMethodDelete":  writeMethod(aclAuthMethodDelete),
	"ACL.AuthMethodList":    readMethod(aclAuthMethodList),
	"ACL.AuthMethodRead":    readMethod(aclAuthMethodRead),
	"ACL.AuthMethodSet":     writeMethod(aclAuthMethodSet),
	"ACL.BindingRuleDelete": writeMethod(aclBindingRuleDelete),
	"ACL.BindingRuleList":   readMethod(aclBindingRuleList),
	"ACL.BindingRuleRead":   readMethod(aclBindingRuleRead),
	"ACL.BindingRuleSet":    writeMethod(aclBindingRuleSet),
	"ACL.BootstrapTokens":   writeMethod(aclBootstrap),
	"ACL.Login":             writeMethod(aclLogin),
	"ACL.Logout":            writeMethod(aclLogout),
	"ACL.PolicyDelete":      writeMethod(aclPolicyDelete),
	"ACL.PolicyList":        readMethod(aclPolicyList),
	"ACL.PolicyRead":        readMethod(aclPolicyRead),
	"ACL.PolicyResolve":     exempt(readMethod(aclPolicyResolve)),
	"ACL.PolicySet":         writeMethod(aclPolicySet),
	"ACL.ReplicationStatus": readMethod(aclReplicationStatus),
	"ACL.RoleDelete":        writeMethod(aclRoleDelete),
	"ACL.RoleList":          readMethod(aclRoleList),
	"ACL.RoleRead":          readMethod(aclRoleRead),
	"ACL.RoleResolve":       exempt(readMethod(aclRoleResolve)),
	"ACL.RoleSet":           writeMethod(aclRoleSet),
	"ACL.TokenClone":        writeMethod(aclTokenClone),
	"ACL.TokenDelete":       writeMethod(aclTokenDelete),
	"ACL.TokenList":         readMethod(aclTokenList),
	"ACL.TokenRead":         exempt(readMethod(aclTokenRead)),
	"ACL.TokenSet":          writeMethod(aclTokenSet),
}

// ACLSettings describes the server that resolves tokens.
type ACLSettings struct {
	Node                      string
	Primary                   string // "" in the primary datacenter
	DefaultPolicy, DownPolicy string
}

func aclReplicationStatus(ctx context.Context, a *Adapter, args *Request) (*aclstore.Replication, error) {
	return aclstore.ReplicationMethod.Call(ctx, a.Caller, args.header(), &struct{}{})
}

// aclDeleteError reports a missing row with the text that clients match on.
func aclDeleteError(kind string, existed bool, err error) error {
	if err == nil && !existed {
		return rpc.Errorf(rpc.PermissionDenied, "%s does not exist: ACL not found", kind)
	}
	return err
}

type ACLPolicyRequest struct {
	QueryRequest
	PolicyID, PolicyName string
}

type ACLPolicyReply struct {
	Policy *aclstore.Policy
	QueryMeta
}

func aclPolicyRead(ctx context.Context, a *Adapter, args *ACLPolicyRequest) (ACLPolicyReply, error) {
	policy, meta, err := query(ctx, a, &args.QueryRequest, aclstore.PolicyQuery, aclstore.Named{ID: args.PolicyID, Name: args.PolicyName})
	return ACLPolicyReply{policy, meta}, err
}

type ACLPolicyListReply struct {
	Policies []*aclstore.PolicyStub
	QueryMeta
}

func aclPolicyList(ctx context.Context, a *Adapter, args *QueryRequest) (ACLPolicyListReply, error) {
	if args.AllowStale {
		return replicatedPolicyList(ctx, a, args)
	}
	policies, meta, err := query(ctx, a, args, aclstore.PoliciesQuery, aclstore.ListPolicies{})
	return ACLPolicyListReply{policies, meta}, err
}

type ACLPolicySetRequest struct {
	Request
	Policy aclstore.Policy
}

func aclPolicySet(ctx context.Context, a *Adapter, args *ACLPolicySetRequest) (*aclstore.Policy, error) {
	return aclstore.SetPolicyMethod.Call(ctx, a.Caller, args.header(), &aclstore.PolicyChange{Policy: args.Policy})
}

// aclPolicyDelete returns the name of the deleted policy.
func aclPolicyDelete(ctx context.Context, a *Adapter, args *ACLPolicyRequest) (name string, err error) {
	if old, err := aclPolicyRead(ctx, a, args); err == nil && old.Policy != nil {
		name = old.Policy.Name
	}
	existed, err := aclstore.DeletePolicyMethod.Call(ctx, a.Caller, args.header(), &aclstore.ByID{ID: args.PolicyID})
	return name, aclDeleteError("policy", existed, err)
}

type ACLRole struct {
	ID, Name, Description    string
	Policies                 []aclstore.Link
	ServiceIdentities        []aclstore.ServiceIdentity
	NodeIdentities           []aclstore.NodeIdentity
	TemplatedPolicies        []aclstore.TemplatedPolicy
	Hash                     []byte
	CreateIndex, ModifyIndex uint64
}

func newACLRole(r *aclstore.Role) *ACLRole {
	if r == nil {
		return nil
	}
	return &ACLRole{r.ID, r.Name, r.Description, r.Policies, r.ServiceIdentities, r.NodeIdentities, r.TemplatedPolicies, r.Hash, r.CreateIndex, r.ModifyIndex}
}

// Stored is the inverse of newACLRole.
func (r *ACLRole) Stored() *aclstore.Role {
	if r == nil {
		return nil
	}
	grants := aclstore.Grants{Policies: r.Policies, ServiceIdentities: r.ServiceIdentities, NodeIdentities: r.NodeIdentities, TemplatedPolicies: r.TemplatedPolicies}
	grants.NormalizeLinks()
	return &aclstore.Role{ID: r.ID, Name: r.Name, Description: r.Description, Grants: grants, Hash: r.Hash, CreateIndex: r.CreateIndex, ModifyIndex: r.ModifyIndex}
}

func newACLRoles(roles []*aclstore.Role) (out []*ACLRole) {
	for _, r := range roles {
		out = append(out, newACLRole(r))
	}
	return out
}

type ACLRoleRequest struct {
	QueryRequest
	RoleID, RoleName string
}

type ACLRoleReply struct {
	Role *ACLRole
	QueryMeta
}

func aclRoleRead(ctx context.Context, a *Adapter, args *ACLRoleRequest) (ACLRoleReply, error) {
	role, meta, err := query(ctx, a, &args.QueryRequest, aclstore.RoleQuery, aclstore.Named{ID: args.RoleID, Name: args.RoleName})
	return ACLRoleReply{newACLRole(role), meta}, err
}

type ACLRoleListRequest struct {
	QueryRequest
	Policy string
}

type ACLRolesReply struct {
	Roles []*ACLRole
	QueryMeta
}

func aclRoleList(ctx context.Context, a *Adapter, args *ACLRoleListRequest) (ACLRolesReply, error) {
	if args.AllowStale && args.Policy == "" {
		return replicatedRoleList(ctx, a, &args.QueryRequest)
	}
	roles, meta, err := query(ctx, a, &args.QueryRequest, aclstore.RolesQuery, aclstore.ListRoles{Policy: args.Policy})
	return ACLRolesReply{newACLRoles(roles), meta}, err
}

type ACLRoleSetRequest struct {
	Request
	Role aclstore.Role
}

func aclRoleSet(ctx context.Context, a *Adapter, args *ACLRoleSetRequest) (*ACLRole, error) {
	role, err := aclstore.SetRoleMethod.Call(ctx, a.Caller, args.header(), &aclstore.RoleChange{Role: args.Role})
	return newACLRole(role), err
}

// aclRoleDelete returns the name of the deleted role.
func aclRoleDelete(ctx context.Context, a *Adapter, args *ACLRoleRequest) (name string, err error) {
	if old, err := aclRoleRead(ctx, a, args); err == nil && old.Role != nil {
		name = old.Role.Name
	}
	existed, err := aclstore.DeleteRoleMethod.Call(ctx, a.Caller, args.header(), &aclstore.ByID{ID: args.RoleID})
	return name, aclDeleteError("role", existed, err)
}
