package store

import (
	"cmp"
	"slices"
	"strings"

	"lictor/internal/state"
)

// normalizeGrants resolves links and validates identities and templated policies. holder is "token" or "role", for errors.
// The stored identities stay valid: enrollment and auto_config issue them for node names that the API rejects.
func normalizeGrants(tx *state.Tx, g *Grants, holder string, stored ...NodeIdentity) error {
	var err error
	if g.Policies, err = resolveLinks(g.Policies, "policy", func(l Link) (Link, bool) {
		p := policyByName(tx, l.Name)
		if l.ID != "" {
			p = Policies.Get(tx, strings.ToLower(l.ID))
		}
		if p == nil {
			return l, false
		}
		return Link{p.ID, p.Name}, true
	}); err != nil {
		return err
	}
	if g.Roles, err = resolveLinks(g.Roles, "role", func(l Link) (Link, bool) {
		r := roleByName(tx, l.Name)
		if l.ID != "" {
			r = Roles.Get(tx, strings.ToLower(l.ID))
		}
		if r == nil {
			return l, false
		}
		return Link{r.ID, r.Name}, true
	}); err != nil {
		return err
	}
	if err := normalizeServiceIdentities(g, holder); err != nil {
		return err
	}
	if err := normalizeNodeIdentities(g, holder, stored...); err != nil {
		return err
	}
	return normalizeTemplates(g)
}

// A missingLink is the error for a link to a nonexistent policy or role.
type missingLink struct{ error }

func (m missingLink) Unwrap() error { return m.error }

// nameLinks gives the links that have only an ID the names that they have in old, for the error about a deleted policy or role.
func (g *Grants) nameLinks(old Grants) {
	g.Policies = withNames(g.Policies, old.Policies)
	g.Roles = withNames(g.Roles, old.Roles)
}

func withNames(links, old []Link) []Link {
	names := map[string]string{}
	for _, l := range old {
		names[l.ID] = l.Name
	}
	links = slices.Clone(links)
	for i, l := range links {
		links[i].Name = cmp.Or(l.Name, names[strings.ToLower(l.ID)])
	}
	return links
}

// resolveLinks fills in IDs and names and removes duplicates.
func resolveLinks(links []Link, kind string, find func(Link) (Link, bool)) ([]Link, error) {
	var out []Link
	for _, l := range links {
		found, ok := find(l)
		switch {
		case !ok && l.ID != "" && l.Name != "":
			return nil, missingLink{errorf("No such ACL %s with ID %q: the %[1]s %.128[3]q may have been deleted; remove it, or link it by name", kind, l.ID, l.Name)}
		case !ok && l.ID != "":
			return nil, missingLink{errorf("No such ACL %s with ID %q", kind, l.ID)}
		case !ok:
			return nil, missingLink{errorf("No such ACL %s with name %q", kind, l.Name)}
		}
		if !slices.ContainsFunc(out, func(o Link) bool { return o.ID == found.ID }) {
			out = append(out, found)
		}
	}
	return out, nil
}

func normalizeServiceIdentities(g *Grants, holder string) error {
	for i := range g.ServiceIdentities {
		s := &g.ServiceIdentities[i]
		switch {
		case s.ServiceName == "":
			return errorf("Service identity is missing the service name field on this %s", holder)
		case len(s.ServiceName) > 256 || !identityName.MatchString(s.ServiceName):
			return errorf("Service identity %q has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed", s.ServiceName)
		}
		if len(s.Datacenters) == 0 {
			s.Datacenters = nil
		}
	}
	g.ServiceIdentities = mergeServiceIdentities(g.ServiceIdentities)
	return nil
}

// mergeServiceIdentities sorts identities by name and merges duplicates, taking the union of their datacenters.
func mergeServiceIdentities(all []ServiceIdentity) []ServiceIdentity {
	var joined []ServiceIdentity
	for _, s := range slices.SortedStableFunc(slices.Values(all), func(a, b ServiceIdentity) int { return strings.Compare(a.ServiceName, b.ServiceName) }) {
		if len(joined) == 0 || joined[len(joined)-1].ServiceName != s.ServiceName {
			joined = append(joined, s)
			continue
		}
		last := &joined[len(joined)-1]
		if last.Datacenters == nil || s.Datacenters == nil {
			last.Datacenters = nil // all datacenters
			continue
		}
		last.Datacenters = slices.Compact(slices.Sorted(slices.Values(slices.Concat(last.Datacenters, s.Datacenters))))
	}
	return joined
}

func normalizeNodeIdentities(g *Grants, holder string, stored ...NodeIdentity) error {
	for _, n := range g.NodeIdentities {
		switch {
		case slices.Contains(stored, n):
		case n.NodeName == "":
			return errorf("Node identity is missing the node name field on this %s", holder)
		case n.Datacenter == "":
			return errorf("Node identity is missing the datacenter field on this %s", holder)
		case len(n.NodeName) > 256 || !identityName.MatchString(n.NodeName):
			return errorf("Node identity %q has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed", n.NodeName)
		}
	}
	if len(g.NodeIdentities) == 0 {
		g.NodeIdentities = nil
	}
	return nil
}

func normalizeTemplates(g *Grants) error {
	for i := range g.TemplatedPolicies {
		p := &g.TemplatedPolicies[i]
		t := FindTemplate(p.TemplateName, p.TemplateID)
		switch {
		case p.TemplateName == "" && p.TemplateID == "":
			return errorf("templated policy is missing the template name field on this token")
		case t == nil:
			return errorf("no such ACL templated policy with Name %q", p.TemplateName)
		case t.named && p.TemplateVariables == nil:
			return errorf("validation error for templated policy %q: 1 error occurred:\n\t* Invalid type. Expected: object, given: null\n\n", t.TemplateName)
		case t.named && p.TemplateVariables.Name == "":
			return errorf("validation error for templated policy %q: 1 error occurred:\n\t* name is required\n\n", t.TemplateName)
		}
		if err := t.check(p.TemplateVariables); err != nil {
			return errorf("validation error for templated policy: %q: %s", t.TemplateName, err)
		}
		p.TemplateID, p.TemplateName = t.id, t.TemplateName
		if !t.named {
			p.TemplateVariables = nil
		}
		if len(p.Datacenters) == 0 {
			p.Datacenters = nil
		}
	}
	if len(g.TemplatedPolicies) == 0 {
		g.TemplatedPolicies = nil
	}
	return nil
}
