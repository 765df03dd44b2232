package httpapi

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
)

// A span is a duration that is read from a text or from a number of nanoseconds.
type span time.Duration

// UnmarshalJSON reads it.
func (d *span) UnmarshalJSON(b []byte) error {
	var text string
	if json.Unmarshal(b, &text) != nil {
		var n int64
		err := json.Unmarshal(b, &n)
		*d = span(n)
		return err
	}
	if text == "" {
		return nil
	}
	v, err := time.ParseDuration(text)
	*d = span(v)
	return err
}

// decodeToken reads a token as clients send it.
func decodeToken(r *http.Request) (aclstore.Token, error) {
	var form struct {
		ExpirationTTL span
		aclstore.Token
	}
	err := decodeACL(r, "Token decoding failed", &form)
	form.Token.ExpirationTTL = time.Duration(form.ExpirationTTL)
	return form.Token, err
}

// tokenHandler serves ACL tokens and agent tokens.
type tokenHandler struct{ *Server }

// create handles PUT /v1/acl/token.
func (h tokenHandler) create(_ http.ResponseWriter, r *http.Request) (any, error) {
	t, err := decodeToken(r)
	if err != nil {
		return nil, err
	}
	return call(h.Server, r, aclstore.SetTokenMethod, &aclstore.TokenChange{Token: t, Create: true})
}

// read handles GET /v1/acl/token/ACCESSOR.
func (h tokenHandler) read(w http.ResponseWriter, r *http.Request) (any, error) {
	id, err := rest(r, "/v1/acl/token/", "Missing token AccessorID")
	if err != nil {
		return nil, err
	}
	found, err := readRow(h.Server, w, r, aclstore.TokenQuery, aclstore.OneToken{AccessorID: id, Expanded: parameters(r).Has("expanded")}, acl.ErrNoToken.Error())
	if err != nil {
		return nil, err
	}
	if !found.Expanded {
		return &found.Token, nil
	}
	policies, roles := found.ExpandedPolicies, found.ExpandedRoles
	if policies == nil {
		policies = []*aclstore.Policy{}
	}
	if roles == nil {
		roles = []*aclstore.Role{}
	}
	return struct {
		*aclstore.Token
		ExpandedPolicies                                           []*aclstore.Policy
		ExpandedRoles                                              []*aclstore.Role
		NamespaceDefaultPolicyIDs, NamespaceDefaultRoleIDs         []string
		AgentACLDefaultPolicy, AgentACLDownPolicy, ResolvedByAgent string
	}{&found.Token, policies, roles, nil, nil, h.DefaultPolicy, h.DownPolicy, h.Node}, nil
}

// self handles GET /v1/acl/token/self. A valid token that is missing from this datacenter is read from the primary datacenter,
// because token replication may be disabled or lagging.
func (h tokenHandler) self(w http.ResponseWriter, r *http.Request) (any, error) {
	missing := acl.ErrNoToken.Error()
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	t, err := readRowWith(h.Server, w, r, aclstore.SelfQuery, opts, aclstore.Self{}, missing)
	if h.Primary != "" && opts.Datacenter == "" && errors.Is(err, acl.ErrNoToken) && !h.tokenRejected(r) {
		opts.Datacenter = h.Primary
		t, err = readRowWith(h.Server, w, r, aclstore.SelfQuery, opts, aclstore.Self{}, missing)
	}
	if errors.Is(err, acl.ErrNotFound) {
		err = &statusError{http.StatusForbidden, missing}
	}
	return t, err
}

// tokenRejected reports whether the request's token is known to be invalid.
func (h tokenHandler) tokenRejected(r *http.Request) bool {
	_, err := h.authorizer(r)
	return rpc.CodeOf(err) == rpc.PermissionDenied
}

// update handles PUT /v1/acl/token/ACCESSOR and PUT /v1/acl/token/ACCESSOR/clone.
func (h tokenHandler) update(_ http.ResponseWriter, r *http.Request) (any, error) {
	id, err := rest(r, "/v1/acl/token/", "Missing token AccessorID")
	if err != nil {
		return nil, err
	}
	t, err := decodeToken(r)
	if err != nil {
		return nil, err
	}
	if of, clone := strings.CutSuffix(id, "/clone"); clone {
		return call(h.Server, r, aclstore.CloneTokenMethod, &aclstore.Clone{AccessorID: of, Description: t.Description})
	}
	if t.AccessorID != "" && t.AccessorID != id {
		return nil, badRequest("Token Accessor ID in URL and payload do not match")
	}
	t.AccessorID = id
	return call(h.Server, r, aclstore.SetTokenMethod, &aclstore.TokenChange{Token: t})
}

// delete handles DELETE /v1/acl/token/ACCESSOR.
func (h tokenHandler) delete(_ http.ResponseWriter, r *http.Request) (any, error) {
	id, err := rest(r, "/v1/acl/token/", "Missing token AccessorID")
	if err != nil {
		return nil, err
	}
	was, err := call(h.Server, r, aclstore.DeleteTokenMethod, &aclstore.ByID{ID: id})
	return removed(was, err, "token")
}

// list handles GET /v1/acl/tokens.
func (h tokenHandler) list(w http.ResponseWriter, r *http.Request) (any, error) {
	q := parameters(r)
	return readList(h.Server, w, r, aclstore.TokensQuery, aclstore.ListTokens{Policy: q.Get("policy"), Role: q.Get("role"),
		AuthMethod: q.Get("authmethod"), ServiceName: q.Get("servicename")})
}

// setAgentToken handles PUT /v1/agent/token/NAME.
func (h tokenHandler) setAgentToken(w http.ResponseWriter, r *http.Request) (any, error) {
	if err := h.require(r, acl.Agent, h.Node, acl.Write); err != nil {
		return nil, err
	}
	var body struct{ Token string }
	if err := decode(r, &body, nil); err != nil {
		return nil, err
	}
	return done(w, h.SetToken(strings.TrimPrefix(r.URL.Path, "/v1/agent/token/"), body.Token))
}
