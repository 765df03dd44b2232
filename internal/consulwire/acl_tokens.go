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

type aclToken struct {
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

func (t *aclToken) isLegacy() bool { return t.Legacy || t.Rules != "" }

// stored is the inverse of newACLToken.
func (t *aclToken) stored() *aclstore.Token {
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

func newACLToken(t *aclstore.Token) *aclToken {
	if t == nil {
		return nil
	}
	out := &aclToken{AccessorID: t.AccessorID, SecretID: t.SecretID, Description: t.Description, Grants: t.Grants, Local: t.Local,
		AuthMethod: t.AuthMethod, CreateTime: t.CreateTime.Time(), Hash: t.Hash, CreateIndex: t.CreateIndex, ModifyIndex: t.ModifyIndex}
	if t.ExpirationTime != 0 {
		out.ExpirationTime = new(t.ExpirationTime.Time())
	}
	return out
}

type aclTokenRequest struct {
	queryRequest
	TokenID, TokenIDType string
	Expanded             bool
}

type aclTokenReply struct {
	Token            *aclToken
	Redacted         bool
	SourceDatacenter string // the datacenter in which a local token is valid

	ExpandedPolicies                                           []*aclstore.Policy
	ExpandedRoles                                              []*aclRole
	AgentACLDefaultPolicy, AgentACLDownPolicy, ResolvedByAgent string
	queryMeta
}

func aclTokenRead(ctx context.Context, a *Adapter, args *aclTokenRequest) (*aclTokenReply, error) {
	source := cmp.Or(args.Datacenter, a.Datacenter)
	if args.TokenIDType == "secret" {
		if args.TokenID == "" { // clients resolve the anonymous token by its secret
			return nil, acl.ErrNoToken
		}
		args.Token = args.TokenID // knowing the secret is sufficient
		links, meta, err := aclTokenLinks(ctx, a, args.queryRequest)
		if err != nil {
			return nil, err
		}
		return &aclTokenReply{Token: newACLToken(links.Token), SourceDatacenter: source, queryMeta: meta}, nil
	}
	t, meta, err := query(ctx, a, &args.queryRequest, aclstore.TokenQuery, aclstore.OneToken{AccessorID: args.TokenID, Expanded: args.Expanded})
	if err != nil {
		return nil, err
	}
	reply := &aclTokenReply{Token: newACLToken(&t.Token), Redacted: t.Redacted(), SourceDatacenter: source, queryMeta: meta}
	if args.Expanded {
		reply.ExpandedPolicies, reply.ExpandedRoles = t.ExpandedPolicies, newACLRoles(t.ExpandedRoles)
		reply.AgentACLDefaultPolicy, reply.AgentACLDownPolicy, reply.ResolvedByAgent = a.ACL.DefaultPolicy, a.ACL.DownPolicy, a.ACL.Node
	}
	return reply, nil
}

type aclTokenListRequest struct {
	queryRequest
	aclstore.ListTokens
	IncludeLocal, IncludeGlobal bool // setting neither selects both
}

type aclTokenListReply struct {
	Tokens []*aclToken
	queryMeta
}

func aclTokenList(ctx context.Context, a *Adapter, args *aclTokenListRequest) (aclTokenListReply, error) {
	if args.AllowStale && args.IncludeGlobal && !args.IncludeLocal && args.ListTokens == (aclstore.ListTokens{}) {
		return replicatedTokenList(ctx, a, &args.queryRequest)
	}
	tokens, meta, err := query(ctx, a, &args.queryRequest, aclstore.TokensQuery, args.ListTokens)
	reply := aclTokenListReply{[]*aclToken{}, meta}
	for _, t := range tokens {
		if args.IncludeLocal == args.IncludeGlobal || t.Local == args.IncludeLocal {
			reply.Tokens = append(reply.Tokens, newACLToken(t))
		}
	}
	return reply, err
}

type aclTokenSetRequest struct {
	request
	ACLToken aclToken
	Create   bool
}

func aclTokenSet(ctx context.Context, a *Adapter, args *aclTokenSetRequest) (*aclToken, error) {
	in := &args.ACLToken
	change := &aclstore.TokenChange{Create: args.Create || in.AccessorID == "", Token: aclstore.Token{AccessorID: in.AccessorID, SecretID: in.SecretID,
		Description: in.Description, Grants: in.Grants, Local: in.Local, AuthMethod: in.AuthMethod, ExpirationTTL: in.ExpirationTTL}}
	if in.ExpirationTime != nil {
		change.Token.ExpirationTime = acl.TimestampOf(*in.ExpirationTime)
	}
	t, err := aclstore.SetTokenMethod.Call(ctx, a.Caller, args.header(), change)
	return newACLToken(t), err
}

func aclTokenClone(ctx context.Context, a *Adapter, args *aclTokenSetRequest) (*aclToken, error) {
	clone := &aclstore.Clone{AccessorID: args.ACLToken.AccessorID, Description: args.ACLToken.Description}
	t, err := aclstore.CloneTokenMethod.Call(ctx, a.Caller, args.header(), clone)
	return newACLToken(t), err
}

func aclTokenDelete(ctx context.Context, a *Adapter, args *aclTokenRequest) (string, error) {
	existed, err := aclstore.DeleteTokenMethod.Call(ctx, a.Caller, args.header(), &aclstore.ByID{ID: args.TokenID})
	return args.TokenID, aclDeleteError("token", existed, err)
}

type aclBootstrapRequest struct{ Datacenter, BootstrapSecret string }

func aclBootstrap(ctx context.Context, a *Adapter, args *aclBootstrapRequest) (*aclToken, error) {
	t, err := aclstore.BootstrapMethod.Call(ctx, a.Caller, rpc.Header{Datacenter: args.Datacenter}, &aclstore.Bootstrap{Secret: args.BootstrapSecret})
	if rpc.CodeOf(err) == rpc.PermissionDenied { // the client adds the prefix to this one error itself
		err = rpc.Errorf(rpc.PermissionDenied, "%s", strings.Replace(err.Error(), "Permission denied: ACL bootstrap", "ACL bootstrap", 1))
	}
	return newACLToken(t), err
}
