package store

import "lictor/internal/foundation/consulversion"

// SplitFor returns the grants that a Consul version has, and the others as equivalent templated policies. It does not change g.
func (g *Grants) SplitFor(v consulversion.Version) (known Grants, lacking []TemplatedPolicy) {
	known = *g
	known.TemplatedPolicies = nil
	for _, p := range g.TemplatedPolicies {
		name := p.TemplateName
		if t := FindTemplate(name, p.TemplateID); t != nil {
			name = t.TemplateName
		}
		if v.Has(consulversion.Template(name)) {
			known.TemplatedPolicies = append(known.TemplatedPolicies, p)
		} else {
			lacking = append(lacking, p)
		}
	}
	if !v.Has(consulversion.NodeIdentities) {
		known.NodeIdentities = nil
		for _, n := range g.NodeIdentities {
			lacking = append(lacking, TemplatedPolicy{TemplateName: "builtin/node",
				TemplateVariables: &TemplateVariables{Name: n.NodeName}, Datacenters: []string{n.Datacenter}})
		}
	}
	return known, lacking
}
