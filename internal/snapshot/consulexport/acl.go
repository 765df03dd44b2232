package consulexport

import (
	"fmt"
	"slices"
	"strings"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/snapshot/consulsnap"
)

// WithTemplateVariables returns a copy of templated policies whose variables are never nil. The leader of a Consul secondary
// panics when it replicates a nil value.
func WithTemplateVariables(policies []aclstore.TemplatedPolicy) []aclstore.TemplatedPolicy {
	policies = slices.Clone(policies)
	for i := range policies {
		if policies[i].TemplateVariables == nil {
			policies[i].TemplateVariables = new(aclstore.TemplateVariables)
		}
	}
	return policies
}

// rewritePolicy replaces the rules of a policy that Consul would read differently. A changed policy gets a new hash and index, so
// that secondaries replicate it.
func (s *source) rewritePolicy(p *aclstore.Policy, omitted map[string]int) error {
	rules, err := acl.StrictRules(p.Rules)
	if err != nil {
		return fmt.Errorf("correct or delete the policy %q, which could grant more in Consul: %w", p.Name, err)
	}
	if rules != p.Rules {
		omitted["Text of policies that Consul would read differently (replaced with the rules in effect)"]++
		p.Rules, p.Hash, p.ModifyIndex = rules, hashOf(p.Hash, rules), s.index
	}
	return nil
}

// rewriteValidPolicies keeps the denies in an export without a target version, which copies invalid policies as they are.
func (s *source) rewriteValidPolicies(omitted map[string]int) error {
	for _, p := range s.policies {
		if _, err := acl.ParseRules(p.Rules); err != nil {
			continue
		}
		if err := s.rewritePolicy(p, omitted); err != nil {
			return err
		}
	}
	return nil
}

// writeACLs writes all ACL data except OIDC auth methods and their binding rules, which need Consul Enterprise.
func (s *source) writeACLs(out *encoder) {
	oidc := map[string]bool{}
	for _, method := range s.authMethods {
		oidc[strings.ToLower(method.Name)] = method.Type == "oidc"
	}
	for _, token := range s.tokens {
		token.TemplatedPolicies = WithTemplateVariables(token.TemplatedPolicies)
		out.row(consulsnap.Token, out.fields(token))
	}
	for _, policy := range s.policies {
		out.row(consulsnap.Policy, out.fields(policy))
	}
	for _, role := range s.roles {
		role.TemplatedPolicies = WithTemplateVariables(role.TemplatedPolicies)
		row := out.fields(role)
		delete(row, "Roles") // Only tokens link to roles.
		out.row(consulsnap.Role, row)
	}
	for _, rule := range s.bindingRules {
		if oidc[strings.ToLower(rule.AuthMethod)] {
			out.omitted["Binding rules of OIDC auth methods"]++
			continue
		}
		out.row(consulsnap.BindingRule, out.fields(rule))
	}
	for _, method := range s.authMethods {
		if oidc[strings.ToLower(method.Name)] {
			out.omitted["OIDC auth methods (their tokens are exported)"]++
			continue
		}
		out.row(consulsnap.AuthMethod, out.fields(method))
	}
}
