package httpapi

import (
	"lictor/httpapi/spec"
	aclstore "lictor/internal/acl/store"
)

const tokenReadACL = "`acl:read`. Secrets are shown only with `acl:write`."

// onlyWithACLs makes routes respond with 401 while ACLs are disabled.
func onlyWithACLs(s *Server, routes []route) []route {
	for _, rt := range routes {
		for i := range rt.handlers {
			rt.handlers[i] = aclHandler{s}.ifEnabled(rt.handlers[i])
		}
	}
	return routes
}
func aclRoutes(s *Server) []route {
	h := aclHandler{s}
	tokens := tokenHandler{s}
	auth := authHandler{s}
	return onlyWithACLs(s, []route{
		on("/v1/acl/bootstrap", bind(put, h.bootstrap, spec.Operation{
			Summary:  "Create the first management token. This succeeds only once. The body is optional, and can choose the secret.",
			Features: spec.Datacenter,
			Request:  spec.Optional{Body: bootstrapRequest{}},
			Response: bootstrapToken{},
		})),
		on("/v1/acl/replication", bind(get, h.replication, spec.Operation{
			Summary:  "Read the status of ACL replication in a datacenter.",
			Features: spec.Datacenter,
			Response: aclstore.Replication{},
		})),
		on("/v1/acl/explain", bind(post, auth.explain, spec.Operation{
			Summary:    "Show the rule that decides an access for a token, and a rule that would grant it.",
			Permission: "`acl:read`.",
			Features:   spec.Datacenter,
			Request:    aclstore.ExplainRequest{},
			Response:   aclstore.Explanation{},
		})),
		on("/v1/internal/acl/authorize", bind(post, h.authorize, spec.Operation{
			Summary: "Check up to 64 permissions of the request's token. The access `write-any` asks whether any name that starts with `Segment` is " +
				"writable. With `dc`, that datacenter's policies and the local default policy apply.",
			Features: spec.Datacenter,
			Request:  []authorization{},
			Response: []decision{},
		})),
		on("/v1/agent/token/", bind(put, tokens.setAgentToken, spec.Operation{
			Path: "{kind}",
			Summary: "Set a token that this agent uses. The kind is `default`, `agent`, `agent_recovery`, `replication`, " +
				"`config_file_service_registration` or `dns`.",
			Permission: "`agent:write`.",
			Request:    agentToken{},
		})),
		on("/v1/acl/tokens", bind(get, tokens.list, spec.Operation{
			Summary:    "List tokens.",
			Permission: tokenReadACL,
			Features:   spec.Read,
			Params: []spec.Param{
				spec.String("policy", "Only tokens with this policy ID."),
				spec.String("role", "Only tokens with this role ID."),
				spec.String("authmethod", "Only tokens from this auth method."),
				spec.String("servicename", "Only tokens with this service identity."),
			},
			Response: []*aclstore.Token{},
		})),
		on("/v1/acl/token", bind(put, tokens.create, spec.Operation{
			Summary:    "Create a token. Link policies and roles by `ID` or `Name`.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Request:    tokenRequest{},
			Response:   aclstore.Token{},
		})),
		on("/v1/acl/token/self", bind(get, tokens.self, spec.Operation{
			Summary:  "Read the request's own token.",
			Features: spec.Read,
			Response: aclstore.Token{},
		})),
		on("/v1/acl/token/", bind(get, tokens.read, spec.Operation{
			Path:       "{accessor}",
			Summary:    "Read a token. Returns 403 if it does not exist.",
			Permission: tokenReadACL,
			Features:   spec.Read,
			Params:     []spec.Param{spec.Flag("expanded", "Include the token's policies and roles in full.")},
			Response:   aclstore.Token{},
			Variants:   []spec.Variant{{Status: 200, When: "With `expanded`", Body: expandedToken{}}},
		}), bind(put, tokens.update, spec.Operation{
			Path:       "{accessor}",
			Summary:    "Replace a token's description and links.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Request:    tokenRequest{},
			Response:   aclstore.Token{},
		}, spec.Operation{
			Path:       "{accessor}/clone",
			Summary:    "Create a token with the links of another. Only `Description` is taken from the body.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Request:    tokenRequest{},
			Response:   aclstore.Token{},
		}), bind(del, tokens.delete, spec.Operation{
			Path:       "{accessor}",
			Summary:    "Delete a token.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Response:   true,
		})),
		on("/v1/acl/policies", bind(get, h.policyList, spec.Operation{
			Summary:    "List policies, without their rules.",
			Permission: "`acl:read`.",
			Features:   spec.Read,
			Response:   []*aclstore.PolicyStub{},
		})),
		on("/v1/acl/policy", bind(put, h.policyCreate, spec.Operation{
			Summary:    "Create a policy. `Rules` is HCL or JSON text.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Request:    aclstore.Policy{},
			Response:   aclstore.Policy{},
		})),
		on("/v1/acl/policy/", bind(get, h.policyRead, spec.Operation{
			Path:       "{id}",
			Summary:    "Read a policy.",
			Permission: "`acl:read`.",
			Features:   spec.Read,
			Params:     []spec.Param{spec.Flag("warnings", "Also list the rules that are invalid or have no effect.")},
			Response:   reviewedPolicy{},
		}), bind(put, h.policyUpdate, spec.Operation{
			Path:       "{id}",
			Summary:    "Replace a policy.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Request:    aclstore.Policy{},
			Response:   aclstore.Policy{},
		}), bind(del, h.policyDelete, spec.Operation{
			Path:       "{id}",
			Summary:    "Delete a policy.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Response:   true,
		})),
		on("/v1/acl/policy/name/", bind(get, h.policyReadByName, spec.Operation{
			Path:       "{name}",
			Summary:    "Read a policy by name.",
			Permission: "`acl:read`.",
			Features:   spec.Read,
			Response:   aclstore.Policy{},
		})),
		on("/v1/acl/roles", bind(get, h.roleList, spec.Operation{
			Summary:    "List roles.",
			Permission: "`acl:read`.",
			Features:   spec.Read,
			Params:     []spec.Param{spec.String("policy", "Only roles with this policy ID.")},
			Response:   []*aclstore.Role{},
		})),
		on("/v1/acl/role", bind(put, h.roleCreate, spec.Operation{
			Summary:    "Create a role.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Request:    aclstore.Role{},
			Response:   aclstore.Role{},
		})),
		on("/v1/acl/role/", bind(get, h.roleRead, spec.Operation{
			Path:       "{id}",
			Summary:    "Read a role.",
			Permission: "`acl:read`.",
			Features:   spec.Read,
			Response:   aclstore.Role{},
		}), bind(put, h.roleUpdate, spec.Operation{
			Path:       "{id}",
			Summary:    "Replace a role.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Request:    aclstore.Role{},
			Response:   aclstore.Role{},
		}), bind(del, h.roleDelete, spec.Operation{
			Path:       "{id}",
			Summary:    "Delete a role.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Response:   true,
		})),
		on("/v1/acl/role/name/", bind(get, h.roleReadByName, spec.Operation{
			Path:       "{name}",
			Summary:    "Read a role by name.",
			Permission: "`acl:read`.",
			Features:   spec.Read,
			Response:   aclstore.Role{},
		})),
		on("/v1/acl/templated-policies", bind(get, h.templateList, spec.Operation{
			Summary:    "List the built-in policy templates by name.",
			Permission: "`acl:read`.",
			Response:   map[string]*aclstore.Template{},
		})),
		on("/v1/acl/templated-policy/name/", bind(get, h.templateRead, spec.Operation{
			Path:       "{name}",
			Summary:    "Read a policy template, such as `builtin/service`.",
			Permission: "`acl:read`.",
			Response:   aclstore.Template{},
		})),
		on("/v1/acl/templated-policy/preview/", bind(post, h.templatePreview, spec.Operation{
			Path:       "{name}",
			Summary:    "Show the policy that a template yields for the variables in the body.",
			Permission: "`acl:read`.",
			Request:    spec.Optional{Body: aclstore.TemplateVariables{}},
			Response:   aclstore.Policy{},
		})),
	})
}

func authRoutes(s *Server) []route {
	h := authHandler{s}
	return onlyWithACLs(s, []route{
		on("/v1/acl/auth-methods", bind(get, h.methodList, spec.Operation{
			Summary:    "List auth methods, without their configuration.",
			Permission: "`acl:read`.",
			Features:   spec.Read,
			Response:   []*aclstore.AuthMethodStub{},
		})),
		on("/v1/acl/auth-method", bind(put, h.methodCreate, spec.Operation{
			Summary:    "Create an auth method. The keys of `Config` depend on `Type`: see [Auth methods](../operations/login.md).",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Request:    aclstore.AuthMethod{},
			Response:   aclstore.AuthMethod{},
		})),
		on("/v1/acl/auth-method/", bind(get, h.methodRead, spec.Operation{
			Path:       "{name}",
			Summary:    "Read an auth method.",
			Permission: "`acl:read`.",
			Features:   spec.Read,
			Response:   aclstore.AuthMethod{},
		}), bind(put, h.methodUpdate, spec.Operation{
			Path:       "{name}",
			Summary:    "Replace an auth method.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Request:    aclstore.AuthMethod{},
			Response:   aclstore.AuthMethod{},
		}), bind(del, h.methodDelete, spec.Operation{
			Path:       "{name}",
			Summary:    "Delete an auth method with its binding rules and tokens.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Response:   true,
		})),
		on("/v1/acl/binding-rules", bind(get, h.ruleList, spec.Operation{
			Summary:    "List binding rules.",
			Permission: "`acl:read`.",
			Features:   spec.Read,
			Params:     []spec.Param{spec.String("authmethod", "Only the rules of this auth method.")},
			Response:   []*aclstore.BindingRule{},
		})),
		on("/v1/acl/binding-rule", bind(put, h.ruleCreate, spec.Operation{
			Summary:    "Create a binding rule, which grants permissions to the logins that its `Selector` matches.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Request:    aclstore.BindingRule{},
			Response:   aclstore.BindingRule{},
		})),
		on("/v1/acl/binding-rule/", bind(get, h.ruleRead, spec.Operation{
			Path:       "{id}",
			Summary:    "Read a binding rule.",
			Permission: "`acl:read`.",
			Features:   spec.Read,
			Response:   aclstore.BindingRule{},
		}), bind(put, h.ruleUpdate, spec.Operation{
			Path:       "{id}",
			Summary:    "Replace a binding rule.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Request:    aclstore.BindingRule{},
			Response:   aclstore.BindingRule{},
		}), bind(del, h.ruleDelete, spec.Operation{
			Path:       "{id}",
			Summary:    "Delete a binding rule.",
			Permission: "`acl:write`.",
			Features:   spec.Datacenter,
			Response:   true,
		})),
		on("/v1/acl/login", bind(post, h.login, spec.Operation{
			Summary:  "Exchange a credential that an auth method accepts for a token.",
			Features: spec.Datacenter,
			Request:  aclstore.Login{},
			Response: aclstore.Token{},
		})),
		on("/v1/acl/logout", bind(post, h.logout, spec.Operation{
			Summary:  "Delete the request's own token, which must come from a login.",
			Features: spec.Datacenter,
			Response: true,
		})),
		on("/v1/acl/oidc/auth-url", bind(post, h.oidcAuthURL, spec.Operation{
			Summary:  "Start an OIDC login. Send the user's browser to the returned URL.",
			Features: spec.Datacenter,
			Request:  aclstore.OIDCStart{},
			Response: aclstore.OIDCAddress{},
		})),
		on("/v1/acl/oidc/callback", bind(post, h.oidcCallback, spec.Operation{
			Summary:  "Finish an OIDC login with the `state`, `code` and `iss` parameters of the provider's redirect.",
			Features: spec.Datacenter,
			Request:  aclstore.OIDCCallback{},
			Response: aclstore.Token{},
		})),
		on("/v1/internal/ui/oidc-auth-methods", bind(get, h.oidcMethods, spec.Operation{
			Summary:  "List the names of the OIDC auth methods, for a login form.",
			Features: spec.Datacenter,
			Response: []*aclstore.OIDCMethodName{},
		})),
	})
}
