package main

import (
	aclstore "lictor/internal/acl/store"
)

// What -format=json prints has the fields of Consul's API client. They differ from those of the API in the templates' variables.

// variables are aclstore.TemplateVariables.
type variables struct{ Name string }

// A templatedPolicy is an aclstore.TemplatedPolicy.
type templatedPolicy struct {
	TemplateName      string
	TemplateVariables *variables `json:",omitempty"`
	Datacenters       []string   `json:",omitempty"`
}

func templatedPolicies(all []aclstore.TemplatedPolicy) []templatedPolicy {
	var out []templatedPolicy
	for _, p := range all {
		out = append(out, templatedPolicy{p.TemplateName, (*variables)(p.TemplateVariables), p.Datacenters})
	}
	return out
}

// The fields that are named here are written in the place of those of the row.
type (
	tokenForm struct {
		*aclstore.Token
		TemplatedPolicies []templatedPolicy `json:",omitempty"`
	}
	roleForm struct {
		*aclstore.Role
		TemplatedPolicies []templatedPolicy `json:",omitempty"`
	}
	ruleForm struct {
		*aclstore.BindingRule
		BindVars *variables `json:",omitempty"`
	}
)

func formToken(t *aclstore.Token) tokenForm {
	return tokenForm{t, templatedPolicies(t.TemplatedPolicies)}
}
func formRole(r *aclstore.Role) roleForm        { return roleForm{r, templatedPolicies(r.TemplatedPolicies)} }
func formRule(r *aclstore.BindingRule) ruleForm { return ruleForm{r, (*variables)(r.BindVars)} }

// formMethod is an auth method of a list, which has no configuration.
func formMethod(m *aclstore.AuthMethod) *aclstore.AuthMethodStub {
	return &aclstore.AuthMethodStub{Name: m.Name, Type: m.Type, DisplayName: m.DisplayName, Description: m.Description,
		MaxTokenTTL: timeText(m.MaxTokenTTL), TokenLocality: m.TokenLocality, CreateIndex: m.CreateIndex, ModifyIndex: m.ModifyIndex}
}

// forms makes a list of rows ready to be printed.
func forms[R, F any](rows []R, form func(R) F) []F {
	out := make([]F, len(rows))
	for i, r := range rows {
		out[i] = form(r)
	}
	return out
}
