package main

import (
	"context"
	"flag"
	"maps"
	"net/http"
	"slices"
	"strings"

	"lictor/cmd/lictor/client"
	aclstore "lictor/internal/acl/store"
)

func newACLTemplateList(fs *flag.FlagSet, c *console) runFunc {
	a := c.aclFlags(fs)
	return func(ctx context.Context, _ []string) error {
		if err := a.connect(nil); err != nil {
			return err
		}
		all := map[string]*aclstore.Template{}
		if err := a.client.Get(ctx, "/v1/acl/templated-policies", nil, &all); err != nil {
			return failf("Failed to retrieve the templated policies list: %w", err)
		}
		return a.print(all, func(s *sheet) {
			for _, name := range slices.Sorted(maps.Keys(all)) {
				s.line("%s", name)
			}
		})
	}
}

func newACLTemplateRead(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	name := fs.String("name", "", "Templated policy `name`.")
	return func(ctx context.Context, _ []string) error {
		if *name == "" {
			return failf("Must specify the -name parameter")
		}
		if err := a.connect(nil); err != nil {
			return err
		}
		var t aclstore.Template
		if err := a.client.Get(ctx, "/v1/acl/templated-policy/name/"+*name, nil, &t); err != nil {
			return failf("Error reading templated policy %q: %w", *name, err)
		}
		return a.print(&t, func(s *sheet) {
			s.field("Name", t.TemplateName)
			s.field("Description", t.Description)
			usage := "lictor acl token create -templated-policy " + t.TemplateName
			if t.Schema == "" {
				s.field("Input variables", "None")
			} else {
				s.line("Input variables:")
				s.line("\tName: String - Required - The name of the %s.", strings.TrimPrefix(t.TemplateName, "builtin/"))
				usage += " -var name:api"
			}
			s.line("Example usage:")
			s.line("\t%s", usage)
			if s.meta {
				s.line("Schema:")
				s.line("%s", t.Schema)
				s.line("Raw Template:")
				s.line("%s", t.Template)
			}
		})
	}
}

func newACLTemplatePreview(fs *flag.FlagSet, c *console) runFunc {
	a := c.aclFlags(fs)
	var g grantFlags
	g.templateFlags(fs, "name", "file")
	fs.Var(&g.variables, "var", "Templated policy variable, as `name:VALUE`.")
	return func(ctx context.Context, _ []string) error {
		if g.template == "" && g.templateFile == "" {
			return failf("Cannot preview a templated policy without specifying -name or -file")
		}
		var grants aclstore.Grants
		if err := g.templates(&grants); err != nil {
			return failf("%w", err)
		}
		if err := a.connect(nil); err != nil {
			return err
		}
		of := grants.TemplatedPolicies[0]
		var p aclstore.Policy
		if err := send(ctx, a.client, http.MethodPost, "/v1/acl/templated-policy/preview/"+of.TemplateName, of.TemplateVariables, &p); err != nil {
			return failf("Failed to generate the templated policy preview: %w", err)
		}
		return a.printPolicy(&p)
	}
}

func newACLExplain(fs *flag.FlagSet, c *console) runFunc {
	a := c.aclFlags(fs)
	var q aclstore.ExplainRequest
	fs.StringVar(&q.AccessorID, "accessor-id", "", "Accessor `ID` or unique ID prefix of the token to check. Default: the request token.")
	return func(ctx context.Context, args []string) error {
		if len(args) != 2 && len(args) != 3 {
			return failf("Expected RESOURCE and ACCESS arguments, followed by NAME for most resources")
		}
		q.Resource, q.Access, q.Name = args[0], args[1], strings.Join(args[2:], "")
		err := a.connect(nil)
		if err != nil {
			return err
		}
		if q.AccessorID != "" {
			if q.AccessorID, err = tokenResource.resolve(ctx, a.client, namedRow{id: q.AccessorID}); err != nil {
				return err
			}
		}
		var e aclstore.Explanation
		if err := send(ctx, a.client, http.MethodPost, "/v1/acl/explain", &q, &e); err != nil {
			return failf("Error explaining the ACL decision: %w", err)
		}
		return a.print(&e, func(s *sheet) { s.explanation(&q, &e) })
	}
}

func (s *sheet) explanation(q *aclstore.ExplainRequest, e *aclstore.Explanation) {
	verdict := "denied"
	if e.Allowed {
		verdict = "allowed"
	}
	s.line("%s:%s %q is %s for the token with accessor %s.", q.Resource, q.Access, q.Name, verdict, e.AccessorID)
	switch {
	case e.Policy != "":
		s.line("Decided by rule %s of policy %q.", e.Deciding, e.Policy)
	case e.Deciding != "":
		s.line("Decided by the setting %s: key listings include only readable keys.", e.Deciding)
	default:
		s.line("No rule matches, so the default policy applies: %s.", e.Default)
	}
	for _, o := range e.Others {
		s.line("  overridden: %s of policy %q", o.Rule, o.Policy)
	}
	switch {
	case e.Needed != "":
		s.line("A policy that would allow it:")
		s.line("%s", e.Needed)
	case !e.Allowed:
		s.line("Adding a policy cannot allow it, because deny takes precedence. Change that rule or remove the policy from the token.")
	}
}

func newLogout(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	return func(ctx context.Context, args []string) error {
		if len(args) > 0 {
			return failf("Should have no non-flag arguments.")
		}
		cl, err := cn.client()
		if err != nil {
			return err
		}
		if err := cl.Call(ctx, client.Request{Method: http.MethodPost, Path: "/v1/acl/logout"}, nil); err != nil {
			return failf("Error destroying token: %w", err)
		}
		return nil
	}
}
