package acl

import (
	"context"
	"flag"
	"maps"
	"net/http"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	aclstore "lictor/internal/acl/store"
)

// NewTemplateList implements "lictor acl templated-policy list".
func NewTemplateList(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := aclFlags(c, fs)
	return func(ctx context.Context, _ []string) error {
		if err := a.connect(nil); err != nil {
			return err
		}
		all := map[string]*aclstore.Template{}
		if err := a.client.Get(ctx, "/v1/acl/templated-policies", nil, &all); err != nil {
			return cli.Failf("Failed to retrieve the templated policies list: %w", err)
		}
		return a.print(all, func(s *formatter) {
			for _, name := range slices.Sorted(maps.Keys(all)) {
				s.line("%s", name)
			}
		})
	}
}

// NewTemplateRead implements "lictor acl templated-policy read".
func NewTemplateRead(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	name := fs.String("name", "", "Templated policy `name`.")
	return func(ctx context.Context, _ []string) error {
		if *name == "" {
			return cli.Failf("Must specify the -name parameter")
		}
		if err := a.connect(nil); err != nil {
			return err
		}
		var t aclstore.Template
		if err := a.client.Get(ctx, "/v1/acl/templated-policy/name/"+*name, nil, &t); err != nil {
			return cli.Failf("Error reading templated policy %q: %w", *name, err)
		}
		return a.print(&t, func(s *formatter) {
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
				s.block(t.Schema)
				s.line("Raw Template:")
				s.block(t.Template)
			}
		})
	}
}

// NewTemplatePreview implements "lictor acl templated-policy preview".
func NewTemplatePreview(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := aclFlags(c, fs)
	var g grantFlags
	g.templateFlags(fs, "name", "file")
	fs.Var(&g.variables, "var", "Templated policy variable, as `name:VALUE`.")
	return func(ctx context.Context, _ []string) error {
		if g.template == "" && g.templateFile == "" {
			return cli.Failf("Cannot preview a templated policy without specifying -name or -file")
		}
		var grants aclstore.Grants
		if err := g.templates(&grants); err != nil {
			return cli.Failf("%w", err)
		}
		if err := a.connect(nil); err != nil {
			return err
		}
		of := grants.TemplatedPolicies[0]
		var p aclstore.Policy
		if err := cli.Send(ctx, a.client, http.MethodPost, "/v1/acl/templated-policy/preview/"+of.TemplateName, of.TemplateVariables, &p); err != nil {
			return cli.Failf("Failed to generate the templated policy preview: %w", err)
		}
		return a.printPolicy(&p)
	}
}
