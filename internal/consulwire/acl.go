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
	"ACL.PolicyResolve":     readMethod(aclPolicyResolve),
	"ACL.PolicySet":         writeMethod(aclPolicySet),
	"ACL.ReplicationStatus": readMethod(aclReplicationStatus),
	"ACL.RoleDelete":        writeMethod(aclRoleDelete),
	"ACL.RoleList":          readMethod(aclRoleList),
	"ACL.RoleRead":          readMethod(aclRoleRead),
	"ACL.RoleResolve":       readMethod(aclRoleResolve),
	"ACL.RoleSet":           writeMethod(aclRoleSet),
	"ACL.TokenClone":        writeMethod(aclTokenClone),
	"ACL.TokenDelete":       writeMethod(aclTokenDelete),
	"ACL.TokenList":         readMethod(aclTokenList),
	"ACL.TokenRead":         readMethod(aclTokenRead),
	"ACL.TokenSet":          writeMethod(aclTokenSet),
}

// ACLSettings describes the server that resolves tokens.
type ACLSettings struct {
	Node                      string
	Primary                   string // "" in the primary datacenter
	DefaultPolicy, DownPolicy string
}

func aclReplicationStatus(ctx context.Context, a *Adapter, args *request) (*aclstore.Replication, error) {
	return aclstore.ReplicationMethod.Call(ctx, a.Caller, args.header(), &struct{}{})
}

// aclDeleteError reports a missing row with the text that clients match on.
func aclDeleteError(kind string, existed bool, err error) error {
	if err == nil && !existed {
		return rpc.Errorf(rpc.PermissionDenied, "%s does not exist: ACL not found", kind)
	}
	return err
}

type aclPolicyRequest struct {
	queryRequest
	PolicyID, PolicyName string
}

type aclPolicyReply struct {
	Policy *aclstore.Policy
	queryMeta
}

func aclPolicyRead(ctx context.Context, a *Adapter, args *aclPolicyRequest) (aclPolicyReply, error) {
	policy, meta, err := query(ctx, a, &args.queryRequest, aclstore.PolicyQuery, aclstore.Named{ID: args.PolicyID, Name: args.PolicyName})
	return aclPolicyReply{policy, meta}, err
}

type aclPolicyListReply struct {
	Policies []*aclstore.PolicyStub
	queryMeta
}

func aclPolicyList(ctx context.Context, a *Adapter, args *queryRequest) (aclPolicyListReply, error) {
	if args.AllowStale {
		return replicatedPolicyList(ctx, a, args)
	}
	policies, meta, err := query(ctx, a, args, aclstore.PoliciesQuery, aclstore.ListPolicies{})
	return aclPolicyListReply{policies, meta}, err
}

type aclPolicySetRequest struct {
	request
	Policy aclstore.Policy
}

func aclPolicySet(ctx context.Context, a *Adapter, args *aclPolicySetRequest) (*aclstore.Policy, error) {
	return aclstore.SetPolicyMethod.Call(ctx, a.Caller, args.header(), &aclstore.PolicyChange{Policy: args.Policy})
}

// aclPolicyDelete returns the name of the deleted policy.
func aclPolicyDelete(ctx context.Context, a *Adapter, args *aclPolicyRequest) (name string, err error) {
	if old, err := aclPolicyRead(ctx, a, args); err == nil && old.Policy != nil {
		name = old.Policy.Name
	}
	existed, err := aclstore.DeletePolicyMethod.Call(ctx, a.Caller, args.header(), &aclstore.ByID{ID: args.PolicyID})
	return name, aclDeleteError("policy", existed, err)
}

type aclRole struct {
	ID, Name, Description    string
	Policies                 []aclstore.Link
	ServiceIdentities        []aclstore.ServiceIdentity
	NodeIdentities           []aclstore.NodeIdentity
	TemplatedPolicies        []aclstore.TemplatedPolicy
	Hash                     []byte
	CreateIndex, ModifyIndex uint64
}

func newACLRole(r *aclstore.Role) *aclRole {
	if r == nil {
		return nil
	}
	return &aclRole{r.ID, r.Name, r.Description, r.Policies, r.ServiceIdentities, r.NodeIdentities, r.TemplatedPolicies, r.Hash, r.CreateIndex, r.ModifyIndex}
}

// stored is the inverse of newACLRole.
func (r *aclRole) stored() *aclstore.Role {
	if r == nil {
		return nil
	}
	grants := aclstore.Grants{Policies: r.Policies, ServiceIdentities: r.ServiceIdentities, NodeIdentities: r.NodeIdentities, TemplatedPolicies: r.TemplatedPolicies}
	grants.NormalizeLinks()
	return &aclstore.Role{ID: r.ID, Name: r.Name, Description: r.Description, Grants: grants, Hash: r.Hash, CreateIndex: r.CreateIndex, ModifyIndex: r.ModifyIndex}
}

func newACLRoles(roles []*aclstore.Role) (out []*aclRole) {
	for _, r := range roles {
		out = append(out, newACLRole(r))
	}
	return out
}

type aclRoleRequest struct {
	queryRequest
	RoleID, RoleName string
}

type aclRoleReply struct {
	Role *aclRole
	queryMeta
}

func aclRoleRead(ctx context.Context, a *Adapter, args *aclRoleRequest) (aclRoleReply, error) {
	role, meta, err := query(ctx, a, &args.queryRequest, aclstore.RoleQuery, aclstore.Named{ID: args.RoleID, Name: args.RoleName})
	return aclRoleReply{newACLRole(role), meta}, err
}

type aclRoleListRequest struct {
	queryRequest
	Policy string
}

type aclRolesReply struct {
	Roles []*aclRole
	queryMeta
}

func aclRoleList(ctx context.Context, a *Adapter, args *aclRoleListRequest) (aclRolesReply, error) {
	if args.AllowStale && args.Policy == "" {
		return replicatedRoleList(ctx, a, &args.queryRequest)
	}
	roles, meta, err := query(ctx, a, &args.queryRequest, aclstore.RolesQuery, aclstore.ListRoles{Policy: args.Policy})
	return aclRolesReply{newACLRoles(roles), meta}, err
}

type aclRoleSetRequest struct {
	request
	Role aclstore.Role
}

func aclRoleSet(ctx context.Context, a *Adapter, args *aclRoleSetRequest) (*aclRole, error) {
	role, err := aclstore.SetRoleMethod.Call(ctx, a.Caller, args.header(), &aclstore.RoleChange{Role: args.Role})
	return newACLRole(role), err
}

// aclRoleDelete returns the name of the deleted role.
func aclRoleDelete(ctx context.Context, a *Adapter, args *aclRoleRequest) (name string, err error) {
	if old, err := aclRoleRead(ctx, a, args); err == nil && old.Role != nil {
		name = old.Role.Name
	}
	existed, err := aclstore.DeleteRoleMethod.Call(ctx, a.Caller, args.header(), &aclstore.ByID{ID: args.RoleID})
	return name, aclDeleteError("role", existed, err)
}
