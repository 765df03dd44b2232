package store

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/google/uuid"

	"lictor/internal/acl"
	"lictor/internal/auth"
	"lictor/internal/state"
)

// SetBindingRule creates or updates a binding rule.
func (s *Service) SetBindingRule(ctx context.Context, az acl.Authorizer, c *BindingRuleChange) (*BindingRule, error) {
	if err := s.require(az, acl.Write); err != nil {
		return nil, err
	}
	r := c.Rule
	tx, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	if r.ID == "" {
		r.ID = uuid.NewString()
	} else {
		if !uuidPattern.MatchString(r.ID) {
			return nil, errLookup("binding rule")
		}
		old := BindingRules.Get(tx, strings.ToLower(r.ID))
		switch {
		case old == nil:
			return nil, errorf("cannot find binding rule %s", r.ID)
		case r.AuthMethod == "":
			r.AuthMethod = old.AuthMethod
		case !strings.EqualFold(r.AuthMethod, old.AuthMethod):
			return nil, errorf("the AuthMethod field of an Binding Rule is immutable")
		}
		r.ID = old.ID
	}
	if err := s.checkRule(tx, &r); err != nil {
		return nil, err
	}
	return apply[*BindingRule](ctx, s, &SetBindingRule{r})
}

// DeleteBindingRule removes a binding rule and reports whether the row existed.
func (s *Service) DeleteBindingRule(ctx context.Context, az acl.Authorizer, q *ByID) (bool, error) {
	if err := s.require(az, acl.Write); err != nil {
		return false, err
	}
	if !uuidPattern.MatchString(q.ID) {
		return false, errLookup("binding rule")
	}
	return apply[bool](ctx, s, &DeleteBindingRule{strings.ToLower(q.ID)})
}

func (s *Service) checkRule(tx *state.Tx, r *BindingRule) error {
	if r.AuthMethod == "" {
		return errorf("Invalid Binding Rule: no AuthMethod is set")
	}
	m := AuthMethods.Get(tx, strings.ToLower(r.AuthMethod))
	if m == nil {
		return errorf("cannot find auth method with name %q", r.AuthMethod)
	}
	v, err := s.newVerifier(m)
	if err != nil {
		return err
	}
	if strings.ContainsRune(r.Selector, utf8.RuneError) {
		return errorf("invalid Binding Rule: Selector has lost letters that were not valid UTF-8: send it as UTF-8")
	}
	if r.Selector != "" {
		if err := auth.CheckSelector(m.Type, r.Selector); err != nil {
			return errorf("invalid Binding Rule: Selector is invalid: %s", err)
		}
	}
	if r.BindName == "" {
		return errorf("Invalid Binding Rule: no BindName is set")
	}
	values := map[string]string{}
	for _, name := range v.Variables() {
		values[name] = "fake"
	}
	if err := r.check(values); err != nil {
		return errorf("Invalid Binding Rule: invalid BindName or BindVars: %s", err)
	}
	return nil
}

// check validates the bind type, name and variables.
func (r *BindingRule) check(values map[string]string) error {
	if !slices.Contains([]string{"service", "node", "role", "policy", "templated-policy"}, r.BindType) {
		return fmt.Errorf("invalid Binding Rule: unknown BindType %q", r.BindType)
	}
	if r.BindType != "templated-policy" && r.BindVars != nil {
		return fmt.Errorf("invalid Binding Rule: BindVars cannot be set when bind type is not templated-policy")
	}
	_, err := r.bind(values)
	if err != nil {
		return fmt.Errorf("failed to validate bindType %q: %w", r.BindType, err)
	}
	return nil
}

// bindIdentity returns the rule's grants for a login. Values are lowercased, and a missing one is empty.
func (r *BindingRule) bindIdentity(p *auth.Identity) (Grants, error) {
	values := map[string]string{}
	for name, value := range p.Values {
		values[name] = lowerASCII(value)
	}
	for _, name := range p.Missing {
		values[name] = ""
	}
	g, err := r.bind(values)
	if err != nil || !usesAny(r.BindName, p.Missing) {
		return g, err
	}
	// A nonexistent role or policy is skipped, but a name that is invalid for lack of a claim fails the whole login.
	if len(g.Roles) > 0 && !roleName.MatchString(g.Roles[0].Name) {
		return g, fmt.Errorf("a claim is missing, and %q is not a valid role name", g.Roles[0].Name)
	}
	if len(g.Policies) > 0 && !policyName.MatchString(g.Policies[0].Name) {
		return g, fmt.Errorf("a claim is missing, and %q is not a valid policy name", g.Policies[0].Name)
	}
	return g, nil
}

// lowerASCII lowercases only A to Z. Unicode's rules would turn look-alikes, such as the Kelvin sign, into another service's name.
func lowerASCII(s string) string {
	return strings.Map(func(c rune) rune {
		if 'A' <= c && c <= 'Z' {
			return c - 'A' + 'a'
		}
		return c
	}, s)
}

// bind returns the rule's grants for an identity's values. The links have names but no IDs.
func (r *BindingRule) bind(values map[string]string) (Grants, error) {
	var g Grants
	name, err := interpolate(r.BindName, values)
	if err != nil {
		return g, err
	}
	switch r.BindType {
	case "service":
		g.ServiceIdentities = []ServiceIdentity{{ServiceName: name}}
		return g, normalizeServiceIdentities(&g, "rule")
	case "node":
		g.NodeIdentities = []NodeIdentity{{NodeName: name, Datacenter: "-"}} // evaluateBindingRules sets the datacenter
		return g, normalizeNodeIdentities(&g, "rule")
	case "role":
		g.Roles = []Link{{Name: name}}
	case "policy":
		g.Policies = []Link{{Name: name}}
	case "templated-policy":
		p := TemplatedPolicy{TemplateName: name}
		if r.BindVars != nil {
			filled, err := interpolate(r.BindVars.Name, values)
			if err != nil {
				return g, err
			}
			p.TemplateVariables = &TemplateVariables{filled}
		}
		g.TemplatedPolicies = []TemplatedPolicy{p}
		return g, normalizeTemplates(&g)
	}
	return g, nil
}

// variable matches ${name}.
var variable = regexp.MustCompile(`\$\{\s*([^{}]*?)\s*\}`)

// usesAny reports whether a template contains one of the named variables.
func usesAny(template string, names []string) bool {
	return slices.ContainsFunc(variable.FindAllStringSubmatch(template, -1), func(m []string) bool { return slices.Contains(names, m[1]) })
}

// interpolate replaces each ${name} with its value.
func interpolate(template string, values map[string]string) (string, error) {
	var out strings.Builder
	at := 0
	for _, m := range variable.FindAllStringSubmatchIndex(template, -1) {
		name := template[m[2]:m[3]]
		value, ok := values[name]
		if !ok {
			return "", fmt.Errorf("error interpreting template: 1:%d: unknown variable accessed: %s", m[2]+1, name)
		}
		out.WriteString(template[at:m[0]])
		out.WriteString(value)
		at = m[1]
	}
	if strings.Contains(template[at:], "${") {
		return "", fmt.Errorf("error interpreting template: %q has a ${ without its }", template)
	}
	out.WriteString(template[at:])
	return out.String(), nil
}
