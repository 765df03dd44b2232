package consulwire

import (
	"cmp"
	"context"
	"strings"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
)

type ACLToken struct {
	AccessorID, SecretID, Description string
	aclstore.Grants
	Local                    bool
	AuthMethod               string
	ExpirationTTL            time.Duration `codec:",omitempty"` // in requests only
	ExpirationTime           *time.Time
	CreateTime               time.Time
	Hash                     []byte
	CreateIndex, ModifyIndex uint64

	// Consul servers before 1.15 mark a token of their first ACL system with Legacy in lists, and elsewhere send its Rules.
	Legacy bool   `codec:",omitempty"`
	Rules  string `codec:",omitempty"`
}

func (t *ACLToken) IsLegacy() bool { return t.Legacy || t.Rules != "" }

// Stored is the inverse of NewACLToken.
func (t *ACLToken) Stored() *aclstore.Token {
	if t == nil {
		return nil
	}
	out := &aclstore.Token{AccessorID: t.AccessorID, SecretID: t.SecretID, Description: t.Description, Grants: t.Grants, Local: t.Local,
		AuthMethod: t.AuthMethod, CreateTime: acl.TimestampOf(t.CreateTime), Hash: t.Hash, CreateIndex: t.CreateIndex, ModifyIndex: t.ModifyIndex}
	out.NormalizeLinks()
	if t.ExpirationTime != nil {
		out.ExpirationTime = acl.TimestampOf(*t.ExpirationTime)
	}
	return out
}

func NewACLToken(t *aclstore.Token) *ACLToken {
	if t == nil {
		return nil
	}
	out := &ACLToken{AccessorID: t.AccessorID, SecretID: t.SecretID, Description: t.Description, Grants: t.Grants, Local: t.Local,
		AuthMethod: t.AuthMethod, CreateTime: t.CreateTime.Time(), Hash: t.Hash, CreateIndex: t.CreateIndex, ModifyIndex: t.ModifyIndex}
	if t.ExpirationTime != 0 {
		out.ExpirationTime = new(t.ExpirationTime.Time())
	}
	return out
}

type ACLTokenRequest struct {
	QueryRequest
	TokenID, TokenIDType string
	Expanded             bool
}

type ACLTokenReply struct {
	Token            *ACLToken
	Redacted         bool
	SourceDatacenter string // the datacenter in which a local token is valid

	ExpandedPolicies                                           []*aclstore.Policy
	ExpandedRoles                                              []*ACLRole
	AgentACLDefaultPolicy, AgentACLDownPolicy, ResolvedByAgent string
	QueryMeta
}

func aclTokenRead(ctx context.Context, a *Adapter, args *ACLTokenRequest) (*ACLTokenReply, error) {
	source := cmp.Or(args.Datacenter, a.Datacenter)
	if args.TokenIDType == "secret" {
		if args.TokenID == "" { // clients resolve the anonymous token by its secret
			return nil, acl.ErrNoToken
		}
		args.Token = args.TokenID // knowing the secret is sufficient
		links, meta, err := aclTokenLinks(ctx, a, args.QueryRequest)
		if err != nil {
			return nil, err
		}
		token := NewACLToken(links.Token)
		token.Policies = a.policyLinksForCaller(ctx, &token.Grants)
		return &ACLTokenReply{Token: token, SourceDatacenter: source, QueryMeta: meta}, nil
	}
	t, meta, err := query(ctx, a, &args.QueryRequest, aclstore.TokenQuery, aclstore.OneToken{AccessorID: args.TokenID, Expanded: args.Expanded})
	if err != nil {
		return nil, err
	}
	reply := &ACLTokenReply{Token: NewACLToken(&t.Token), Redacted: t.Redacted(), SourceDatacenter: source, QueryMeta: meta}
	if args.Expanded {
		reply.ExpandedPolicies, reply.ExpandedRoles = t.ExpandedPolicies, newACLRoles(t.ExpandedRoles)
		reply.AgentACLDefaultPolicy, reply.AgentACLDownPolicy, reply.ResolvedByAgent = a.ACL.DefaultPolicy, a.ACL.DownPolicy, a.ACL.Node
	}
	return reply, nil
}

type ACLTokenListRequest struct {
	QueryRequest
	aclstore.ListTokens
	IncludeLocal, IncludeGlobal bool // setting neither selects both
}

type ACLTokenListReply struct {
	Tokens []*ACLToken
	QueryMeta
}

func aclTokenList(ctx context.Context, a *Adapter, args *ACLTokenListRequest) (ACLTokenListReply, error) {
	if args.AllowStale && args.IncludeGlobal && !args.IncludeLocal && args.ListTokens == (aclstore.ListTokens{}) {
		return replicatedTokenList(ctx, a, &args.QueryRequest)
	}
	tokens, meta, err := query(ctx, a, &args.QueryRequest, aclstore.TokensQuery, args.ListTokens)
	reply := ACLTokenListReply{[]*ACLToken{}, meta}
	for _, t := range tokens {
		if args.IncludeLocal == args.IncludeGlobal || t.Local == args.IncludeLocal {
			reply.Tokens = append(reply.Tokens, NewACLToken(t))
		}
	}
	return reply, err
}

type ACLTokenSetRequest struct {
	Request
	ACLToken ACLToken
	Create   bool
}

func aclTokenSet(ctx context.Context, a *Adapter, args *ACLTokenSetRequest) (*ACLToken, error) {
	in := &args.ACLToken
	change := &aclstore.TokenChange{Create: args.Create || in.AccessorID == "", Token: aclstore.Token{AccessorID: in.AccessorID, SecretID: in.SecretID,
		Description: in.Description, Grants: in.Grants, Local: in.Local, AuthMethod: in.AuthMethod, ExpirationTTL: in.ExpirationTTL}}
	if in.ExpirationTime != nil {
		change.Token.ExpirationTime = acl.TimestampOf(*in.ExpirationTime)
	}
	t, err := aclstore.SetTokenMethod.Call(ctx, a.Caller, args.header(), change)
	return NewACLToken(t), err
}

func aclTokenClone(ctx context.Context, a *Adapter, args *ACLTokenSetRequest) (*ACLToken, error) {
	clone := &aclstore.Clone{AccessorID: args.ACLToken.AccessorID, Description: args.ACLToken.Description}
	t, err := aclstore.CloneTokenMethod.Call(ctx, a.Caller, args.header(), clone)
	return NewACLToken(t), err
}

func aclTokenDelete(ctx context.Context, a *Adapter, args *ACLTokenRequest) (string, error) {
	existed, err := aclstore.DeleteTokenMethod.Call(ctx, a.Caller, args.header(), &aclstore.ByID{ID: args.TokenID})
	return args.TokenID, aclDeleteError("token", existed, err)
}

type ACLBootstrapRequest struct{ Datacenter, BootstrapSecret string }

func aclBootstrap(ctx context.Context, a *Adapter, args *ACLBootstrapRequest) (*ACLToken, error) {
	t, err := aclstore.BootstrapMethod.Call(ctx, a.Caller, rpc.Header{Datacenter: args.Datacenter}, &aclstore.Bootstrap{Secret: args.BootstrapSecret})
	if rpc.CodeOf(err) == rpc.PermissionDenied { // the client adds the prefix to this one error itself
		err = rpc.Errorf(rpc.PermissionDenied, "%s", strings.Replace(err.Error(), "Permission denied: ACL bootstrap", "ACL bootstrap", 1))
	}
	return NewACLToken(t), err
}
