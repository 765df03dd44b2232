package consulwire

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
)

type ACLAuthMethod struct {
	Name, Type, DisplayName, Description string
	MaxTokenTTL                          time.Duration
	TokenLocality                        string
	Config                               map[string]any `codec:",omitempty"` // absent in lists
	CreateIndex, ModifyIndex             uint64
}

func NewACLAuthMethod(m *aclstore.AuthMethod) (*ACLAuthMethod, error) {
	out := &ACLAuthMethod{m.Name, m.Type, m.DisplayName, m.Description, m.MaxTokenTTL, m.TokenLocality, nil, m.CreateIndex, m.ModifyIndex}
	if len(m.Config) > 0 {
		if err := json.Unmarshal(m.Config, &out.Config); err != nil {
			return nil, fmt.Errorf("decode Config of auth method %q: %w", m.Name, err)
		}
	}
	return out, nil
}

// Stored is the inverse of NewACLAuthMethod.
func (m *ACLAuthMethod) Stored() (_ *aclstore.AuthMethod, err error) {
	out := &aclstore.AuthMethod{Name: m.Name, Type: m.Type, DisplayName: m.DisplayName, Description: m.Description,
		MaxTokenTTL: m.MaxTokenTTL, TokenLocality: m.TokenLocality, CreateIndex: m.CreateIndex, ModifyIndex: m.ModifyIndex}
	if m.Config != nil {
		if out.Config, err = json.Marshal(m.Config); err != nil {
			return nil, rpc.Errorf(rpc.Invalid, "Invalid Auth Method: Config: %v", err)
		}
	}
	return out, nil
}

type ACLAuthMethodRequest struct {
	QueryRequest
	AuthMethodName string
}

type ACLAuthMethodReply struct {
	AuthMethod *ACLAuthMethod
	QueryMeta
}

func aclAuthMethodRead(ctx context.Context, a *Adapter, args *ACLAuthMethodRequest) (ACLAuthMethodReply, error) {
	m, meta, err := query(ctx, a, &args.QueryRequest, aclstore.AuthMethodQuery, aclstore.Named{Name: args.AuthMethodName})
	reply := ACLAuthMethodReply{QueryMeta: meta}
	if m != nil {
		reply.AuthMethod, err = NewACLAuthMethod(m)
	}
	return reply, err
}

type ACLAuthMethodListReply struct {
	AuthMethods []ACLAuthMethod
	QueryMeta
}

func aclAuthMethodList(ctx context.Context, a *Adapter, args *QueryRequest) (ACLAuthMethodListReply, error) {
	methods, meta, err := query(ctx, a, args, aclstore.AuthMethodsQuery, aclstore.ListAuthMethods{})
	reply := ACLAuthMethodListReply{QueryMeta: meta}
	for _, m := range methods {
		ttl, err := time.ParseDuration(cmp.Or(m.MaxTokenTTL, "0"))
		if err != nil {
			return reply, fmt.Errorf("parse MaxTokenTTL of auth method %q: %w", m.Name, err)
		}
		reply.AuthMethods = append(reply.AuthMethods, ACLAuthMethod{m.Name, m.Type, m.DisplayName, m.Description, ttl, m.TokenLocality, nil, m.CreateIndex, m.ModifyIndex})
	}
	return reply, err
}

type ACLAuthMethodSetRequest struct {
	Request
	AuthMethod ACLAuthMethod
}

func aclAuthMethodSet(ctx context.Context, a *Adapter, args *ACLAuthMethodSetRequest) (*ACLAuthMethod, error) {
	m, err := args.AuthMethod.Stored()
	if err != nil {
		return nil, err
	}
	stored, err := aclstore.SetAuthMethodMethod.Call(ctx, a.Caller, args.header(), &aclstore.AuthMethodChange{Method: *m})
	if err != nil {
		return nil, err
	}
	return NewACLAuthMethod(stored)
}

func aclAuthMethodDelete(ctx context.Context, a *Adapter, args *ACLAuthMethodRequest) (bool, error) {
	existed, err := aclstore.DeleteAuthMethodMethod.Call(ctx, a.Caller, args.header(), &aclstore.ByName{Name: args.AuthMethodName})
	return existed, aclDeleteError("auth method", existed, err)
}

type ACLBindingRuleRequest struct {
	QueryRequest
	BindingRuleID string
	AuthMethod    string // filters the list
}

type ACLBindingRuleReply struct {
	BindingRule *aclstore.BindingRule
	QueryMeta
}

func aclBindingRuleRead(ctx context.Context, a *Adapter, args *ACLBindingRuleRequest) (ACLBindingRuleReply, error) {
	rule, meta, err := query(ctx, a, &args.QueryRequest, aclstore.BindingRuleQuery, aclstore.Named{ID: args.BindingRuleID})
	return ACLBindingRuleReply{rule, meta}, err
}

type ACLBindingRuleListReply struct {
	BindingRules []*aclstore.BindingRule
	QueryMeta
}

func aclBindingRuleList(ctx context.Context, a *Adapter, args *ACLBindingRuleRequest) (ACLBindingRuleListReply, error) {
	rules, meta, err := query(ctx, a, &args.QueryRequest, aclstore.BindingRulesQuery, aclstore.ListBindingRules{AuthMethod: args.AuthMethod})
	return ACLBindingRuleListReply{rules, meta}, err
}

type ACLBindingRuleSetRequest struct {
	Request
	BindingRule aclstore.BindingRule
}

func aclBindingRuleSet(ctx context.Context, a *Adapter, args *ACLBindingRuleSetRequest) (*aclstore.BindingRule, error) {
	return aclstore.SetBindingRuleMethod.Call(ctx, a.Caller, args.header(), &aclstore.BindingRuleChange{Rule: args.BindingRule})
}

func aclBindingRuleDelete(ctx context.Context, a *Adapter, args *ACLBindingRuleRequest) (bool, error) {
	existed, err := aclstore.DeleteBindingRuleMethod.Call(ctx, a.Caller, args.header(), &aclstore.ByID{ID: args.BindingRuleID})
	return existed, aclDeleteError("binding rule", existed, err)
}

type ACLLoginRequest struct {
	Datacenter string
	Auth       aclstore.Login
}

func aclLogin(ctx context.Context, a *Adapter, args *ACLLoginRequest) (*ACLToken, error) {
	t, err := aclstore.LoginMethod.Call(ctx, a.Caller, rpc.Header{Datacenter: args.Datacenter}, &args.Auth)
	return NewACLToken(t), err
}

func aclLogout(ctx context.Context, a *Adapter, args *Request) (bool, error) {
	return aclstore.LogoutMethod.Call(ctx, a.Caller, args.header(), &struct{}{})
}
