package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"

	aclstore "lictor/internal/acl/store"
)

// newToken is the request body for creating a token.
type newToken struct {
	ExpirationTTL string `json:",omitempty"`
	AccessorID    string `json:",omitempty"`
	SecretID      string `json:",omitempty"`
	Description   string
	aclstore.Grants
	Local bool
}

func newACLTokenCreate(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	var t newToken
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
			return failf("Cannot create a token without specifying -policy-name, -policy-id, -role-name, -role-id, -service-identity, -node-identity, -templated-policy, or -templated-policy-file at least once")
		}
		err := a.connect(args)
		if err != nil {
			return err
		}
		if err := g.resolve(ctx, a.client); err != nil {
			return err
		}
		if t.Grants, err = g.grants(); err != nil {
			return failf("%w", err)
		}
		t.ExpirationTTL = timeText(*ttl)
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
		return failf("Must specify the -accessor-id parameter")
	}
	return nil
}

func newACLTokenRead(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	id := accessorFlag(fs)
	self := fs.Bool("self", false, "Read the token used for this request.")
	expanded := fs.Bool("expanded", false, "Include the token's effective policies and roles, with their rules.")
	return func(ctx context.Context, _ []string) error {
		if *self && *expanded {
			return failf("Cannot use both -expanded and -self. Instead, use -expanded and -accessor-id=<accessor id>.")
		}
		if !*self {
			if err := needAccessor(*id); err != nil {
				return err
			}
		}
		if err := a.connect(nil); err != nil {
			return err
		}
		path, query := "/v1/acl/token/self", only("expanded", "")
		if !*self {
			whole, err := tokenResource.resolve(ctx, a.client, namedRow{id: *id})
			if err != nil {
				return err
			}
			*id, path = whole, "/v1/acl/token/"+whole
		}
		if *expanded {
			query = only("expanded", "true")
		}
		var raw json.RawMessage
		if err := a.client.Get(ctx, path, query, &raw); err != nil && *self {
			return failf("Error reading token: %w", err)
		} else if err != nil {
			return failf("Error reading token %q: %w", *id, err)
		}
		return a.printToken(raw)
	}
}

// printToken prints a token response, including any expanded policies and roles.
func (a *aclCommand) printToken(raw json.RawMessage) error {
	var t aclstore.Token
	var more struct {
		ExpandedPolicies                                           []*aclstore.Policy
		ExpandedRoles                                              []*aclstore.Role
		AgentACLDefaultPolicy, AgentACLDownPolicy, ResolvedByAgent string
	}
	var shown map[string]any
	for _, into := range []any{&t, &more, &shown} {
		if err := json.Unmarshal(raw, into); err != nil {
			return failf("Error reading token: %w", err)
		}
	}
	if len(t.TemplatedPolicies) > 0 {
		shown["TemplatedPolicies"] = templatedPolicies(t.TemplatedPolicies)
	}
	if more.ExpandedRoles != nil {
		shown["ExpandedRoles"] = forms(more.ExpandedRoles, formRole)
	}
	return a.print(shown, func(s *sheet) {
		if more.ResolvedByAgent == "" {
			s.token(&t)
			return
		}
		s.tokenBody(&t)
		e := &expansion{sheet: s, policies: more.ExpandedPolicies, roles: more.ExpandedRoles}
		e.grants(&t.Grants)
		s.line("=== End of Authorizer Layer 0: Token ===")
		e.agentDefaults(more.ResolvedByAgent, more.AgentACLDefaultPolicy, more.AgentACLDownPolicy)
	})
}

func newACLTokenList(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	return listCommand(a, tokenResource, nil, formToken, func(s *sheet, t *aclstore.Token) {
		if s.text.Len() > 0 {
			s.line("")
		}
		s.token(t)
	})
}

func newACLTokenClone(fs *flag.FlagSet, c *console) runFunc {
	a := c.aclFlags(fs)
	id := accessorFlag(fs)
	description := fs.String("description", "", "Description `text` for the new token.")
	return func(ctx context.Context, args []string) error {
		if *id == "" {
			return failf("Cannot update a token without specifying the -accessor-id parameter")
		}
		if err := a.connect(args); err != nil {
			return err
		}
		of, err := tokenResource.resolve(ctx, a.client, namedRow{id: *id})
		if err != nil {
			return err
		}
		return tokenResource.put(ctx, a, "/"+of+"/clone", struct{ Description string }{*description}, "Error cloning token")
	}
}

func newACLTokenUpdate(fs *flag.FlagSet, c *console) runFunc {
	a := objectFlags(c, fs)
	id := accessorFlag(fs)
	var more, instead grantFlags
	var description optional[string]
	fs.Var(text(&description), "description", "Description `text`.")
	instead.add(fs, "", true)
	more.add(fs, "append-", true)
	more.templateFlags(fs, "append-templated-policy", "append-templated-policy-file")
	instead.templateFlags(fs, "replace-templated-policy", "replace-templated-policy-file")
	merge := mergeFlags(fs, &instead, &more)
	var variables list
	fs.Var(&variables, "var", "Templated policy variable, as `name:VALUE`.")
	return func(ctx context.Context, args []string) error {
		if *id == "" {
			return failf("Cannot update a token without specifying the -accessor-id parameter")
		}
		if err := a.connect(args); err != nil {
			return err
		}
		whole, err := tokenResource.resolve(ctx, a.client, namedRow{id: *id})
		if err != nil {
			return err
		}
		var t aclstore.Token
		if err := a.client.Get(ctx, "/v1/acl/token/"+whole, nil, &t); err != nil {
			return failf("Error when retrieving current token: %w", err)
		}
		t.Description = description.or(t.Description)
		merge()
		if err := errors.Join(more.resolve(ctx, a.client), instead.resolve(ctx, a.client)); err != nil {
			return err
		}
		if err := changeGrants(&t.Grants, &more, &instead, variables); err != nil {
			return err
		}
		return tokenResource.put(ctx, a, "/"+whole, &t, "Failed to update token "+whole)
	}
}

func newACLTokenDelete(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	id := accessorFlag(fs)
	return func(ctx context.Context, args []string) error {
		if err := needAccessor(*id); err != nil {
			return err
		}
		return tokenResource.delete(ctx, cn, namedRow{id: *id})
	}
}
