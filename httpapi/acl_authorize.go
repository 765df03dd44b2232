package httpapi

import (
	"net/http"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
)

// maxAuthorizations limits the permissions that one request may check.
const maxAuthorizations = 64

type authorization struct {
	Resource acl.Resource
	Segment  string `json:",omitempty"`
	Access   acl.Access
}

// authorize handles POST /v1/internal/acl/authorize, which checks a batch of permissions.
func (h aclHandler) authorize(_ http.ResponseWriter, r *http.Request) (any, error) {
	az, err := h.datacenterAuthorizer(r)
	if err != nil {
		return nil, err
	}
	var requested []authorization
	if err := newBodyDecoder(http.MaxBytesReader(nil, r.Body, maxBody)).Decode(&requested); err != nil {
		return nil, badRequest("Failed to decode request body: " + err.Error())
	}
	if len(requested) > maxAuthorizations {
		return nil, rpc.Errorf(rpc.Invalid, "Refusing to process more than %d authorizations at once", maxAuthorizations)
	}
	decisions := []decision{}
	for _, a := range requested {
		switch {
		case !acl.Known(a.Resource, acl.Read):
			return nil, rpc.Errorf(rpc.Invalid, "Invalid ACL resource requested: %q", a.Resource)
		case !acl.Known(a.Resource, a.Access) && a.Access != acl.WriteAny:
			return nil, rpc.Errorf(rpc.Invalid, "Invalid access level for %s resource: %s", a.Resource, a.Access)
		}
		decisions = append(decisions, decision{a, az.Allow(a.Resource, a.Segment, a.Access)})
	}
	return decisions, nil
}

// datacenterAuthorizer resolves the request's token in the datacenter that ?dc names, where other policies may apply.
func (h aclHandler) datacenterAuthorizer(r *http.Request) (acl.Authorizer, error) {
	if dc := rpcHeader(r).Datacenter; dc == "" || dc == h.Datacenter {
		return h.authorizer(r)
	}
	resolution, err := call(h.Server, r, aclstore.ResolveMethod, &struct{}{})
	if err != nil {
		return nil, err
	}
	return resolution.Authorizer(h.ACLDefaults), nil
}
