package store

import "lictor/internal/acl"

// Definitions are policies and roles outside a state store, such as those that a command has read over HTTP.
type Definitions struct {
	datacenter string
	policies   map[string]*Policy
	roles      map[string]*Role
}

// NewDefinitions indexes policies and roles for use in one datacenter.
func NewDefinitions(datacenter string, policies []*Policy, roles []*Role) *Definitions {
	d := &Definitions{datacenter: datacenter, policies: map[string]*Policy{}, roles: map[string]*Role{}}
	for _, p := range policies {
		d.policies[p.ID] = p
	}
	for _, r := range roles {
		d.roles[r.ID] = r
	}
	return d
}

// Compile returns the permissions that a token with these grants has. It ignores links to unknown policies and roles.
func (d *Definitions) Compile(g *Grants, defaults acl.Defaults) *acl.PolicySet {
	findPolicy := func(id string) *Policy { return d.policies[id] }
	findRole := func(id string) *Role { return d.roles[id] }
	return acl.NewPolicySet(sources(g.expand(d.datacenter, findPolicy, findRole)), defaults)
}
