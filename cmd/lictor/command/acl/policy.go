package acl

import (
	"context"
	"flag"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/apiclient"
)

// NewPolicyCreate implements "lictor acl policy create".
func NewPolicyCreate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	var p aclstore.Policy
	fs.StringVar(&p.Name, "name", "", "The `name` of the new policy.")
	fs.StringVar(&p.Description, "description", "", "Description `text`.")
	rules := fs.String("rules", "", "Policy `rules` in HCL or JSON. Use @FILE to read a file, or - for standard input.")
	fs.Var((*cli.List)(&p.Datacenters), "valid-datacenter", "Restrict the policy to this `datacenter`. May be repeated. Default: all datacenters.")
	return func(ctx context.Context, args []string) error {
		if p.Name == "" {
			return cli.Usagef("Missing required '-name' flag")
		}
		err := a.connect(args)
		if err != nil {
			return err
		}
		if p.Rules, err = c.Data(*rules); err != nil {
			return cli.Failf("Error loading rules: %w", err)
		}
		return policyResource.create(ctx, a, policyRequest(&p))
	}
}

// printPolicy prints a policy and warns about its rules. The JSON output always includes Datacenters.
func (a *command) printPolicy(p *aclstore.Policy) error {
	for _, warning := range acl.StoredRuleWarnings(p.Rules) {
		a.Console.Warnf("Warning: policy %q: %s\n", p.Name, warning)
	}
	shown := struct {
		ID, Name, Description, Rules string
		Datacenters                  []string
		Hash                         []byte
		CreateIndex, ModifyIndex     uint64
	}{p.ID, p.Name, p.Description, p.Rules, p.Datacenters, p.Hash, p.CreateIndex, p.ModifyIndex}
	return a.print(shown, func(s *formatter) { s.policy(p) })
}

// policyRequest returns the request body for a policy write.
func policyRequest(p *aclstore.Policy) any {
	return struct {
		ID, Name, Description, Rules string
		Datacenters                  []string `json:",omitempty"`
	}{p.ID, p.Name, p.Description, p.Rules, p.Datacenters}
}

// NewPolicyRead implements "lictor acl policy read".
func NewPolicyRead(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	var n objectRef
	n.flags(fs, "policy")
	return func(ctx context.Context, _ []string) error {
		if err := n.check(); err != nil {
			return err
		}
		err := a.connect(nil)
		if err != nil {
			return err
		}
		path, ref := "/v1/acl/policy/name/"+n.name, n.name
		if n.id != "" {
			if ref, err = policyResource.resolve(ctx, a.client, n); err != nil {
				return err
			}
			path = "/v1/acl/policy/" + ref
		}
		var p aclstore.Policy
		if err := a.client.Get(ctx, path, nil, &p); n.id == "" && apiclient.NotFound(err) {
			return cli.Failf("Error policy not found: %s", ref)
		} else if err != nil {
			return cli.Failf("Error reading policy %q: %w", ref, err)
		}
		return a.printPolicy(&p)
	}
}

// NewPolicyList implements "lictor acl policy list".
func NewPolicyList(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	return listCommand(a, policyResource, nil, identity[*aclstore.PolicyStub], func(s *formatter, p *aclstore.PolicyStub) {
		s.heading(p.Name)
		s.field("ID", p.ID)
		s.field("Description", p.Description)
		s.field("Datacenters", strings.Join(p.Datacenters, ", "))
		s.metadata(p.Hash, p.CreateIndex, p.ModifyIndex)
	})
}

// NewPolicyUpdate implements "lictor acl policy update".
func NewPolicyUpdate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	var n objectRef
	n.flags(fs, "policy")
	var description, rules cli.Optional[string]
	var datacenters cli.List
	fs.Var(cli.StringValue(&description), "description", "Description `text`.")
	fs.Var(cli.StringValue(&rules), "rules", "Policy `rules` in HCL or JSON. Use @FILE to read a file, or - for standard input.")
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
			return cli.Failf("Error reading policy %q: %w", id, err)
		}
		if *noMerge {
			p = aclstore.Policy{ID: id, Name: p.Name}
		}
		if n.id != "" && n.name != "" {
			p.Name = n.name
		}
		p.Description = description.Or(p.Description)
		if rules.IsSet {
			if p.Rules, err = c.Data(rules.Value); err != nil {
				return cli.Failf("Error loading data source: %w", err)
			}
		}
		if len(datacenters) > 0 {
			p.Datacenters = datacenters
		}
		return policyResource.update(ctx, a, id, policyRequest(&p))
	}
}

// NewPolicyDelete implements "lictor acl policy delete".
func NewPolicyDelete(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return policyResource.deleteCommand(fs, c)
}
