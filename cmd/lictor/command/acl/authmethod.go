package acl

import (
	"context"
	"encoding/json"
	"flag"
	"time"

	"lictor/cmd/lictor/cli"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/textfile"
)

type methodFlags struct {
	display, description, locality, config cli.Optional[string]
	ttl                                    cli.Optional[time.Duration]
	host, cert, jwt                        string
}

func (f *methodFlags) add(fs *flag.FlagSet) {
	fs.Var(cli.StringValue(&f.display), "display-name", "Display `name` of the auth method.")
	fs.Var(cli.StringValue(&f.description), "description", "Description `text`.")
	fs.Var(cli.StringValue(&f.locality), "token-locality", "The `scope` of the tokens it creates: local or global.")
	fs.Var(cli.StringValue(&f.config), "config", "Auth method `configuration` in JSON. Use @FILE to read a file, or - for standard input.")
	fs.Var(cli.DurationValue(&f.ttl), "max-token-ttl", "Lifetime of the tokens it creates, as a `duration`.")
	fs.String("token-name-format", "", "Ignored, because tokens have no name. Consul 2.0 takes a `template`.")
	fs.StringVar(&f.host, "kubernetes-host", "", "Kubernetes API server `address`.")
	fs.StringVar(&f.cert, "kubernetes-ca-cert", "", "PEM CA `certificates` of the Kubernetes API server. Use @FILE to read a file, or - for standard input.")
	fs.StringVar(&f.jwt, "kubernetes-service-account-jwt", "", "Service account `token` with access to the TokenReview API.")
}

// apply updates m from the flags.
func (f *methodFlags) apply(c *cli.Console, m *aclstore.AuthMethod) error {
	m.DisplayName, m.Description = f.display.Or(m.DisplayName), f.description.Or(m.Description)
	m.TokenLocality, m.MaxTokenTTL = f.locality.Or(m.TokenLocality), f.ttl.Or(m.MaxTokenTTL)
	if f.config.IsSet {
		if f.host != "" || f.cert != "" || f.jwt != "" {
			return cli.Failf("Cannot use command line arguments with '-config' flags")
		}
		text, err := c.Data(f.config.Value)
		if err != nil {
			return cli.Failf("Error loading configuration file: %w", err)
		}
		var config json.RawMessage
		if err := textfile.ParseJSONOnce([]byte(text), &config); err != nil {
			return cli.Failf("Error parsing JSON for auth method config: %w", err)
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
			return cli.Failf("Error reading the current auth method configuration: %w", err)
		}
	}
	cert, err := c.Data(f.cert)
	if err != nil {
		return cli.Failf("Invalid '-kubernetes-ca-cert' value: %w", err)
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

// NewMethodCreate implements "lictor acl auth-method create".
func NewMethodCreate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	var f methodFlags
	var m aclstore.AuthMethod
	fs.StringVar(&m.Name, "name", "", "The `name` of the new auth method.")
	fs.StringVar(&m.Type, "type", "", "Auth method `type`: jwt, oidc, kubernetes or aws-iam.")
	f.add(fs)
	return func(ctx context.Context, args []string) error {
		if m.Type == "" {
			return cli.Usagef("Missing required '-type' flag")
		}
		if m.Name == "" {
			return cli.Usagef("Missing required '-name' flag")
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

// NewMethodRead implements "lictor acl auth-method read".
func NewMethodRead(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	name := fs.String("name", "", "The `name` of the auth method.")
	return func(ctx context.Context, _ []string) error {
		if *name == "" {
			return cli.Failf("Must specify the -name parameter")
		}
		if err := a.connect(nil); err != nil {
			return err
		}
		var m aclstore.AuthMethod
		if err := a.client.Get(ctx, "/v1/acl/auth-method/"+*name, nil, &m); apiclient.NotFound(err) {
			return cli.Failf("Auth method not found with name %q", *name)
		} else if err != nil {
			return cli.Failf("Error reading auth method %q: %w", *name, err)
		}
		return methodResource.print(a, &m)
	}
}

// NewMethodList implements "lictor acl auth-method list".
func NewMethodList(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	return listCommand(a, methodResource, nil, methodStub, func(s *formatter, m *aclstore.AuthMethod) {
		s.heading(m.Name)
		s.field("Type", m.Type)
		s.methodBody(m)
		s.metadata(nil, m.CreateIndex, m.ModifyIndex)
	})
}

// NewMethodUpdate implements "lictor acl auth-method update".
func NewMethodUpdate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := objectFlags(c, fs)
	var f methodFlags
	name := fs.String("name", "", "The `name` of the auth method.")
	f.add(fs)
	noMerge := noMergeFlag(fs)
	return func(ctx context.Context, args []string) error {
		if *name == "" {
			return cli.Failf("Cannot update an auth method without specifying the -name parameter")
		}
		if err := a.connect(args); err != nil {
			return err
		}
		var m aclstore.AuthMethod
		if err := a.client.Get(ctx, "/v1/acl/auth-method/"+*name, nil, &m); apiclient.NotFound(err) {
			return cli.Failf("Auth method not found with name %q", *name)
		} else if err != nil {
			return cli.Failf("Error when retrieving current auth method: %w", err)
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

// NewMethodDelete implements "lictor acl auth-method delete".
func NewMethodDelete(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	name := fs.String("name", "", "The `name` of the auth method.")
	return func(ctx context.Context, args []string) error {
		if *name == "" {
			return cli.Failf("Must specify the -name parameter")
		}
		if err := c.IgnoreNonFlags(args); err != nil {
			return err
		}
		return methodResource.delete(ctx, cn, objectRef{name: *name})
	}
}
