package acl

import (
	"cmp"
	"context"
	"errors"
	"flag"

	"lictor/cmd/lictor/cli"
	"lictor/internal/auth/awsiam"
)

// awsLogin holds the login flags for aws-iam auth methods.
type awsLogin struct {
	auto   bool
	signer awsiam.Signer
}

func newAWSLogin(fs *flag.FlagSet) *awsLogin {
	a := &awsLogin{}
	s := &a.signer
	fs.BoolVar(&a.auto, "aws-auto-bearer-token", false, "Log in to an aws-iam auth method. AWS credentials come from the flags, the environment, ~/.aws/credentials or instance metadata.")
	fs.BoolVar(&s.Details, "aws-include-entity", false, "Let the servers look up the path and tags of the IAM role or user. Required if the auth method sets EnableIAMEntityDetails.")
	fs.StringVar(&s.ServerID, "aws-server-id-header-value", "", "Server ID header `value`. Must match the auth method's ServerIDHeaderValue.")
	fs.StringVar(&s.Region, "aws-region", "", "AWS `region` for STS. Default: AWS_REGION, then AWS_DEFAULT_REGION.")
	fs.StringVar(&s.STSEndpoint, "aws-sts-endpoint", "", "Custom STS endpoint `URL`.")
	fs.StringVar(&s.ID, "aws-access-key-id", "", "AWS access key `ID`. Requires -aws-secret-access-key.")
	fs.StringVar(&s.Secret, "aws-secret-access-key", "", "AWS secret access `key`. Visible in the process list: prefer AWS_SECRET_ACCESS_KEY.")
	fs.StringVar(&s.Session, "aws-session-token", "", "AWS session `token` for temporary credentials. Requires both access key flags.")
	return a
}

// given reports whether a flag that requires -aws-auto-bearer-token is set.
func (a *awsLogin) given() bool { return a.signer != awsiam.Signer{} }

// validate reports every conflict among the flags of an AWS login. A login has exactly one source for its bearer token,
// and AWS credentials are an access key pair with an optional session token.
func (a *awsLogin) validate(f *loginFlags) error {
	if !a.auto {
		return cli.Failf("The -aws-* flags apply only to AWS IAM login: add -aws-auto-bearer-token or remove them")
	}
	var problems []error
	if f.bearerFile != "" {
		problems = append(problems, cli.Failf("-aws-auto-bearer-token generates the bearer token: remove -bearer-token-file"))
	}
	if f.kind == typeOIDC {
		problems = append(problems, cli.Failf("-aws-auto-bearer-token needs an aws-iam auth method: remove -type=oidc"))
	}
	if keys := a.signer.Keys; keys != (awsiam.Keys{}) {
		for _, part := range []struct{ flag, value string }{{"-aws-access-key-id", keys.ID}, {"-aws-secret-access-key", keys.Secret}} {
			if part.value == "" {
				problems = append(problems, cli.Failf("Incomplete AWS credentials: add %s", part.flag))
			}
		}
	}
	return errors.Join(problems...)
}

// login signs an STS request and exchanges it for an ACL token.
func (a *awsLogin) login(ctx context.Context, f *loginFlags, cn *cli.Connection) error {
	err := a.validate(f)
	if err != nil {
		return err
	}
	signer := a.signer
	signer.Region = cmp.Or(signer.Region, cn.Console.Getenv("AWS_REGION"), cn.Console.Getenv("AWS_DEFAULT_REGION"))
	if signer.ID == "" {
		if signer.Keys, err = awsiam.FindKeys("-aws-access-key-id"); err != nil {
			return cli.Failf("Error finding AWS credentials: %w", err)
		}
	}
	bearer, err := signer.BearerToken(ctx)
	if err != nil {
		return cli.Failf("Error signing the AWS login request: %w", err)
	}
	return f.exchange(ctx, cn, bearer)
}
