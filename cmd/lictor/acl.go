package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"lictor/cmd/lictor/client"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
)

// aclCommand holds the connection and output flags that the ACL commands share.
type aclCommand struct {
	*report
	client *client.Client
	meta   bool
}

func (c *console) aclFlags(fs *flag.FlagSet) *aclCommand {
	return &aclCommand{report: c.reportFlags(fs)}
}

// objectFlags declares the flags of commands that print ACL objects, including -meta.
func objectFlags(c *console, fs *flag.FlagSet) *aclCommand {
	a := c.aclFlags(fs)
	fs.BoolVar(&a.meta, "meta", false, "Include the hash and Raft indexes in the output.")
	return a
}

// connect validates the arguments and flags, and sets a.client.
func (a *aclCommand) connect(args []string) (err error) {
	a.client, err = a.open(args)
	return err
}

func noMergeFlag(fs *flag.FlagSet) *bool {
	return fs.Bool("no-merge", false, "Clear the fields that no flag sets, instead of keeping their current values.")
}

// heading starts a list entry and indents its fields.
func (s *sheet) heading(name string) {
	s.line("%s:", name)
	s.pad = "   "
}

// print writes v as JSON, or calls pretty for text output.
func (a *aclCommand) print(v any, pretty func(*sheet)) error {
	return a.report.print(v, func() {
		s := &sheet{meta: a.meta}
		pretty(s)
		a.console.printf("%s", s.text.String())
	})
}

// send sends in as a JSON request body and decodes the response into out.
func send(ctx context.Context, cl *client.Client, method, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return cl.Call(ctx, client.Request{Method: method, Path: path, Body: bytes.NewReader(body)}, out)
}

// sheet builds the text output for ACL objects.
type sheet struct {
	text strings.Builder
	meta bool
	pad  string
}

func (s *sheet) line(format string, args ...any) {
	s.text.WriteString(strings.TrimRight(s.pad+fmt.Sprintf(format, args...), " \t") + "\n")
}

func (s *sheet) field(name string, value any) { s.line("%-18s%v", name+":", value) }

func (s *sheet) figures(hash []byte, created, modified uint64) {
	if !s.meta {
		return
	}
	if hash != nil {
		s.line("%-18s%x", "Hash:", hash)
	}
	s.field("Create Index", created)
	s.field("Modify Index", modified)
}

func everywhere(datacenters []string) string {
	if len(datacenters) == 0 {
		return "all"
	}
	return strings.Join(datacenters, ", ")
}

// grants prints the policies, roles and identities of a token or role.
func (s *sheet) grants(g *aclstore.Grants) {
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
		s.line("   %s (Datacenters: %s)", i.ServiceName, everywhere(i.Datacenters))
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
		s.line("      Datacenters: %s", everywhere(t.Datacenters))
	}
}

func (s *sheet) policy(p *aclstore.Policy) {
	s.field("ID", p.ID)
	s.field("Name", p.Name)
	s.field("Description", p.Description)
	s.field("Datacenters", strings.Join(p.Datacenters, ", "))
	s.figures(p.Hash, p.CreateIndex, p.ModifyIndex)
	s.line("Rules:")
	s.line("%s", p.Rules)
}

func (s *sheet) role(r *aclstore.Role) {
	s.field("ID", r.ID)
	s.field("Name", r.Name)
	s.roleBody(r)
}

func (s *sheet) roleBody(r *aclstore.Role) {
	s.field("Description", r.Description)
	s.figures(r.Hash, r.CreateIndex, r.ModifyIndex)
	s.grants(&r.Grants)
}

func (s *sheet) token(t *aclstore.Token) {
	s.tokenBody(t)
	s.grants(&t.Grants)
}

func (s *sheet) tokenBody(t *aclstore.Token) {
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
	s.figures(t.Hash, t.CreateIndex, t.ModifyIndex)
}

func newACLBootstrap(fs *flag.FlagSet, c *console) runFunc {
	a := c.aclFlags(fs)
	return func(ctx context.Context, args []string) error {
		var secret struct {
			BootstrapSecret string `json:",omitempty"`
		}
		if len(args) == 1 {
			text, err := c.content(args[0])
			if err != nil {
				return failf("Error reading provided token: %w", err)
			}
			secret.BootstrapSecret = strings.TrimSpace(text)
			args = nil
		}
		if err := a.connect(args); err != nil {
			return err
		}
		var t aclstore.Token
		if err := send(ctx, a.client, http.MethodPut, "/v1/acl/bootstrap", secret, &t); err != nil {
			return failf("Failed ACL bootstrapping: %w", err)
		}
		return a.print(&t, func(s *sheet) { s.token(&t) })
	}
}

// agentTokens maps the TYPE argument of set-agent-token to its API name.
var agentTokens = map[string]string{"default": "default", "agent": "agent", "recovery": "agent_recovery", "agent_recovery": "agent_recovery",
	"master": "agent_recovery", "replication": "replication", "config_file_service_registration": "config_file_service_registration", "dns": "dns"}

func newACLSetAgentToken(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	return func(ctx context.Context, args []string) error {
		switch len(args) {
		case 0:
			return failf("Error! Missing TYPE and TOKEN arguments")
		case 1:
			return failf("Error! Missing TOKEN argument")
		case 2:
		default:
			return failf("Error! Too many arguments: expected 2 got %d", len(args))
		}
		name := agentTokens[args[0]]
		if name == "" {
			return failf("Unknown token type")
		}
		cl, err := cn.client()
		if err != nil {
			return err
		}
		if err := cl.Put(ctx, "/v1/agent/token/"+name, nil, struct{ Token string }{args[1]}); err != nil {
			return failf("Failed to set ACL token %q: %w", args[0], err)
		}
		c.printf("ACL token %q set successfully\n", args[0])
		return nil
	}
}

// named identifies an ACL object by ID, ID prefix or name.
type namedRow struct{ id, name string }

func (n *namedRow) flags(fs *flag.FlagSet, what string) {
	fs.StringVar(&n.id, "id", "", "The `ID` of the "+what+", or a unique prefix of it.")
	fs.StringVar(&n.name, "name", "", "The `name` of the "+what+".")
}

func (n *namedRow) check() error {
	if n.id == "" && n.name == "" {
		return failf("Must specify either the -id or -name parameters")
	}
	return nil
}

func newACLPolicyCreate(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	var p aclstore.Policy
	fs.StringVar(&p.Name, "name", "", "The `name` of the new policy.")
	fs.StringVar(&p.Description, "description", "", "Description `text`.")
	rules := fs.String("rules", "", "Policy `rules` in HCL or JSON. Use @FILE to read a file, or - for standard input.")
	fs.Var((*list)(&p.Datacenters), "valid-datacenter", "Restrict the policy to this `datacenter`. May be repeated. Default: all datacenters.")
	return func(ctx context.Context, args []string) error {
		if p.Name == "" {
			return usagef("Missing required '-name' flag")
		}
		err := a.connect(args)
		if err != nil {
			return err
		}
		if p.Rules, err = c.data(*rules); err != nil {
			return failf("Error loading rules: %w", err)
		}
		return policyResource.create(ctx, a, policyForm(&p))
	}
}

// printPolicy prints a policy and warns about its rules. The JSON output always includes Datacenters.
func (a *aclCommand) printPolicy(p *aclstore.Policy) error {
	warnings := acl.RuleWarnings(p.Rules)
	if _, err := acl.ParseRules(p.Rules); err != nil {
		warnings = append(warnings, err.Error())
	}
	for _, warning := range warnings {
		a.console.warnf("Warning: policy %q: %s\n", p.Name, warning)
	}
	shown := struct {
		ID, Name, Description, Rules string
		Datacenters                  []string
		Hash                         []byte
		CreateIndex, ModifyIndex     uint64
	}{p.ID, p.Name, p.Description, p.Rules, p.Datacenters, p.Hash, p.CreateIndex, p.ModifyIndex}
	return a.print(shown, func(s *sheet) { s.policy(p) })
}

// policyForm returns the request body for a policy write.
func policyForm(p *aclstore.Policy) any {
	return struct {
		ID, Name, Description, Rules string
		Datacenters                  []string `json:",omitempty"`
	}{p.ID, p.Name, p.Description, p.Rules, p.Datacenters}
}

func newACLPolicyRead(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	var n namedRow
	n.flags(fs, "policy")
	return func(ctx context.Context, _ []string) error {
		if err := n.check(); err != nil {
			return err
		}
		err := a.connect(nil)
		if err != nil {
			return err
		}
		path, what := "/v1/acl/policy/name/"+n.name, n.name
		if n.id != "" {
			if what, err = policyResource.resolve(ctx, a.client, n); err != nil {
				return err
			}
			path = "/v1/acl/policy/" + what
		}
		var p aclstore.Policy
		if err := a.client.Get(ctx, path, nil, &p); n.id == "" && client.NotFound(err) {
			return failf("Error policy not found: %s", what)
		} else if err != nil {
			return failf("Error reading policy %q: %w", what, err)
		}
		return a.printPolicy(&p)
	}
}

func newACLPolicyList(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	return listCommand(a, policyResource, nil, identity[*aclstore.PolicyStub], func(s *sheet, p *aclstore.PolicyStub) {
		s.heading(p.Name)
		s.field("ID", p.ID)
		s.field("Description", p.Description)
		s.field("Datacenters", strings.Join(p.Datacenters, ", "))
		s.figures(p.Hash, p.CreateIndex, p.ModifyIndex)
	})
}

func newACLPolicyUpdate(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	var n namedRow
	n.flags(fs, "policy")
	var description, rules optional[string]
	var datacenters list
	fs.Var(text(&description), "description", "Description `text`.")
	fs.Var(text(&rules), "rules", "Policy `rules` in HCL or JSON. Use @FILE to read a file, or - for standard input.")
	fs.Var(&datacenters, "valid-datacenter", "Restrict the policy to this `datacenter`. May be repeated.")
	noMerge := noMergeFlag(fs)
	return func(ctx context.Context, args []string) error {
		if err := n.check(); err != nil {
			return err
		}
		if err := a.connect(args); err != nil {
			return err
		}
		id, err := policyResource.resolve(ctx, a.client, n)
		if err != nil {
			return err
		}
		var p aclstore.Policy
		if err := a.client.Get(ctx, "/v1/acl/policy/"+id, nil, &p); err != nil {
			return failf("Error reading policy %q: %w", id, err)
		}
		if *noMerge {
			p = aclstore.Policy{ID: id, Name: p.Name}
		}
		if n.id != "" && n.name != "" {
			p.Name = n.name
		}
		p.Description = description.or(p.Description)
		if rules.set {
			if p.Rules, err = c.data(rules.value); err != nil {
				return failf("Error loading data source: %w", err)
			}
		}
		if len(datacenters) > 0 {
			p.Datacenters = datacenters
		}
		return policyResource.update(ctx, a, id, policyForm(&p))
	}
}

func newACLPolicyDelete(fs *flag.FlagSet, c *console) runFunc {
	return policyResource.deleteCommand(fs, c)
}

func newACLRoleDelete(fs *flag.FlagSet, c *console) runFunc {
	return roleResource.deleteCommand(fs, c)
}

// timeText formats a duration for the API. Zero becomes "".
func timeText(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

// only returns a query with one parameter, or nil if the value is empty.
func only(name, value string) url.Values {
	if value == "" {
		return nil
	}
	return url.Values{name: {value}}
}
