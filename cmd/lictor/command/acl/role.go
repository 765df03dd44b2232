package acl

import (
	"context"
	"flag"

	"lictor/cmd/lictor/cli"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/apiclient"
)

// NewRoleCreate implements "lictor acl role create".
func NewRoleCreate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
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
			return cli.Usagef("Missing required '-name' flag")
		}
		if g.none() {
			return cli.Failf("Cannot create a role without specifying -policy-name, -policy-id, -service-identity, -node-identity, -templated-policy, or -templated-policy-file at least once")
		}
		err := a.connect(args)
		if err != nil {
			return err
		}
		if err := g.resolve(ctx, a.client); err != nil {
			return err
		}
		if r.Grants, err = g.grants(); err != nil {
			return cli.Failf("%w", err)
		}
		return roleResource.create(ctx, a, &r)
	}
}

// NewRoleRead implements "lictor acl role read".
func NewRoleRead(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	var n objectRef
	n.flags(fs, "role")
	return func(ctx context.Context, _ []string) error {
		if err := n.check(); err != nil {
			return err
		}
		if err := a.connect(nil); err != nil {
			return err
		}
		path, ref, missing := "/v1/acl/role/name/"+n.name, n.name, cli.Failf("Role not found with name %q", n.name)
		if n.id != "" {
			id, err := roleResource.resolve(ctx, a.client, n)
			if err != nil {
				return err
			}
			path, ref, missing = "/v1/acl/role/"+id, id, cli.Failf("Role not found with ID %q", id)
		}
		var r aclstore.Role
		if err := a.client.Get(ctx, path, nil, &r); apiclient.NotFound(err) {
			return missing
		} else if err != nil {
			return cli.Failf("Error reading role %q: %w", ref, err)
		}
		return roleResource.print(a, &r)
	}
}

// NewRoleList implements "lictor acl role list".
func NewRoleList(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	return listCommand(a, roleResource, nil, roleToJSON, func(s *formatter, r *aclstore.Role) {
		s.heading(r.Name)
		s.field("ID", r.ID)
		s.roleBody(r)
	})
}

// NewRoleUpdate implements "lictor acl role update".
func NewRoleUpdate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	var n objectRef
	var appending, replacing grantFlags
	var description cli.Optional[string]
	n.flags(fs, "role")
	fs.Var(cli.StringValue(&description), "description", "Description `text`.")
	appending.add(fs, "", false)
	appending.templateFlags(fs, "append-templated-policy", "append-templated-policy-file")
	replacing.templateFlags(fs, "replace-templated-policy", "replace-templated-policy-file")
	var variables cli.List
	fs.Var(&variables, "var", "Templated policy variable, as `name:VALUE`.")
	noMerge := noMergeFlag(fs)
	return func(ctx context.Context, args []string) error {
		if n == (objectRef{}) {
			return cli.Failf("Cannot update a role without specifying the -id parameter")
		}
		if err := a.connect(args); err != nil {
			return err
		}
		id, err := roleResource.resolve(ctx, a.client, n)
		if err != nil {
			return err
		}
		var r aclstore.Role
		if err := a.client.Get(ctx, "/v1/acl/role/"+id, nil, &r); apiclient.NotFound(err) {
			return cli.Failf("Role not found with ID %q", id)
		} else if err != nil {
			return cli.Failf("Error when retrieving current role: %w", err)
		}
		if *noMerge {
			r = aclstore.Role{ID: id, Name: r.Name}
		}
		if n.id != "" && n.name != "" {
			r.Name = n.name
		}
		r.Description = description.Or(r.Description)
		if err := appending.resolve(ctx, a.client); err != nil {
			return err
		}
		if err := changeGrants(&r.Grants, &appending, &replacing, variables); err != nil {
			return err
		}
		return roleResource.update(ctx, a, id, &r)
	}
}
