package acl

import (
	"encoding/json"
	"strings"

	aclstore "lictor/internal/acl/store"

	"lictor/cmd/lictor/cli"
)

// heading starts a list entry and indents its fields.
func (s *formatter) heading(name string) {
	s.line("%s:", name)
	s.pad = "   "
}

// formatter builds the text output for ACL objects.
type formatter struct {
	text strings.Builder
	meta bool
	pad  string
}

func (s *formatter) line(format string, args ...any) { s.block(cli.Textf(format, args...)) }

// block prints a text that may have several lines, such as rules.
func (s *formatter) block(text string) {
	s.text.WriteString(cli.PrintableLines(strings.TrimRight(s.pad+text, " \t") + "\n"))
}

func (s *formatter) field(name string, value any) { s.line("%-18s%v", name+":", value) }

func (s *formatter) metadata(hash []byte, created, modified uint64) {
	if !s.meta {
		return
	}
	if hash != nil {
		s.line("%-18s%x", "Hash:", hash)
	}
	s.field("Create Index", created)
	s.field("Modify Index", modified)
}

func datacenterList(datacenters []string) string {
	if len(datacenters) == 0 {
		return "all"
	}
	return strings.Join(datacenters, ", ")
}

// grants prints the policies, roles and identities of a token or role.
func (s *formatter) grants(g *aclstore.Grants) {
	links := func(title string, all []aclstore.Link) {
		if len(all) > 0 {
			s.line("%s:", title)
		}
		for _, l := range all {
			s.line("   %s - %s", l.ID, l.Name)
		}
	}
	links("Policies", g.Policies)
	links("Roles", g.Roles)
	if len(g.ServiceIdentities) > 0 {
		s.line("Service Identities:")
	}
	for _, i := range g.ServiceIdentities {
		s.line("   %s (Datacenters: %s)", i.ServiceName, datacenterList(i.Datacenters))
	}
	if len(g.NodeIdentities) > 0 {
		s.line("Node Identities:")
	}
	for _, n := range g.NodeIdentities {
		s.line("   %s (Datacenter: %s)", n.NodeName, n.Datacenter)
	}
	if len(g.TemplatedPolicies) > 0 {
		s.line("Templated Policies:")
	}
	for _, t := range g.TemplatedPolicies {
		s.line("   %s", t.TemplateName)
		if t.TemplateVariables != nil {
			s.line("      Name: %s", t.TemplateVariables.Name)
		}
		s.line("      Datacenters: %s", datacenterList(t.Datacenters))
	}
}

func (s *formatter) policy(p *aclstore.Policy) {
	s.field("ID", p.ID)
	s.field("Name", p.Name)
	s.field("Description", p.Description)
	s.field("Datacenters", strings.Join(p.Datacenters, ", "))
	s.metadata(p.Hash, p.CreateIndex, p.ModifyIndex)
	s.line("Rules:")
	s.block(p.Rules)
}

func (s *formatter) role(r *aclstore.Role) {
	s.field("ID", r.ID)
	s.field("Name", r.Name)
	s.roleBody(r)
}

func (s *formatter) roleBody(r *aclstore.Role) {
	s.field("Description", r.Description)
	s.metadata(r.Hash, r.CreateIndex, r.ModifyIndex)
	s.grants(&r.Grants)
}

func (s *formatter) token(t *aclstore.Token) {
	s.tokenBody(t)
	s.grants(&t.Grants)
}

func (s *formatter) tokenBody(t *aclstore.Token) {
	s.field("AccessorID", t.AccessorID)
	s.field("SecretID", t.SecretID)
	s.field("Description", t.Description)
	s.field("Local", t.Local)
	if t.AuthMethod != "" {
		s.field("Auth Method", t.AuthMethod+" (Namespace: )")
	}
	s.field("Create Time", t.CreateTime.Time())
	if t.ExpirationTime != 0 {
		s.field("Expiration Time", t.ExpirationTime.Time())
	}
	s.metadata(t.Hash, t.CreateIndex, t.ModifyIndex)
}

func (s *formatter) method(m *aclstore.AuthMethod) {
	s.field("Name", m.Name)
	s.field("Type", m.Type)
	s.methodBody(m)
	if m.MaxTokenTTL > 0 {
		s.field("MaxTokenTTL", m.MaxTokenTTL)
	}
	if m.TokenLocality != "" {
		s.field("TokenLocality", m.TokenLocality)
	}
	s.metadata(nil, m.CreateIndex, m.ModifyIndex)
	if len(m.Config) > 0 {
		var config any
		if json.Unmarshal(m.Config, &config) == nil {
			if text, err := json.MarshalIndent(config, "", "  "); err == nil {
				s.line("Config:")
				s.block(string(text))
			}
		}
	}
}

func (s *formatter) methodBody(m *aclstore.AuthMethod) {
	if m.DisplayName != "" {
		s.field("DisplayName", m.DisplayName)
	}
	s.field("Description", m.Description)
}

func (s *formatter) rule(r *aclstore.BindingRule) {
	s.field("ID", r.ID)
	s.ruleBody(r)
}

func (s *formatter) ruleBody(r *aclstore.BindingRule) {
	s.field("AuthMethod", r.AuthMethod)
	s.field("Description", r.Description)
	s.field("BindType", r.BindType)
	s.field("BindName", r.BindName)
	if r.BindVars != nil {
		s.line("BindVars:")
		s.line("   Name: %s", r.BindVars.Name)
	}
	s.field("Selector", r.Selector)
	s.metadata(nil, r.CreateIndex, r.ModifyIndex)
}
