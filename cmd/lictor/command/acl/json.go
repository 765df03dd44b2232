package acl

import (
	aclstore "lictor/internal/acl/store"
)

// -format=json uses the field names of Consul's API client, which differ from the HTTP API's for template variables.

type variables struct{ Name string }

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

// The explicit fields of these types shadow those of the embedded object.
type (
	tokenJSON struct {
		*aclstore.Token
		TemplatedPolicies []templatedPolicy `json:",omitempty"`
	}
	roleJSON struct {
		*aclstore.Role
		TemplatedPolicies []templatedPolicy `json:",omitempty"`
	}
	ruleJSON struct {
		*aclstore.BindingRule
		BindVars *variables `json:",omitempty"`
	}
)

func tokenToJSON(t *aclstore.Token) tokenJSON {
	return tokenJSON{t, templatedPolicies(t.TemplatedPolicies)}
}
func roleToJSON(r *aclstore.Role) roleJSON {
	return roleJSON{r, templatedPolicies(r.TemplatedPolicies)}
}
func ruleToJSON(r *aclstore.BindingRule) ruleJSON { return ruleJSON{r, (*variables)(r.BindVars)} }

// methodStub returns the list entry for an auth method, which omits its configuration.
func methodStub(m *aclstore.AuthMethod) *aclstore.AuthMethodStub {
	return &aclstore.AuthMethodStub{Name: m.Name, Type: m.Type, DisplayName: m.DisplayName, Description: m.Description,
		MaxTokenTTL: durationText(m.MaxTokenTTL), TokenLocality: m.TokenLocality, CreateIndex: m.CreateIndex, ModifyIndex: m.ModifyIndex}
}

func convertAll[R, F any](rows []R, form func(R) F) []F {
	out := make([]F, len(rows))
	for i, r := range rows {
		out[i] = form(r)
	}
	return out
}
