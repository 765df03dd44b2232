package store

import (
	"context"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

//go:generate go tool msgp -o explain_gen.go -tests=false -io=false

// An ExplainRequest asks why a token has or lacks a permission.
type ExplainRequest struct {
	AccessorID string // "" means the caller's token
	Resource   string
	Name       string
	Access     string
}

// An Explanation is the response to an ExplainRequest. See acl.Decision for its fields.
type Explanation struct {
	AccessorID string
	Allowed    bool
	Deciding   string
	Policy     string
	Others     []PolicyRule `msg:"Others,allownil"`
	Default    string
	Needed     string
}

// A PolicyRule is the wire form of acl.PolicyRule.
type PolicyRule struct{ Policy, Rule string }

// Explain returns the rule and policy that decide a permission. It requires acl:read.
func (s *Service) Explain(_ context.Context, az acl.Authorizer, req *ExplainRequest) (*Explanation, error) {
	q := &acl.Permission{Resource: acl.Resource(req.Resource), Name: req.Name, Access: acl.Access(req.Access)}
	if !s.enforced() {
		return nil, acl.ErrDisabled
	}
	if !acl.Known(q.Resource, q.Access) {
		return nil, rpc.Errorf(rpc.Invalid, "unknown access %q or resource %q: resources are acl, agent, event, intention, key, keyring, mesh, node, operator, "+
			"peering, query, service and session; access types are read and write, and list for keys", q.Access, q.Resource)
	}
	if err := acl.Require(az, acl.ACL, "", acl.Read); err != nil {
		return nil, err
	}
	id := req.AccessorID
	if id == "" {
		id = az.Accessor()
	}
	if id == "" {
		id = AnonymousID
	}
	if !uuidPattern.MatchString(id) {
		return nil, errLookup("token")
	}
	tx := s.Log.DB().ReadUnwatched()
	t := tokenByAccessor(tx, id)
	if t == nil || t.Expired(time.Now()) {
		return nil, acl.ErrNoToken
	}
	policies := effectivePolicies(tx, &t.Grants, s.Datacenter)
	d := acl.Explain(sources(policies), withInherited(s.Defaults, s.InheritsDeny), q)
	e := &Explanation{AccessorID: t.AccessorID, Allowed: d.Allowed, Deciding: d.Deciding, Policy: d.Policy, Default: d.Default, Needed: d.Needed}
	for _, rule := range d.Others {
		e.Others = append(e.Others, PolicyRule(rule))
	}
	return e, nil
}
