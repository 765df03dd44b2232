package main

import (
	"context"
	"flag"

	"lictor/cmd/lictor/client"
	aclstore "lictor/internal/acl/store"
)

func newACLRoleCreate(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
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
		err := a.connect(args)
		if err != nil {
			return err
		}
		if err := g.resolve(ctx, a.client); err != nil {
			return err
		}
		if r.Grants, err = g.grants(); err != nil {
			return failf("%w", err)
		}
		return roleResource.create(ctx, a, &r)
	}
}

func newACLRoleRead(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	var n namedRow
	n.flags(fs, "role")
	return func(ctx context.Context, _ []string) error {
		if err := n.check(); err != nil {
			return err
		}
		if err := a.connect(nil); err != nil {
			return err
		}
		path, what, missing := "/v1/acl/role/name/"+n.name, n.name, failf("Role not found with name %q", n.name)
		if n.id != "" {
			id, err := roleResource.resolve(ctx, a.client, n)
			if err != nil {
				return err
			}
			path, what, missing = "/v1/acl/role/"+id, id, failf("Role not found with ID %q", id)
		}
		var r aclstore.Role
		if err := a.client.Get(ctx, path, nil, &r); client.NotFound(err) {
			return missing
		} else if err != nil {
			return failf("Error reading role %q: %w", what, err)
		}
		return roleResource.print(a, &r)
	}
}

func newACLRoleList(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	return listCommand(a, roleResource, nil, formRole, func(s *sheet, r *aclstore.Role) {
		s.heading(r.Name)
		s.field("ID", r.ID)
		s.roleBody(r)
	})
}

func newACLRoleUpdate(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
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
	noMerge := noMergeFlag(fs)
	return func(ctx context.Context, args []string) error {
		if n == (namedRow{}) {
			return failf("Cannot update a role without specifying the -id parameter")
		}
		if err := a.connect(args); err != nil {
			return err
		}
		id, err := roleResource.resolve(ctx, a.client, n)
		if err != nil {
			return err
		}
		var r aclstore.Role
		if err := a.client.Get(ctx, "/v1/acl/role/"+id, nil, &r); client.NotFound(err) {
			return failf("Role not found with ID %q", id)
		} else if err != nil {
			return failf("Error when retrieving current role: %w", err)
		}
		if *noMerge {
			r = aclstore.Role{ID: id, Name: r.Name}
		}
		if n.id != "" && n.name != "" {
			r.Name = n.name
		}
		r.Description = description.or(r.Description)
		if err := more.resolve(ctx, a.client); err != nil {
			return err
		}
		if err := changeGrants(&r.Grants, &more, &instead, variables); err != nil {
			return err
		}
		return roleResource.update(ctx, a, id, &r)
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
