package consulexport

import (
	"slices"
	"strings"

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
