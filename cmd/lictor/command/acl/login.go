package acl

import (
	"context"
	"errors"
	"flag"
	"net/http"
	"strings"

	"lictor/cmd/lictor/cli"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/foundation/textfile"
)

type loginFlags struct {
	method, bearerFile, sink, kind, listen string
	meta                                   cli.Pairs
}

// typeOIDC is the auth method type that logs in through a browser.
const typeOIDC = "oidc"

// NewLogin implements "lictor login".
func NewLogin(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	f := loginFlags{meta: cli.Pairs{}}
	fs.StringVar(&f.method, "method", "", "The `name` of the auth method to log in with.")
	fs.StringVar(&f.bearerFile, "bearer-token-file", "", "Read the bearer token from this `file`.")
	fs.StringVar(&f.sink, "token-sink-file", "", "The `file` to write the new token to.")
	fs.StringVar(&f.kind, "type", "", "Auth method `type`. Required only for oidc, which logs in through a browser.")
	fs.StringVar(&f.listen, "oidc-callback-listen-addr", "localhost:8550", "With -type=oidc: local `address` for the browser callback. The auth method must allow http://ADDRESS/oidc/callback as a redirect URI.")
	fs.Var(f.meta, "meta", "Token metadata, as `key=value`. May be repeated.")
	aws := newAWSLogin(fs)
	return func(ctx context.Context, args []string) error {
		switch {
		case len(args) > 0:
			return cli.Failf("Should have no non-flag arguments.")
		case f.method == "":
			return cli.Failf("Missing required '-method' flag")
		case f.sink == "":
			return cli.Failf("Missing required '-token-sink-file' flag")
		case aws.auto || aws.given():
			return aws.login(ctx, &f, cn)
		case f.kind == typeOIDC && f.bearerFile != "":
			return cli.Failf("Cannot use '-bearer-token-file' flag with '-type=oidc'")
		case f.kind == typeOIDC:
			return f.loginOIDC(ctx, c, cn)
		case f.bearerFile == "":
			return cli.Failf("Missing required '-bearer-token-file' flag")
		}
		return f.login(ctx, cn)
	}
}

func (f *loginFlags) login(ctx context.Context, cn *cli.Connection) error {
	bearerToken, err := textfile.Read(f.bearerFile)
	if err != nil {
		return cli.Failf("Error reading bearer token: %w", err)
	}
	bearer := strings.TrimSpace(string(bearerToken))
	if bearer == "" {
		return cli.Failf("No bearer token found in %s", f.bearerFile)
	}
	return f.exchange(ctx, cn, bearer)
}

// exchange logs in with a bearer token.
func (f *loginFlags) exchange(ctx context.Context, cn *cli.Connection, bearer string) error {
	cl, err := cn.Client()
	if err != nil {
		return err
	}
	return f.saveToken(ctx, cn, cl, "/v1/acl/login", aclstore.Login{AuthMethod: f.method, BearerToken: bearer, Meta: f.meta})
}

// saveToken requests an ACL token and writes it to the sink file.
func (f *loginFlags) saveToken(ctx context.Context, cn *cli.Connection, cl *apiclient.Client, path string, credentials any) error {
	var token aclstore.Token
	if err := cli.Send(ctx, cl, http.MethodPost, path, credentials, &token); err != nil {
		return cli.Failf("Error logging in: %w", err)
	}
	if err := atomicfile.ReplaceOrOverwrite(f.sink, []byte(token.SecretID), 0o600); err != nil {
		return errors.Join(cli.Failf("Error writing token to file sink: %w", err), logout(ctx, cn, token.SecretID))
	}
	cn.Console.WarnIfExposed(f.sink)
	return nil
}

// logout destroys a token that could not be saved.
func logout(ctx context.Context, cn *cli.Connection, token string) error {
	cl, err := cn.WithToken(token).Client()
	if err == nil {
		err = cl.Call(ctx, apiclient.Request{Method: http.MethodPost, Path: "/v1/acl/logout"}, nil)
	}
	if err != nil {
		return cli.Failf("Error destroying the unsaved token: %w", err)
	}
	return nil
}

// NewLogout implements "lictor logout".
func NewLogout(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	return func(ctx context.Context, args []string) error {
		if len(args) > 0 {
			return cli.Failf("Should have no non-flag arguments.")
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		if err := cl.Call(ctx, apiclient.Request{Method: http.MethodPost, Path: "/v1/acl/logout"}, nil); err != nil {
			return cli.Failf("Error destroying token: %w", err)
		}
		return nil
	}
}
