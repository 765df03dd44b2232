package acl

import (
	"context"
	"flag"
	"net/url"

	"lictor/cmd/lictor/cli"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/apiclient"
)

type ruleFlags struct {
	description, selector, kind, name cli.Optional[string]
	variables                         cli.Pairs
}

func (f *ruleFlags) add(fs *flag.FlagSet) {
	f.variables = cli.Pairs{}
	fs.Var(cli.StringValue(&f.description), "description", "Description `text`.")
	fs.Var(cli.StringValue(&f.selector), "selector", "Apply the rule only to identities that match this `expression`. Default: all identities.")
	fs.Var(cli.StringValue(&f.kind), "bind-type", "Binding `type`: service, node, role, policy or templated-policy.")
	fs.Var(cli.StringValue(&f.name), "bind-name", "The `name` to bind. Use ${...} to insert identity attributes.")
	fs.Var(f.variables, "bind-vars", "Templated policy variable, as `name=VALUE`.")
}

func (f *ruleFlags) apply(r *aclstore.BindingRule) error {
	r.Description, r.Selector = f.description.Or(r.Description), f.selector.Or(r.Selector)
	r.BindType, r.BindName = f.kind.Or(r.BindType), f.name.Or(r.BindName)
	for key, value := range f.variables {
		if key != "name" && key != "Name" {
			return cli.Failf("-bind-vars: unknown variable %q: only name is supported", key)
		}
		r.BindVars = &aclstore.TemplateVariables{Name: value}
	}
	return nil
}

// NewRuleCreate implements "lictor acl binding-rule create".
func NewRuleCreate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	var f ruleFlags
	var r aclstore.BindingRule
	fs.StringVar(&r.AuthMethod, "method", "", "The `name` of the auth method that the rule applies to.")
	f.add(fs)
	return func(ctx context.Context, args []string) error {
		switch {
		case r.AuthMethod == "":
			return cli.Usagef("Missing required '-method' flag")
		case f.kind.Value == "":
			return cli.Usagef("Missing required '-bind-type' flag")
		case f.name.Value == "":
			return cli.Usagef("Missing required '-bind-name' flag")
		}
		if err := f.apply(&r); err != nil {
			return err
		}
		if err := a.connect(args); err != nil {
			return err
		}
		return ruleResource.create(ctx, a, &r)
	}
}

// NewRuleRead implements "lictor acl binding-rule read".
func NewRuleRead(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	id := fs.String("id", "", "Binding rule `ID` or unique ID prefix.")
	return func(ctx context.Context, _ []string) error {
		if *id == "" {
			return cli.Failf("Must specify the -id parameter.")
		}
		if err := a.connect(nil); err != nil {
			return err
		}
		fullID, err := ruleResource.resolve(ctx, a.client, objectRef{id: *id})
		if err != nil {
			return err
		}
		var r aclstore.BindingRule
		if err := a.client.Get(ctx, "/v1/acl/binding-rule/"+fullID, nil, &r); apiclient.NotFound(err) {
			return cli.Failf("Binding rule not found with ID %q", fullID)
		} else if err != nil {
			return cli.Failf("Error reading binding rule %q: %w", fullID, err)
		}
		return ruleResource.print(a, &r)
	}
}

// NewRuleList implements "lictor acl binding-rule list".
func NewRuleList(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	method := fs.String("method", "", "List only the rules of the auth method with this `name`.")
	query := func() url.Values { return queryParam("authmethod", *method) }
	return listCommand(a, ruleResource, query, ruleToJSON, func(s *formatter, r *aclstore.BindingRule) {
		s.heading(r.ID)
		s.ruleBody(r)
	})
}

// NewRuleUpdate implements "lictor acl binding-rule update".
func NewRuleUpdate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	var f ruleFlags
	id := fs.String("id", "", "Binding rule `ID` or unique ID prefix.")
	f.add(fs)
	noMerge := noMergeFlag(fs)
	return func(ctx context.Context, args []string) error {
		if *id == "" {
			return cli.Failf("Cannot update a binding rule without specifying the -id parameter")
		}
		if err := a.connect(args); err != nil {
			return err
		}
		fullID, err := ruleResource.resolve(ctx, a.client, objectRef{id: *id})
		if err != nil {
			return err
		}
		var r aclstore.BindingRule
		if err := a.client.Get(ctx, "/v1/acl/binding-rule/"+fullID, nil, &r); apiclient.NotFound(err) {
			return cli.Failf("Binding rule not found with ID %q", fullID)
		} else if err != nil {
			return cli.Failf("Error when retrieving current binding rule: %w", err)
		}
		if *noMerge {
			r = aclstore.BindingRule{ID: r.ID, AuthMethod: r.AuthMethod}
		}
		if err := f.apply(&r); err != nil {
			return err
		}
		return ruleResource.update(ctx, a, fullID, &r)
	}
}

// NewRuleDelete implements "lictor acl binding-rule delete".
func NewRuleDelete(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	id := fs.String("id", "", "Binding rule `ID` or unique ID prefix.")
	return func(ctx context.Context, args []string) error {
		if *id == "" {
			return cli.Failf("Must specify the -id parameter")
		}
		if err := c.IgnoreNonFlags(args); err != nil {
			return err
		}
		return ruleResource.delete(ctx, cn, objectRef{id: *id})
	}
}
