package acl

import (
	"context"
	"encoding/json"
	"errors"
	"flag"

	"lictor/cmd/lictor/cli"
	aclstore "lictor/internal/acl/store"
)

// tokenRequest is the request body for creating a token.
type tokenRequest struct {
	ExpirationTTL string `json:",omitempty"`
	AccessorID    string `json:",omitempty"`
	SecretID      string `json:",omitempty"`
	Description   string
	aclstore.Grants
	Local bool
}

// NewTokenCreate implements "lictor acl token create".
func NewTokenCreate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	var t tokenRequest
	var g grantFlags
	fs.StringVar(&t.AccessorID, "accessor", "", "Accessor ID, as a `UUID`. Default: generated.")
	fs.StringVar(&t.SecretID, "secret", "", "Secret ID, as a `UUID`. Default: generated.")
	fs.StringVar(&t.Description, "description", "", "Description `text`.")
	fs.BoolVar(&t.Local, "local", false, "Create a token that is valid only in this datacenter.")
	ttl := fs.Duration("expires-ttl", 0, "Expire the token after this `duration`. Default: no expiry.")
	g.add(fs, "", true)
	g.templateFlags(fs, "templated-policy", "templated-policy-file")
	fs.Var(&g.variables, "var", "Templated policy variable, as `name:VALUE`.")
	return func(ctx context.Context, args []string) error {
		if g.none() {
			return cli.Failf("Cannot create a token without specifying -policy-name, -policy-id, -role-name, -role-id, -service-identity, -node-identity, -templated-policy, or -templated-policy-file at least once")
		}
		err := a.connect(args)
		if err != nil {
			return err
		}
		if err := g.resolve(ctx, a.client); err != nil {
			return err
		}
		if t.Grants, err = g.grants(); err != nil {
			return cli.Failf("%w", err)
		}
		t.ExpirationTTL = durationText(*ttl)
		return tokenResource.create(ctx, a, &t)
	}
}

// accessorFlag declares -accessor-id and its legacy alias -id.
func accessorFlag(fs *flag.FlagSet) *string {
	id := fs.String("accessor-id", "", "Token accessor `ID` or unique ID prefix.")
	fs.StringVar(id, "id", "", "Alias for -accessor-id.")
	return id
}

func needAccessor(id string) error {
	if id == "" {
		return cli.Failf("Must specify the -accessor-id parameter")
	}
	return nil
}

// NewTokenRead implements "lictor acl token read".
func NewTokenRead(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	id := accessorFlag(fs)
	self := fs.Bool("self", false, "Read the token used for this request.")
	expanded := fs.Bool("expanded", false, "Include the token's effective policies and roles, with their rules.")
	return func(ctx context.Context, _ []string) error {
		if *self && *expanded {
			return cli.Failf("Cannot use both -expanded and -self. Instead, use -expanded and -accessor-id=<accessor id>.")
		}
		if !*self {
			if err := needAccessor(*id); err != nil {
				return err
			}
		}
		if err := a.connect(nil); err != nil {
			return err
		}
		path, query := "/v1/acl/token/self", queryParam("expanded", "")
		if !*self {
			fullID, err := tokenResource.resolve(ctx, a.client, objectRef{id: *id})
			if err != nil {
				return err
			}
			*id, path = fullID, "/v1/acl/token/"+fullID
		}
		if *expanded {
			query = queryParam("expanded", "true")
		}
		var raw json.RawMessage
		if err := a.client.Get(ctx, path, query, &raw); err != nil && *self {
			return cli.Failf("Error reading token: %w", err)
		} else if err != nil {
			return cli.Failf("Error reading token %q: %w", *id, err)
		}
		return a.printToken(raw)
	}
}

// printToken prints a token response, including any expanded policies and roles.
func (a *command) printToken(raw json.RawMessage) error {
	var t aclstore.Token
	var expanded struct {
		ExpandedPolicies                                           []*aclstore.Policy
		ExpandedRoles                                              []*aclstore.Role
		AgentACLDefaultPolicy, AgentACLDownPolicy, ResolvedByAgent string
	}
	var shown map[string]any
	for _, dst := range []any{&t, &expanded, &shown} {
		if err := json.Unmarshal(raw, dst); err != nil {
			return cli.Failf("Error reading token: %w", err)
		}
	}
	if len(t.TemplatedPolicies) > 0 {
		shown["TemplatedPolicies"] = templatedPolicies(t.TemplatedPolicies)
	}
	if expanded.ExpandedRoles != nil {
		shown["ExpandedRoles"] = convertAll(expanded.ExpandedRoles, roleToJSON)
	}
	return a.print(shown, func(s *formatter) {
		if expanded.ResolvedByAgent == "" {
			s.token(&t)
			return
		}
		s.tokenBody(&t)
		e := &expansion{formatter: s, policies: expanded.ExpandedPolicies, roles: expanded.ExpandedRoles}
		e.grants(&t.Grants)
		s.line("=== End of Authorizer Layer 0: Token ===")
		e.agentDefaults(expanded.ResolvedByAgent, expanded.AgentACLDefaultPolicy, expanded.AgentACLDownPolicy)
	})
}

// NewTokenList implements "lictor acl token list".
func NewTokenList(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	return listCommand(a, tokenResource, nil, tokenToJSON, func(s *formatter, t *aclstore.Token) {
		if s.text.Len() > 0 {
			s.line("")
		}
		s.token(t)
	})
}

// NewTokenClone implements "lictor acl token clone".
func NewTokenClone(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := aclFlags(c, fs)
	id := accessorFlag(fs)
	description := fs.String("description", "", "Description `text` for the new token.")
	return func(ctx context.Context, args []string) error {
		if *id == "" {
			return cli.Failf("Cannot update a token without specifying the -accessor-id parameter")
		}
		if err := a.connect(args); err != nil {
			return err
		}
		of, err := tokenResource.resolve(ctx, a.client, objectRef{id: *id})
		if err != nil {
			return err
		}
		return tokenResource.put(ctx, a, "/"+of+"/clone", struct{ Description string }{*description}, "Error cloning token")
	}
}

// NewTokenUpdate implements "lictor acl token update".
func NewTokenUpdate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	id := accessorFlag(fs)
	var appending, replacing grantFlags
	var description cli.Optional[string]
	fs.Var(cli.StringValue(&description), "description", "Description `text`.")
	replacing.add(fs, "", true)
	appending.add(fs, "append-", true)
	appending.templateFlags(fs, "append-templated-policy", "append-templated-policy-file")
	replacing.templateFlags(fs, "replace-templated-policy", "replace-templated-policy-file")
	merge := mergeFlags(fs, &replacing, &appending)
	var variables cli.List
	fs.Var(&variables, "var", "Templated policy variable, as `name:VALUE`.")
	return func(ctx context.Context, args []string) error {
		if *id == "" {
			return cli.Failf("Cannot update a token without specifying the -accessor-id parameter")
		}
		if err := a.connect(args); err != nil {
			return err
		}
		fullID, err := tokenResource.resolve(ctx, a.client, objectRef{id: *id})
		if err != nil {
			return err
		}
		var t aclstore.Token
		if err := a.client.Get(ctx, "/v1/acl/token/"+fullID, nil, &t); err != nil {
			return cli.Failf("Error when retrieving current token: %w", err)
		}
		t.Description = description.Or(t.Description)
		merge()
		if err := errors.Join(appending.resolve(ctx, a.client), replacing.resolve(ctx, a.client)); err != nil {
			return err
		}
		if err := changeGrants(&t.Grants, &appending, &replacing, variables); err != nil {
			return err
		}
		return tokenResource.put(ctx, a, "/"+fullID, &t, "Failed to update token "+fullID)
	}
}

// NewTokenDelete implements "lictor acl token delete".
func NewTokenDelete(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	id := accessorFlag(fs)
	return func(ctx context.Context, args []string) error {
		if err := needAccessor(*id); err != nil {
			return err
		}
		if err := c.IgnoreNonFlags(args); err != nil {
			return err
		}
		return tokenResource.delete(ctx, cn, objectRef{id: *id})
	}
}
