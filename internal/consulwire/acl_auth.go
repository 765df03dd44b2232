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

type aclAuthMethod struct {
	Name, Type, DisplayName, Description string
	MaxTokenTTL                          time.Duration
	TokenLocality                        string
	Config                               map[string]any `codec:",omitempty"` // absent in lists
	CreateIndex, ModifyIndex             uint64
}

func newACLAuthMethod(m *aclstore.AuthMethod) (*aclAuthMethod, error) {
	out := &aclAuthMethod{m.Name, m.Type, m.DisplayName, m.Description, m.MaxTokenTTL, m.TokenLocality, nil, m.CreateIndex, m.ModifyIndex}
	if len(m.Config) > 0 {
		if err := json.Unmarshal(m.Config, &out.Config); err != nil {
			return nil, fmt.Errorf("decode Config of auth method %q: %w", m.Name, err)
		}
	}
	return out, nil
}

// stored is the inverse of newACLAuthMethod.
func (m *aclAuthMethod) stored() (_ *aclstore.AuthMethod, err error) {
	out := &aclstore.AuthMethod{Name: m.Name, Type: m.Type, DisplayName: m.DisplayName, Description: m.Description,
		MaxTokenTTL: m.MaxTokenTTL, TokenLocality: m.TokenLocality, CreateIndex: m.CreateIndex, ModifyIndex: m.ModifyIndex}
	if m.Config != nil {
		if out.Config, err = json.Marshal(m.Config); err != nil {
			return nil, rpc.Errorf(rpc.Invalid, "Invalid Auth Method: Config: %v", err)
		}
	}
	return out, nil
}

type aclAuthMethodRequest struct {
	queryRequest
	AuthMethodName string
}

type aclAuthMethodReply struct {
	AuthMethod *aclAuthMethod
	queryMeta
}

func aclAuthMethodRead(ctx context.Context, a *Adapter, args *aclAuthMethodRequest) (aclAuthMethodReply, error) {
	m, meta, err := query(ctx, a, &args.queryRequest, aclstore.AuthMethodQuery, aclstore.Named{Name: args.AuthMethodName})
	reply := aclAuthMethodReply{queryMeta: meta}
	if m != nil {
		reply.AuthMethod, err = newACLAuthMethod(m)
	}
	return reply, err
}

type aclAuthMethodListReply struct {
	AuthMethods []aclAuthMethod
	queryMeta
}

func aclAuthMethodList(ctx context.Context, a *Adapter, args *queryRequest) (aclAuthMethodListReply, error) {
	methods, meta, err := query(ctx, a, args, aclstore.AuthMethodsQuery, aclstore.ListAuthMethods{})
	reply := aclAuthMethodListReply{queryMeta: meta}
	for _, m := range methods {
		ttl, err := time.ParseDuration(cmp.Or(m.MaxTokenTTL, "0"))
		if err != nil {
			return reply, fmt.Errorf("parse MaxTokenTTL of auth method %q: %w", m.Name, err)
		}
		reply.AuthMethods = append(reply.AuthMethods, aclAuthMethod{m.Name, m.Type, m.DisplayName, m.Description, ttl, m.TokenLocality, nil, m.CreateIndex, m.ModifyIndex})
	}
	return reply, err
}

type aclAuthMethodSetRequest struct {
	request
	AuthMethod aclAuthMethod
}

func aclAuthMethodSet(ctx context.Context, a *Adapter, args *aclAuthMethodSetRequest) (*aclAuthMethod, error) {
	m, err := args.AuthMethod.stored()
	if err != nil {
		return nil, err
	}
	stored, err := aclstore.SetAuthMethodMethod.Call(ctx, a.Caller, args.header(), &aclstore.AuthMethodChange{Method: *m})
	if err != nil {
		return nil, err
	}
	return newACLAuthMethod(stored)
}

func aclAuthMethodDelete(ctx context.Context, a *Adapter, args *aclAuthMethodRequest) (bool, error) {
	existed, err := aclstore.DeleteAuthMethodMethod.Call(ctx, a.Caller, args.header(), &aclstore.ByName{Name: args.AuthMethodName})
	return existed, aclDeleteError("auth method", existed, err)
}

type aclBindingRuleRequest struct {
	queryRequest
	BindingRuleID string
	AuthMethod    string // filters the list
}

type aclBindingRuleReply struct {
	BindingRule *aclstore.BindingRule
	queryMeta
}

func aclBindingRuleRead(ctx context.Context, a *Adapter, args *aclBindingRuleRequest) (aclBindingRuleReply, error) {
	rule, meta, err := query(ctx, a, &args.queryRequest, aclstore.BindingRuleQuery, aclstore.Named{ID: args.BindingRuleID})
	return aclBindingRuleReply{rule, meta}, err
}

type aclBindingRuleListReply struct {
	BindingRules []*aclstore.BindingRule
	queryMeta
}

func aclBindingRuleList(ctx context.Context, a *Adapter, args *aclBindingRuleRequest) (aclBindingRuleListReply, error) {
	rules, meta, err := query(ctx, a, &args.queryRequest, aclstore.BindingRulesQuery, aclstore.ListBindingRules{AuthMethod: args.AuthMethod})
	return aclBindingRuleListReply{rules, meta}, err
}

type aclBindingRuleSetRequest struct {
	request
	BindingRule aclstore.BindingRule
}

func aclBindingRuleSet(ctx context.Context, a *Adapter, args *aclBindingRuleSetRequest) (*aclstore.BindingRule, error) {
	return aclstore.SetBindingRuleMethod.Call(ctx, a.Caller, args.header(), &aclstore.BindingRuleChange{Rule: args.BindingRule})
}

func aclBindingRuleDelete(ctx context.Context, a *Adapter, args *aclBindingRuleRequest) (bool, error) {
	existed, err := aclstore.DeleteBindingRuleMethod.Call(ctx, a.Caller, args.header(), &aclstore.ByID{ID: args.BindingRuleID})
	return existed, aclDeleteError("binding rule", existed, err)
}

type aclLoginRequest struct {
	Datacenter string
	Auth       aclstore.Login
}

func aclLogin(ctx context.Context, a *Adapter, args *aclLoginRequest) (*aclToken, error) {
	t, err := aclstore.LoginMethod.Call(ctx, a.Caller, rpc.Header{Datacenter: args.Datacenter}, &args.Auth)
	return newACLToken(t), err
}

func aclLogout(ctx context.Context, a *Adapter, args *request) (bool, error) {
	return aclstore.LogoutMethod.Call(ctx, a.Caller, args.header(), &struct{}{})
}
