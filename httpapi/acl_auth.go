package httpapi

import (
	"net/http"
	"time"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
)

// decodeAuthMethod decodes an auth method from the request body.
func decodeAuthMethod(r *http.Request) (aclstore.AuthMethod, error) {
	type plain aclstore.AuthMethod
	var body struct {
		MaxTokenTTL     jsonDuration
		TokenNameFormat string // ignored, like the Name of a token
		plain
	}
	err := decodeACL(r, "Auth Method decoding failed", &body)
	m := aclstore.AuthMethod(body.plain)
	m.MaxTokenTTL = time.Duration(body.MaxTokenTTL)
	return m, err
}

// authHandler serves ACL auth methods, binding rules, login, logout and explain.
type authHandler struct{ *Server }

// methodCreate handles PUT /v1/acl/auth-method.
func (h authHandler) methodCreate(_ http.ResponseWriter, r *http.Request) (any, error) {
	m, err := decodeAuthMethod(r)
	if err != nil {
		return nil, err
	}
	return call(h.Server, r, aclstore.SetAuthMethodMethod, &aclstore.AuthMethodChange{Method: m})
}

// methodRead handles GET /v1/acl/auth-method/NAME.
func (h authHandler) methodRead(w http.ResponseWriter, r *http.Request) (any, error) {
	name, err := pathSuffix(r, "/v1/acl/auth-method/", "Missing auth method name")
	if err != nil {
		return nil, err
	}
	return readRow(h.Server, w, r, aclstore.AuthMethodQuery, aclstore.Named{Name: name}, "Requested auth method does not exist: ACL not found")
}

// methodUpdate handles PUT /v1/acl/auth-method/NAME.
func (h authHandler) methodUpdate(_ http.ResponseWriter, r *http.Request) (any, error) {
	name, err := pathSuffix(r, "/v1/acl/auth-method/", "Missing auth method name")
	if err != nil {
		return nil, err
	}
	m, err := decodeAuthMethod(r)
	if err != nil {
		return nil, err
	}
	if m.Name != "" && m.Name != name {
		return nil, badRequest("Auth method name in URL and payload do not match")
	}
	m.Name = name
	return call(h.Server, r, aclstore.SetAuthMethodMethod, &aclstore.AuthMethodChange{Method: m})
}

// methodDelete handles DELETE /v1/acl/auth-method/NAME.
func (h authHandler) methodDelete(_ http.ResponseWriter, r *http.Request) (any, error) {
	name, err := pathSuffix(r, "/v1/acl/auth-method/", "Missing auth method name")
	if err != nil {
		return nil, err
	}
	existed, err := call(h.Server, r, aclstore.DeleteAuthMethodMethod, &aclstore.ByName{Name: name})
	return deleteResponse(existed, err, "auth method")
}

// methodList handles GET /v1/acl/auth-methods.
func (h authHandler) methodList(w http.ResponseWriter, r *http.Request) (any, error) {
	return serveList(h.Server, w, r, aclstore.AuthMethodsQuery, aclstore.ListAuthMethods{})
}

// ruleCreate handles PUT /v1/acl/binding-rule.
func (h authHandler) ruleCreate(_ http.ResponseWriter, r *http.Request) (any, error) {
	var c aclstore.BindingRuleChange
	if err := decodeACL(r, "BindingRule decoding failed", &c.Rule); err != nil {
		return nil, err
	}
	if c.Rule.ID != "" {
		return nil, badRequest("Cannot specify the ID when creating a new binding rule")
	}
	return call(h.Server, r, aclstore.SetBindingRuleMethod, &c)
}

// ruleRead handles GET /v1/acl/binding-rule/ID.
func (h authHandler) ruleRead(w http.ResponseWriter, r *http.Request) (any, error) {
	id, err := pathSuffix(r, "/v1/acl/binding-rule/", "Missing binding rule ID")
	if err != nil {
		return nil, err
	}
	return readRow(h.Server, w, r, aclstore.BindingRuleQuery, aclstore.Named{ID: id}, "Requested binding rule does not exist: ACL not found")
}

// ruleUpdate handles PUT /v1/acl/binding-rule/ID.
func (h authHandler) ruleUpdate(_ http.ResponseWriter, r *http.Request) (any, error) {
	id, err := pathSuffix(r, "/v1/acl/binding-rule/", "Missing binding rule ID")
	if err != nil {
		return nil, err
	}
	var c aclstore.BindingRuleChange
	if err := decodeACL(r, "BindingRule decoding failed", &c.Rule); err != nil {
		return nil, err
	}
	if c.Rule.ID != "" && c.Rule.ID != id {
		return nil, badRequest("BindingRule ID in URL and payload do not match")
	}
	c.Rule.ID = id
	return call(h.Server, r, aclstore.SetBindingRuleMethod, &c)
}

// ruleDelete handles DELETE /v1/acl/binding-rule/ID.
func (h authHandler) ruleDelete(_ http.ResponseWriter, r *http.Request) (any, error) {
	id, err := pathSuffix(r, "/v1/acl/binding-rule/", "Missing binding rule ID")
	if err != nil {
		return nil, err
	}
	existed, err := call(h.Server, r, aclstore.DeleteBindingRuleMethod, &aclstore.ByID{ID: id})
	return deleteResponse(existed, err, "binding rule")
}

// ruleList handles GET /v1/acl/binding-rules.
func (h authHandler) ruleList(w http.ResponseWriter, r *http.Request) (any, error) {
	return serveList(h.Server, w, r, aclstore.BindingRulesQuery, aclstore.ListBindingRules{AuthMethod: parameters(r).Get("authmethod")})
}

// login handles POST /v1/acl/login.
func (h authHandler) login(_ http.ResponseWriter, r *http.Request) (any, error) {
	return callUnauthenticated(h.Server, r, aclstore.LoginMethod)
}

// oidcMethods handles GET /v1/internal/ui/oidc-auth-methods. It ignores the request's token, which may have expired.
func (h authHandler) oidcMethods(_ http.ResponseWriter, r *http.Request) (any, error) {
	return aclstore.ListOIDCMethod.Call(r.Context(), h.Caller, rpc.Header{Datacenter: rpcHeader(r).Datacenter}, &struct{}{})
}

// oidcAuthURL handles POST /v1/acl/oidc/auth-url.
func (h authHandler) oidcAuthURL(_ http.ResponseWriter, r *http.Request) (any, error) {
	return callUnauthenticated(h.Server, r, aclstore.StartOIDCMethod)
}

// oidcCallback handles POST /v1/acl/oidc/callback.
func (h authHandler) oidcCallback(_ http.ResponseWriter, r *http.Request) (any, error) {
	return callUnauthenticated(h.Server, r, aclstore.FinishOIDCMethod)
}

// callUnauthenticated calls a login RPC with the decoded request body. It ignores the request's token.
func callUnauthenticated[In, Out any](s *Server, r *http.Request, method rpc.Method[In, Out]) (any, error) {
	var in In
	if err := newBodyDecoder(http.MaxBytesReader(nil, r.Body, maxBody)).Decode(&in); err != nil {
		return nil, badRequest("Failed to decode request body: " + err.Error())
	}
	return method.Call(r.Context(), s.Caller, rpc.Header{Datacenter: rpcHeader(r).Datacenter}, &in)
}

// logout handles POST /v1/acl/logout.
func (h authHandler) logout(_ http.ResponseWriter, r *http.Request) (any, error) {
	if requestToken(r) == "" {
		return nil, &statusError{http.StatusUnauthorized, "Supplied token does not exist"}
	}
	return call(h.Server, r, aclstore.LogoutMethod, &struct{}{})
}

// explain handles POST /v1/acl/explain, which reports the policy rule behind an authorization decision.
func (h authHandler) explain(_ http.ResponseWriter, r *http.Request) (any, error) {
	var q aclstore.ExplainRequest
	if err := decodeACL(r, "Request decode failed", &q); err != nil {
		return nil, err
	}
	return call(h.Server, r, aclstore.ExplainMethod, &q)
}
