package store

import (
	"context"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

//go:generate go tool msgp -o explain_gen.go -tests=false -io=false

// A ExplainRequest is whether a token has an access, and why.
type ExplainRequest struct {
	AccessorID string // "" is the caller's own
	Resource   string
	Name       string
	Access     string
}

// An Explanation answers a Question.
type Explanation struct {
	AccessorID string
	Allowed    bool
	// Deciding is the rule that decides, in the words of rules; "" if none does and Default holds. Without a Policy it is a
	// setting of the agents.
	Deciding string
	Policy   string // the name of the policy that has it
	// Others are further rules about this name, that the deciding one has put aside.
	Others  []PolicyRule `msg:"Others,allownil"`
	Default string       // what holds where no rule speaks
	// Needed are rules that would give the access; "" if there is nothing to add, or nothing that helps: deny wins.
	Needed string
}

// An PolicyRule is a rule of a policy.
type PolicyRule struct{ Policy, Rule string }

// Explain tells which rule of which policy decides an access. Who may not read ACLs may ask about its own token.
func (s *Service) Explain(_ context.Context, az acl.Authorizer, question *ExplainRequest) (*Explanation, error) {
	q := &acl.Permission{Resource: acl.Resource(question.Resource), Name: question.Name, Access: acl.Access(question.Access)}
	if !s.Enabled {
		return nil, acl.ErrDisabled
	}
	if !acl.Known(q.Resource, q.Access) {
		return nil, rpc.Errorf(rpc.Invalid, "there is no access %q to a resource %q: resources are acl, agent, event, intention, key, keyring, mesh, node, operator, "+
			"peering, query, service and session; accesses are read and write, and list for keys", q.Access, q.Resource)
	}
	if err := acl.Require(az, acl.ACL, "", acl.Read); err != nil {
		return nil, err
	}
	id := question.AccessorID
	if id == "" {
		id = az.Accessor()
	}
	if id == "" {
		id = AnonymousID
	}
	if !uuidPattern.MatchString(id) {
		return nil, errLookup("token")
	}
	tx := s.Log.DB().Read().Unwatched()
	t := tokenOf(tx, id)
	if t == nil || t.Expired(time.Now()) {
		return nil, errNoToken
	}
	policies := policiesOf(tx, &t.Grants, s.Datacenter)
	d := acl.Explain(sources(policies), s.Defaults, q)
	e := &Explanation{AccessorID: t.AccessorID, Allowed: d.Allowed, Deciding: d.Deciding, Policy: d.Policy, Default: d.Default, Needed: d.Needed}
	for _, rule := range d.Others {
		e.Others = append(e.Others, PolicyRule(rule))
	}
	return e, nil
}
