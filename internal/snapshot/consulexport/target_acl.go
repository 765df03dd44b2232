package consulexport

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/consulversion"
)

const (
	serviceTemplate = "builtin/service"
	nodeTemplate    = "builtin/node"
)

// A grantConverter replaces the grants that the target lacks with ordinary policies.
type grantConverter struct {
	*downgrade
	levels       map[string]policyLevels // of every policy, by ID
	rolesByID    map[string]*aclstore.Role
	policiesByID map[string]*aclstore.Policy
}

// policyLevels holds a policy's mesh and operator rules. Zero means no rule.
type policyLevels struct {
	mesh, operator acl.Level
	scoped         bool // applies only in some datacenters
}

// convertGrants converts all policies, roles and tokens. A changed one gets a new hash and index, so that secondaries replicate it.
func (d *downgrade) convertGrants() error {
	c := &grantConverter{d, map[string]policyLevels{}, map[string]*aclstore.Role{}, map[string]*aclstore.Policy{}}
	for _, p := range d.policies {
		if err := d.rewritePolicy(p, d.omitted); err != nil {
			return err
		}
		c.indexPolicy(p)
	}
	for _, role := range d.roles {
		c.rolesByID[role.ID] = role
		if changed, err := c.convert(&role.Grants); err != nil {
			return fmt.Errorf("role %s: %w", role.Name, err)
		} else if changed {
			role.Hash, role.ModifyIndex = hashOf(role.Hash, d.version.String()), d.index
		}
	}
	for _, token := range d.tokens {
		if changed, err := c.convert(&token.Grants); err != nil {
			return fmt.Errorf("token %s: %w", token.AccessorID, err)
		} else if changed {
			token.Hash, token.ModifyIndex = hashOf(token.Hash, d.version.String()), d.index
		}
	}
	return nil
}

// hashOf hashes strings, and lists of strings or bytes.
func hashOf(parts ...any) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return sum[:]
}

func (c *grantConverter) indexPolicy(p *aclstore.Policy) {
	levels := policyLevels{scoped: len(p.Datacenters) > 0}
	rules, _ := acl.ParseRules(p.Rules) // convertGrants has replaced invalid rules
	for _, rule := range rules {
		switch rule.Resource {
		case acl.Mesh:
			levels.mesh = rule.Level
		case acl.Operator:
			levels.operator = rule.Level
		}
	}
	if levels.mesh != 0 && levels.mesh != levels.operator && !c.version.Has(consulversion.MeshACLRule) {
		c.omitted["mesh rules of policies (the operator rule applies)"]++
	}
	c.policiesByID[p.ID], c.levels[p.ID] = p, levels
}

func (c *grantConverter) convert(g *aclstore.Grants) (changed bool, err error) {
	known, replaced := g.SplitFor(c.version)
	if n := len(g.TemplatedPolicies) - len(known.TemplatedPolicies); n > 0 {
		c.omitted["Templated policies (replaced with equivalent policies or service identities)"] += n
	}
	if n := len(g.NodeIdentities) - len(known.NodeIdentities); n > 0 {
		c.omitted["Node identities (replaced with equivalent policies)"] += n
	}
	*g = known
	for _, t := range replaced {
		if err := c.replaceTemplate(g, t); err != nil {
			return false, err
		}
	}
	if !c.version.Has(consulversion.MeshACLRule) && c.restrictsMesh(g) {
		c.omitted["Operator access of tokens and roles with a stricter mesh rule (denied)"]++
		c.link(g, "mesh-rule", `operator = "deny"`, nil)
		return true, nil
	}
	return len(replaced) > 0, nil
}

func (c *grantConverter) replaceTemplate(g *aclstore.Grants, t aclstore.TemplatedPolicy) error {
	template := aclstore.FindTemplate(t.TemplateName, t.TemplateID)
	if template == nil {
		return fmt.Errorf("unknown templated policy %q: remove it", t.TemplateName)
	}
	rendered, err := template.Preview(t.TemplateVariables, t.Datacenters)
	if err != nil {
		return err
	}
	// An identity also works in a secondary datacenter, where replication deletes the policies that the primary lacks.
	if template.TemplateName == serviceTemplate {
		g.ServiceIdentities = append(g.ServiceIdentities, aclstore.ServiceIdentity{ServiceName: t.TemplateVariables.Name, Datacenters: t.Datacenters})
		return nil
	}
	c.link(g, strings.TrimPrefix(template.TemplateName, "builtin/"), rendered.Rules, t.Datacenters)
	return nil
}

// link adds a policy to g, and creates it if necessary. The ID derives from the content, so the exports of all datacenters agree.
func (c *grantConverter) link(g *aclstore.Grants, label, rules string, datacenters []string) {
	hash := hashOf(rules, datacenters)
	for ; ; hash = hashOf(hash) {
		id := uuid.NewSHA1(uuid.Nil, hash).String()
		p := c.policiesByID[id]
		if p == nil {
			p = &aclstore.Policy{ID: id, Name: "exported-" + label + "-" + id, Rules: rules, Datacenters: datacenters, Hash: hash,
				Description: "Created by a snapshot export, in place of a feature of later Consul versions", CreateIndex: c.index, ModifyIndex: c.index}
			c.policies = append(c.policies, p)
			c.indexPolicy(p)
		}
		if p.Rules != rules || !slices.Equal(p.Datacenters, datacenters) {
			continue // created by an earlier export, and edited since
		}
		if !slices.ContainsFunc(g.Policies, func(l aclstore.Link) bool { return l.ID == id }) {
			g.Policies = append(g.Policies, aclstore.Link{ID: id, Name: p.Name})
		}
		return
	}
}

// restrictsMesh reports whether a mesh rule of g may be stricter than the operator rule, which older versions apply in its place.
// Without an operator rule, the default policy applies, which may be allow.
func (c *grantConverter) restrictsMesh(g *aclstore.Grants) bool {
	links := slices.Clone(g.Policies)
	for _, l := range g.Roles {
		if role := c.rolesByID[l.ID]; role != nil {
			links = append(links, role.Policies...)
		}
	}
	var mesh, operator acl.Level
	for _, l := range links {
		p := c.levels[l.ID] // A scoped rule counts only where it argues for the restriction.
		if !p.scoped || p.mesh != acl.LevelWrite {
			mesh = max(mesh, p.mesh)
		}
		if !p.scoped || p.operator == acl.LevelWrite {
			operator = max(operator, p.operator)
		}
	}
	return (mesh == acl.LevelRead || mesh == acl.LevelDeny) && operator != mesh && operator != acl.LevelDeny
}

// convertLogins leaves out the auth methods that the target lacks. It disables a method, by leaving out all its binding rules,
// if its tokens would not expire or would miss one rule's grant, which may hold a deny.
func (d *downgrade) convertLogins() {
	types := map[string]consulversion.Feature{"jwt": consulversion.JWTAuthMethod, "aws-iam": consulversion.AWSIAMAuthMethod}
	disabled := map[string]string{} // the reason, by method
	for _, rule := range d.bindingRules {
		if !d.convertBindingRule(rule) {
			disabled[strings.ToLower(rule.AuthMethod)] = "with a rule of type " + rule.BindType
		}
	}
	d.authMethods = slices.DeleteFunc(d.authMethods, func(m *aclstore.AuthMethod) bool {
		if !d.version.Has(types[m.Type]) {
			disabled[strings.ToLower(m.Name)] = "of type " + m.Type
			d.omitted["Auth methods of type "+m.Type+" (their tokens are exported)"]++
			return true
		}
		if m.MaxTokenTTL != 0 && !d.version.Has(consulversion.AuthMethodTokenOptions) {
			disabled[strings.ToLower(m.Name)] = "with MaxTokenTTL"
		}
		return false
	})
	d.bindingRules = slices.DeleteFunc(d.bindingRules, func(rule *aclstore.BindingRule) bool {
		reason, drop := disabled[strings.ToLower(rule.AuthMethod)]
		if drop {
			d.omitted["All binding rules of auth methods "+reason+" (login is denied)"]++
		}
		return drop
	})
}

// convertBindingRule reports whether the target has the rule, or an identity to bind in place of its templated policy.
func (d *downgrade) convertBindingRule(rule *aclstore.BindingRule) bool {
	switch rule.BindType {
	case "node":
		return d.version.Has(consulversion.NodeIdentities)
	case "policy":
		return d.version.Has(consulversion.PolicyBindingRules)
	case "templated-policy":
		if d.version.Has(consulversion.Template(rule.BindName)) {
			return true
		}
		hasIdentity := rule.BindName == serviceTemplate || (rule.BindName == nodeTemplate && d.version.Has(consulversion.NodeIdentities))
		if !hasIdentity || rule.BindVars == nil {
			return false
		}
		d.omitted["Templated policies of binding rules (replaced with service or node identities)"]++
		rule.BindType, rule.BindName, rule.BindVars = strings.TrimPrefix(rule.BindName, "builtin/"), rule.BindVars.Name, nil
	}
	return true
}
