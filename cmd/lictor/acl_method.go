package main

import (
	"context"
	"encoding/json"
	"flag"
	"net/url"
	"time"

	"lictor/cmd/lictor/client"
	aclstore "lictor/internal/acl/store"
)

func (s *sheet) method(m *aclstore.AuthMethod) {
	s.field("Name", m.Name)
	s.field("Type", m.Type)
	s.methodBody(m)
	if m.MaxTokenTTL > 0 {
		s.field("MaxTokenTTL", m.MaxTokenTTL)
	}
	if m.TokenLocality != "" {
		s.field("TokenLocality", m.TokenLocality)
	}
	s.figures(nil, m.CreateIndex, m.ModifyIndex)
	if len(m.Config) > 0 {
		var config any
		if json.Unmarshal(m.Config, &config) == nil {
			if text, err := json.MarshalIndent(config, "", "  "); err == nil {
				s.line("Config:")
				s.line("%s", text)
			}
		}
	}
}

func (s *sheet) methodBody(m *aclstore.AuthMethod) {
	if m.DisplayName != "" {
		s.field("DisplayName", m.DisplayName)
	}
	s.field("Description", m.Description)
}

func (s *sheet) rule(r *aclstore.BindingRule) {
	s.field("ID", r.ID)
	s.ruleBody(r)
}

func (s *sheet) ruleBody(r *aclstore.BindingRule) {
	s.field("AuthMethod", r.AuthMethod)
	s.field("Description", r.Description)
	s.field("BindType", r.BindType)
	s.field("BindName", r.BindName)
	if r.BindVars != nil {
		s.line("BindVars:")
		s.line("   Name: %s", r.BindVars.Name)
	}
	s.field("Selector", r.Selector)
	s.figures(nil, r.CreateIndex, r.ModifyIndex)
}

type methodFlags struct {
	display, description, locality, config optional[string]
	ttl                                    optional[time.Duration]
	host, cert, jwt                        string
}

func (f *methodFlags) add(fs *flag.FlagSet) {
	fs.Var(text(&f.display), "display-name", "Display `name` of the auth method.")
	fs.Var(text(&f.description), "description", "Description `text`.")
	fs.Var(text(&f.locality), "token-locality", "The `scope` of the tokens it creates: local or global.")
	fs.Var(text(&f.config), "config", "Auth method `configuration` in JSON. Use @FILE to read a file, or - for standard input.")
	fs.Var(span(&f.ttl), "max-token-ttl", "Lifetime of the tokens it creates, as a `duration`.")
	fs.StringVar(&f.host, "kubernetes-host", "", "Kubernetes API server `address`.")
	fs.StringVar(&f.cert, "kubernetes-ca-cert", "", "PEM CA `certificates` of the Kubernetes API server. Use @FILE to read a file, or - for standard input.")
	fs.StringVar(&f.jwt, "kubernetes-service-account-jwt", "", "Service account `token` with access to the TokenReview API.")
}

// apply updates m from the flags.
func (f *methodFlags) apply(c *console, m *aclstore.AuthMethod) error {
	m.DisplayName, m.Description = f.display.or(m.DisplayName), f.description.or(m.Description)
	m.TokenLocality, m.MaxTokenTTL = f.locality.or(m.TokenLocality), f.ttl.or(m.MaxTokenTTL)
	if f.config.set {
		if f.host != "" || f.cert != "" || f.jwt != "" {
			return failf("Cannot use command line arguments with '-config' flags")
		}
		text, err := c.data(f.config.value)
		if err != nil {
			return failf("Error loading configuration file: %w", err)
		}
		var config json.RawMessage
		if err := json.Unmarshal([]byte(text), &config); err != nil {
			return failf("Error parsing JSON for auth method config: %w", err)
		}
		m.Config = aclstore.Document(text)
		return nil
	}
	if m.Type != "kubernetes" || f.host == "" && f.cert == "" && f.jwt == "" {
		return nil
	}
	config := struct{ Host, CACert, ServiceAccountJWT string }{}
	if len(m.Config) > 0 {
		if err := json.Unmarshal(m.Config, &config); err != nil {
			return failf("Error reading the current auth method configuration: %w", err)
		}
	}
	cert, err := c.data(f.cert)
	if err != nil {
		return failf("Invalid '-kubernetes-ca-cert' value: %w", err)
	}
	for _, set := range []struct {
		to   *string
		from string
	}{{&config.Host, f.host}, {&config.CACert, cert}, {&config.ServiceAccountJWT, f.jwt}} {
		if set.from != "" {
			*set.to = set.from
		}
	}
	m.Config, err = json.Marshal(config)
	return err
}

func newACLMethodCreate(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	var f methodFlags
	var m aclstore.AuthMethod
	fs.StringVar(&m.Name, "name", "", "The `name` of the new auth method.")
	fs.StringVar(&m.Type, "type", "", "Auth method `type`: jwt, oidc, kubernetes or aws-iam.")
	f.add(fs)
	return func(ctx context.Context, args []string) error {
		if m.Type == "" {
			return usagef("Missing required '-type' flag")
		}
		if m.Name == "" {
			return usagef("Missing required '-name' flag")
		}
		if err := a.connect(args); err != nil {
			return err
		}
		if err := f.apply(c, &m); err != nil {
			return err
		}
		return methodResource.create(ctx, a, &m)
	}
}

func newACLMethodRead(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	name := fs.String("name", "", "The `name` of the auth method.")
	return func(ctx context.Context, _ []string) error {
		if *name == "" {
			return failf("Must specify the -name parameter")
		}
		if err := a.connect(nil); err != nil {
			return err
		}
		var m aclstore.AuthMethod
		if err := a.client.Get(ctx, "/v1/acl/auth-method/"+*name, nil, &m); client.NotFound(err) {
			return failf("Auth method not found with name %q", *name)
		} else if err != nil {
			return failf("Error reading auth method %q: %w", *name, err)
		}
		return methodResource.print(a, &m)
	}
}

func newACLMethodList(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	return listCommand(a, methodResource, nil, formMethod, func(s *sheet, m *aclstore.AuthMethod) {
		s.heading(m.Name)
		s.field("Type", m.Type)
		s.methodBody(m)
		s.figures(nil, m.CreateIndex, m.ModifyIndex)
	})
}

func newACLMethodUpdate(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	var f methodFlags
	name := fs.String("name", "", "The `name` of the auth method.")
	f.add(fs)
	noMerge := noMergeFlag(fs)
	return func(ctx context.Context, args []string) error {
		if *name == "" {
			return failf("Cannot update an auth method without specifying the -name parameter")
		}
		if err := a.connect(args); err != nil {
			return err
		}
		var m aclstore.AuthMethod
		if err := a.client.Get(ctx, "/v1/acl/auth-method/"+*name, nil, &m); client.NotFound(err) {
			return failf("Auth method not found with name %q", *name)
		} else if err != nil {
			return failf("Error when retrieving current auth method: %w", err)
		}
		if *noMerge {
			m = aclstore.AuthMethod{Name: m.Name, Type: m.Type}
		}
		if err := f.apply(c, &m); err != nil {
			return err
		}
		return methodResource.update(ctx, a, m.Name, &m)
	}
}

func newACLMethodDelete(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	name := fs.String("name", "", "The `name` of the auth method.")
	return func(ctx context.Context, args []string) error {
		if *name == "" {
			return failf("Must specify the -name parameter")
		}
		return methodResource.delete(ctx, cn, namedRow{name: *name})
	}
}

type ruleFlags struct {
	description, selector, kind, name optional[string]
	variables                         pairs
}

func (f *ruleFlags) add(fs *flag.FlagSet) {
	f.variables = pairs{}
	fs.Var(text(&f.description), "description", "Description `text`.")
	fs.Var(text(&f.selector), "selector", "Apply the rule only to identities that match this `expression`. Default: all identities.")
	fs.Var(text(&f.kind), "bind-type", "Binding `type`: service, node, role, policy or templated-policy.")
	fs.Var(text(&f.name), "bind-name", "The `name` to bind. Use ${...} to insert identity attributes.")
	fs.Var(f.variables, "bind-vars", "Templated policy variable, as `name=VALUE`.")
}

func (f *ruleFlags) apply(r *aclstore.BindingRule) error {
	r.Description, r.Selector = f.description.or(r.Description), f.selector.or(r.Selector)
	r.BindType, r.BindName = f.kind.or(r.BindType), f.name.or(r.BindName)
	for key, value := range f.variables {
		if key != "name" && key != "Name" {
			return failf("-bind-vars: unknown variable %q: only name is supported", key)
		}
		r.BindVars = &aclstore.TemplateVariables{Name: value}
	}
	return nil
}

func newACLRuleCreate(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	var f ruleFlags
	var r aclstore.BindingRule
	fs.StringVar(&r.AuthMethod, "method", "", "The `name` of the auth method that the rule applies to.")
	f.add(fs)
	return func(ctx context.Context, args []string) error {
		switch {
		case r.AuthMethod == "":
			return usagef("Missing required '-method' flag")
		case f.kind.value == "":
			return usagef("Missing required '-bind-type' flag")
		case f.name.value == "":
			return usagef("Missing required '-bind-name' flag")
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

func newACLRuleRead(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	id := fs.String("id", "", "Binding rule `ID` or unique ID prefix.")
	return func(ctx context.Context, _ []string) error {
		if *id == "" {
			return failf("Must specify the -id parameter.")
		}
		if err := a.connect(nil); err != nil {
			return err
		}
		whole, err := ruleResource.resolve(ctx, a.client, namedRow{id: *id})
		if err != nil {
			return err
		}
		var r aclstore.BindingRule
		if err := a.client.Get(ctx, "/v1/acl/binding-rule/"+whole, nil, &r); client.NotFound(err) {
			return failf("Binding rule not found with ID %q", whole)
		} else if err != nil {
			return failf("Error reading binding rule %q: %w", whole, err)
		}
		return ruleResource.print(a, &r)
	}
}

func newACLRuleList(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	method := fs.String("method", "", "List only the rules of the auth method with this `name`.")
	query := func() url.Values { return only("authmethod", *method) }
	return listCommand(a, ruleResource, query, formRule, func(s *sheet, r *aclstore.BindingRule) {
		s.heading(r.ID)
		s.ruleBody(r)
	})
}

func newACLRuleUpdate(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	var f ruleFlags
	id := fs.String("id", "", "Binding rule `ID` or unique ID prefix.")
	f.add(fs)
	noMerge := noMergeFlag(fs)
	return func(ctx context.Context, args []string) error {
		if *id == "" {
			return failf("Cannot update a binding rule without specifying the -id parameter")
		}
		if err := a.connect(args); err != nil {
			return err
		}
		whole, err := ruleResource.resolve(ctx, a.client, namedRow{id: *id})
		if err != nil {
			return err
		}
		var r aclstore.BindingRule
		if err := a.client.Get(ctx, "/v1/acl/binding-rule/"+whole, nil, &r); client.NotFound(err) {
			return failf("Binding rule not found with ID %q", whole)
		} else if err != nil {
			return failf("Error when retrieving current binding rule: %w", err)
		}
		if *noMerge {
			r = aclstore.BindingRule{ID: r.ID, AuthMethod: r.AuthMethod}
		}
		if err := f.apply(&r); err != nil {
			return err
		}
		return ruleResource.update(ctx, a, whole, &r)
	}
}

func newACLRuleDelete(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	id := fs.String("id", "", "Binding rule `ID` or unique ID prefix.")
	return func(ctx context.Context, args []string) error {
		if *id == "" {
			return failf("Must specify the -id parameter")
		}
		return ruleResource.delete(ctx, cn, namedRow{id: *id})
	}
}
