package acl

import (
	"slices"
	"strings"

	aclstore "lictor/internal/acl/store"
)

// expansion prints a token's effective policies and roles with their rules.
type expansion struct {
	*formatter
	policies []*aclstore.Policy
	roles    []*aclstore.Role
}

// indent runs print with one more level of indentation.
func (e *expansion) indent(print func()) {
	pad := e.pad
	e.pad += "\t"
	print()
	e.pad = pad
}

// section prints a heading and n items, or nothing if n is zero.
func (e *expansion) section(title string, n int, part func(i int)) {
	if n == 0 {
		return
	}
	e.line("%s:", title)
	e.indent(func() {
		for i := range n {
			part(i)
		}
	})
}

func (e *expansion) grants(g *aclstore.Grants) {
	e.section("Policies", len(g.Policies), func(i int) {
		e.line("Policy Name: %s", g.Policies[i].Name)
		e.policy(g.Policies[i].ID)
	})
	e.section("Service Identities", len(g.ServiceIdentities), func(i int) {
		s := g.ServiceIdentities[i]
		e.line("Name: %s (Datacenters: %s)", s.ServiceName, datacenterList(s.Datacenters))
		e.template("builtin/service", &aclstore.TemplateVariables{Name: s.ServiceName})
	})
	e.section("Node Identities", len(g.NodeIdentities), func(i int) {
		n := g.NodeIdentities[i]
		e.line("Name: %s (Datacenter: %s)", n.NodeName, n.Datacenter)
		e.template("builtin/node", &aclstore.TemplateVariables{Name: n.NodeName})
	})
	e.section("Templated Policies", len(g.TemplatedPolicies), func(i int) {
		t := g.TemplatedPolicies[i]
		e.line("Name: %s (Datacenters: %s)", t.TemplateName, datacenterList(t.Datacenters))
		e.template(t.TemplateName, t.TemplateVariables)
	})
	e.section("Roles", len(g.Roles), func(i int) {
		e.line("Role Name: %s", g.Roles[i].Name)
		at := slices.IndexFunc(e.roles, func(r *aclstore.Role) bool { return r.ID == g.Roles[i].ID })
		if at < 0 {
			return
		}
		e.indent(func() {
			e.line("ID: %s", e.roles[at].ID)
			e.line("Description: %s", e.roles[at].Description)
			e.grants(&e.roles[at].Grants)
		})
	})
}

// template prints the policy that a template generates. It is rendered here, because the IDs of generated policies in the
// response differ between Consul and Lictor.
func (e *expansion) template(name string, v *aclstore.TemplateVariables) {
	t := aclstore.FindTemplate(name, "")
	if t == nil {
		return
	}
	e.indent(func() {
		generated, err := t.Preview(v, nil)
		if err != nil {
			e.line("Rules: unknown (%s)", err)
			return
		}
		e.rules(generated)
	})
}

// policy prints a policy if it applies in the agent's datacenter.
func (e *expansion) policy(id string) {
	at := slices.IndexFunc(e.policies, func(p *aclstore.Policy) bool { return p.ID == id })
	if at < 0 {
		return
	}
	e.indent(func() {
		e.line("ID: %s", id)
		e.rules(e.policies[at])
	})
}

func (e *expansion) rules(p *aclstore.Policy) {
	e.line("Description: %s", p.Description)
	e.line("Rules:")
	e.indent(func() {
		for rule := range strings.SplitSeq(strings.TrimSpace(p.Rules), "\n") {
			e.block(rule)
		}
	})
	e.line("")
}

// agentDefaults prints the settings of the agent that resolved the token, in Consul's output format.
func (e *expansion) agentDefaults(agent, defaultPolicy, downPolicy string) {
	e.line("=== Start of Authorizer Layer 2: Agent Configuration Defaults (Inherited) ===")
	e.line("Description: Defined at request-time by the agent that resolves the ACL token; other agents may have different configuration defaults")
	e.line("Resolved By Agent: %q\n", agent)
	e.line("Default Policy: %s", defaultPolicy)
	e.line("\tDescription: Backstop rule used if no preceding layer has a matching rule (refer to default_policy option in agent configuration)\n")
	e.line("Down Policy: %s", downPolicy)
	e.line("\tDescription: Defines what to do if this Token's information cannot be read from the primary_datacenter (refer to down_policy option in agent configuration)")
}
