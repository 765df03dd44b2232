package store

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"lictor/internal/acl"
	"lictor/internal/auth"
	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// loginTimeout limits the requests to an identity provider for one login.
const loginTimeout = 15 * time.Second

// The subjects of a failed login's reason. Its code and kind do not tell these cases apart.
const (
	SubjectAuthMethod  = "auth-method"  // it does not exist
	SubjectBearerToken = "bearer-token" // it could not be verified
)

// loginMethod returns the named auth method and its verifier.
func (s *Service) loginMethod(ctx context.Context, name string) (*AuthMethod, auth.Verifier, error) {
	if !s.enforced() {
		return nil, nil, acl.ErrDisabled
	}
	if s.Primary != "" && !s.TokenReplication {
		return nil, nil, errNoLocal
	}
	tx, err := s.read(ctx)
	if err != nil {
		return nil, nil, err
	}
	m := AuthMethods.Get(tx, strings.ToLower(name))
	if m == nil {
		return nil, nil, reason.WithSubject(errNoMethod(name), reason.PermissionDenied, SubjectAuthMethod)
	}
	v, err := s.newVerifier(m)
	return m, v, err
}

// Login exchanges a bearer token for an ACL token. It requires no permission.
func (s *Service) Login(ctx context.Context, _ acl.Authorizer, l *Login) (*Token, error) {
	m, v, err := s.loginMethod(ctx, l.AuthMethod)
	if err != nil {
		return nil, err
	}
	bounded, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	p, err := v.Verify(bounded, l.BearerToken)
	if err != nil {
		if _, network := errors.AsType[net.Error](err); network && ctx.Err() == nil && s.ProviderFailed != nil {
			s.ProviderFailed(m.Name, err)
		}
		return nil, reason.WithSubject(errorf("%s", err), reason.Other, SubjectBearerToken)
	}
	return s.issueToken(ctx, m, p, l.Meta)
}

// issueToken creates a token for a verified identity.
func (s *Service) issueToken(ctx context.Context, m *AuthMethod, p *auth.Identity, meta map[string]string) (*Token, error) {
	tx, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	t := Token{AccessorID: uuid.NewString(), SecretID: uuid.NewString(), Description: "token created via login", Local: m.TokenLocality != "global",
		AuthMethod: m.Name, CreateTime: acl.TimestampOf(time.Now()), ExpirationTTL: m.MaxTokenTTL}
	if len(meta) > 0 {
		text, err := json.Marshal(meta)
		if err != nil {
			return nil, err
		}
		t.Description += ": " + string(text)
	}
	if t.Grants, err = s.evaluateBindingRules(tx, m, p); err != nil {
		return nil, err
	}
	if err := t.setExpiration(); err != nil {
		return nil, err
	}
	return s.putToken(ctx, &SetToken{Token: t, Create: true, Login: true})
}

// Logout deletes the caller's token, which must come from a login.
func (s *Service) Logout(ctx context.Context, az acl.Authorizer, _ *struct{}) (bool, error) {
	if !s.enforced() {
		return false, acl.ErrDisabled
	}
	tx, err := s.read(ctx)
	if err != nil {
		return false, err
	}
	t := tokenByAccessor(tx, az.Accessor())
	switch {
	case az.Accessor() == "" || t == nil:
		return false, acl.ErrNotFound
	case t.AuthMethod == "":
		return false, rpc.Errorf(rpc.PermissionDenied, "Permission denied: token wasn't created via login")
	}
	_, err = s.Log.Apply(ctx, &DeleteTokens{[]string{t.AccessorID}})
	return err == nil, err
}

// evaluateBindingRules returns the grants for an identity, or a permission error if there are none.
func (s *Service) evaluateBindingRules(tx *state.Tx, m *AuthMethod, p *auth.Identity) (Grants, error) {
	var all Grants
	cause := "no binding rule matches"
	for r := range BindingRules.Each(tx, "method", state.Key(strings.ToLower(m.Name))) {
		if r.Selector != "" {
			if matches, err := p.Matches(r.Selector); err != nil || !matches { // a selector with an unknown field never matches
				continue
			}
		}
		g, err := r.bindIdentity(p)
		if err != nil {
			return all, errorf("cannot compute %s bind name for bind target: %s", r.BindType, err)
		}
		// Only these two bind types can grant nothing. BindName is not interpolated, because that would reveal claims.
		if len(g.Roles)+len(g.Policies) > 0 {
			cause = "binding rule " + r.ID + " matches, but its " + r.BindType + " does not exist: " + r.BindName
		}
		for _, l := range g.Roles { // nonexistent roles and policies are skipped
			if role := roleByName(tx, l.Name); role != nil {
				all.Roles = append(all.Roles, Link{role.ID, role.Name})
			}
		}
		for _, l := range g.Policies {
			if policy := policyByName(tx, l.Name); policy != nil {
				all.Policies = append(all.Policies, Link{policy.ID, policy.Name})
			}
		}
		for _, n := range g.NodeIdentities {
			all.NodeIdentities = append(all.NodeIdentities, NodeIdentity{n.NodeName, s.Datacenter})
		}
		all.ServiceIdentities = append(all.ServiceIdentities, g.ServiceIdentities...)
		all.TemplatedPolicies = append(all.TemplatedPolicies, g.TemplatedPolicies...)
	}
	if len(all.Roles)+len(all.Policies)+len(all.NodeIdentities)+len(all.ServiceIdentities)+len(all.TemplatedPolicies) == 0 {
		if s.NothingGranted != nil {
			s.NothingGranted(m.Name, cause)
		}
		return all, rpc.Errorf(rpc.PermissionDenied, "Permission denied")
	}
	return distinctGrants(all), nil
}

// distinctGrants removes what several binding rules granted. A rule never limits a grant to datacenters, so there are none to merge.
func distinctGrants(g Grants) Grants {
	linkID := func(l Link) string { return l.ID }
	g.Policies, g.Roles = distinct(g.Policies, linkID), distinct(g.Roles, linkID)
	g.ServiceIdentities = distinct(g.ServiceIdentities, func(s ServiceIdentity) string { return s.ServiceName })
	g.NodeIdentities = distinct(g.NodeIdentities, func(n NodeIdentity) string { return n.NodeName })
	g.TemplatedPolicies = distinct(g.TemplatedPolicies, func(p TemplatedPolicy) string {
		if p.TemplateVariables == nil {
			return p.TemplateName
		}
		return p.TemplateName + " " + p.TemplateVariables.Name
	})
	return g
}

// distinct keeps the first element with each key, in place.
func distinct[T any](all []T, key func(T) string) []T {
	seen := map[string]bool{}
	return slices.DeleteFunc(all, func(element T) bool {
		k := key(element)
		repeated := seen[k]
		seen[k] = true
		return repeated
	})
}
