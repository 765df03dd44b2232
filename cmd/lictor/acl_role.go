package main

import (
	"context"
	"flag"
	"fmt"
	"net/http"

	"lictor/cmd/lictor/client"
	aclstore "lictor/internal/acl/store"
)

func newACLRoleCreate(fs *flag.FlagSet, c *console) runFunc {
	a := c.aclFlags(fs)
	a.metaFlag(fs)
	var r aclstore.Role
	var g grantFlags
	fs.StringVar(&r.Name, "name", "", "The `name` of the new role.")
	fs.StringVar(&r.Description, "description", "", "Description `text`.")
	g.add(fs, "", false)
	g.templateFlags(fs, "templated-policy", "templated-policy-file")
	fs.Var(&g.variables, "var", "Templated policy variable, as `name:VALUE`.")
	return func(ctx context.Context, args []string) error {
		if r.Name == "" {
			return usagef("Missing required '-name' flag")
		}
		if g.none() {
			return failf("Cannot create a role without specifying -policy-name, -policy-id, -service-identity, -node-identity, -templated-policy, or -templated-policy-file at least once")
		}
		cl, err := a.open(args)
		if err != nil {
			return err
		}
		if err := g.find(ctx, cl); err != nil {
			return err
		}
		if r.Grants, err = g.grants(); err != nil {
			return failf("%w", err)
		}
		return a.putRole(ctx, cl, "/v1/acl/role", &r, "Failed to create new role")
	}
}

func (a *aclCommand) putRole(ctx context.Context, cl *client.Client, path string, r *aclstore.Role, failed string) error {
	var made aclstore.Role
	if err := send(ctx, cl, http.MethodPut, path, r, &made); err != nil {
		return failf("%s: %w", failed, err)
	}
	return a.print(formRole(&made), func(s *sheet) { s.role(&made) })
}

func newACLRoleRead(fs *flag.FlagSet, c *console) runFunc {
	a := c.aclFlags(fs)
	a.metaFlag(fs)
	var n namedRow
	n.flags(fs, "role")
	return func(ctx context.Context, _ []string) error {
		if err := n.check(); err != nil {
			return err
		}
		cl, err := a.open(nil)
		if err != nil {
			return err
		}
		path, what, missing := "/v1/acl/role/name/"+n.name, n.name, failf("Role not found with name %q", n.name)
		if n.id != "" {
			id, err := n.find(ctx, cl, "role", "roles")
			if err != nil {
				return failf("Error determining role ID: %w", err)
			}
			path, what, missing = "/v1/acl/role/"+id, id, failf("Role not found with ID %q", id)
		}
		var r aclstore.Role
		if err := cl.Get(ctx, path, nil, &r); client.NotFound(err) {
			return missing
		} else if err != nil {
			return failf("Error reading role %q: %w", what, err)
		}
		return a.print(formRole(&r), func(s *sheet) { s.role(&r) })
	}
}

func newACLRoleList(fs *flag.FlagSet, c *console) runFunc {
	a := c.aclFlags(fs)
	a.metaFlag(fs)
	return func(ctx context.Context, _ []string) error {
		cl, err := a.open(nil)
		if err != nil {
			return err
		}
		var all []*aclstore.Role
		if err := cl.Get(ctx, "/v1/acl/roles", nil, &all); err != nil {
			return failf("Failed to retrieve the role list: %w", err)
		}
		return a.print(forms(all, formRole), func(s *sheet) {
			for _, r := range all {
				s.line("%s:", r.Name)
				s.pad = "   "
				s.field("ID", r.ID)
				s.roleBody(r)
				s.pad = ""
			}
		})
	}
}

func newACLRoleUpdate(fs *flag.FlagSet, c *console) runFunc {
	a := c.aclFlags(fs)
	a.metaFlag(fs)
	var n namedRow
	var more, instead grantFlags
	var description optional[string]
	n.flags(fs, "role")
	fs.Var(text(&description), "description", "Description `text`.")
	more.add(fs, "", false)
	more.templateFlags(fs, "append-templated-policy", "append-templated-policy-file")
	instead.templateFlags(fs, "replace-templated-policy", "replace-templated-policy-file")
	var variables list
	fs.Var(&variables, "var", "Templated policy variable, as `name:VALUE`.")
	alone := fs.Bool("no-merge", false, "Clear the fields that no flag sets, instead of keeping their current values.")
	return func(ctx context.Context, args []string) error {
		if n == (namedRow{}) {
			return failf("Cannot update a role without specifying the -id parameter")
		}
		cl, err := a.open(args)
		if err != nil {
			return err
		}
		id, err := n.find(ctx, cl, "role", "roles")
		if err != nil {
			return failf("Error determining role ID: %w", err)
		}
		var r aclstore.Role
		if err := cl.Get(ctx, "/v1/acl/role/"+id, nil, &r); client.NotFound(err) {
			return failf("Role not found with ID %q", id)
		} else if err != nil {
			return failf("Error when retrieving current role: %w", err)
		}
		if *alone {
			r = aclstore.Role{ID: id, Name: r.Name}
		}
		if n.id != "" && n.name != "" {
			r.Name = n.name
		}
		r.Description = description.or(r.Description)
		if err := more.find(ctx, cl); err != nil {
			return err
		}
		if err := changeGrants(&r.Grants, &more, &instead, variables); err != nil {
			return err
		}
		return a.putRole(ctx, cl, "/v1/acl/role/"+id, &r, fmt.Sprintf("Error updating role %q", id))
	}
}

// changeGrants applies the replacing flags, then the appending flags.
func changeGrants(to *aclstore.Grants, more, instead *grantFlags, variables list) error {
	if more.template != "" {
		more.variables = variables
	} else {
		instead.variables = variables
	}
	added, err := more.grants()
	if err != nil {
		return failf("%w", err)
	}
	replaced, err := instead.grants()
	if err != nil {
		return failf("%w", err)
	}
	replaceGrants(to, replaced)
	mergeGrants(to, added)
	return nil
}
