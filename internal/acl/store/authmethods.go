package store

import (
	"context"
	"slices"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/auth"
	"lictor/internal/state"
)

// methodTypes is the list in Consul's error message. It omits oidc, which Lictor supports but Consul's community edition
// does not.
const methodTypes = "[aws-iam jwt kubernetes]"

// newVerifier validates the configuration of an auth method and returns its verifier.
func (s *Service) newVerifier(m *AuthMethod) (v auth.Verifier, err error) {
	switch m.Type {
	case "jwt":
		v, err = auth.NewJWT(m.Config, s.Keys)
	case "oidc":
		v, err = newOIDC(m, s.Keys)
	case "kubernetes":
		v, err = auth.NewKubernetes(m.Config)
	case "aws-iam":
		v, err = auth.NewAWS(m.Config)
	default:
		err = errorf("Type should be one of: %s", methodTypes)
	}
	if err != nil {
		return nil, errInvalidMethod(err)
	}
	return v, nil
}

// SetAuthMethod creates or updates an auth method.
func (s *Service) SetAuthMethod(ctx context.Context, az acl.Authorizer, c *AuthMethodChange) (*AuthMethod, error) {
	if err := s.require(az, acl.Write); err != nil {
		return nil, err
	}
	if s.Primary != "" && !s.TokenReplication {
		return nil, errNoLocal
	}
	m := c.Method
	m.Config = auth.DropUnsetNewerKeys(m.Config)
	tx, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.checkMethod(tx, &m); err != nil {
		return nil, err
	}
	if err := auth.CheckDiscovery(ctx, m.Type, m.Config); err != nil {
		return nil, errInvalidMethod(err)
	}
	stored, err := apply[*AuthMethod](ctx, s, &SetAuthMethod{m})
	if err != nil {
		return nil, err
	}
	return stored.redacted(), nil
}

func (s *Service) checkMethod(tx *state.Tx, m *AuthMethod) error {
	switch {
	case m.Name == "":
		return errorf("Invalid Auth Method: no Name is set")
	case !methodName.MatchString(m.Name):
		return errorf("Invalid Auth Method: invalid Name. Only alphanumeric characters, '-' and '_' are allowed")
	}
	old := AuthMethods.Get(tx, strings.ToLower(m.Name))
	if old != nil {
		m.Name = old.Name
		if m.Type == "" {
			m.Type = old.Type
		}
		if m.Type != old.Type {
			return errMethodType
		}
	}
	if !slices.Contains([]string{"aws-iam", "jwt", "kubernetes", "oidc"}, m.Type) {
		return errorf("Invalid Auth Method: Type should be one of: %s", methodTypes)
	}
	switch {
	case m.MaxTokenTTL != 0 && m.MaxTokenTTL < minTTL:
		return errorf("MaxTokenTTL %s cannot be less than %s", m.MaxTokenTTL, minTTL)
	case m.MaxTokenTTL > maxTTL:
		return errorf("MaxTokenTTL %s cannot be more than %s", m.MaxTokenTTL, maxTTL)
	case m.TokenLocality != "" && m.TokenLocality != "local" && m.TokenLocality != "global":
		return errorf("Invalid Auth Method: TokenLocality should be one of 'local' or 'global'")
	case m.TokenLocality == "global" && s.Primary != "":
		return errorf("Invalid Auth Method: TokenLocality 'global' can only be used in the primary datacenter")
	}
	if err := checkConfigText(m.Config); err != nil {
		return errInvalidMethod(err)
	}
	if m.Type == "aws-iam" {
		if err := auth.CheckAWS(m.Config); err != nil {
			return errInvalidMethod(err)
		}
	}
	m.assignLoginKey(old)
	_, err := s.newVerifier(m)
	return err
}

// DeleteAuthMethod deletes an auth method with its binding rules and tokens, and reports whether it existed.
func (s *Service) DeleteAuthMethod(ctx context.Context, az acl.Authorizer, q *ByName) (bool, error) {
	if err := s.require(az, acl.Write); err != nil {
		return false, err
	}
	if s.Primary != "" {
		return apply[bool](ctx, s, &DeleteLocalMethod{q.Name})
	}
	return apply[bool](ctx, s, &DeleteAuthMethod{q.Name})
}
