package main

import (
	"cmp"
	"context"
	"errors"
	"flag"

	"lictor/internal/auth/awsiam"
)

// awsLogin are the flags of login for auth methods of type aws-iam.
type awsLogin struct {
	auto   bool
	signer awsiam.Signer
}

func newAWSLogin(fs *flag.FlagSet) *awsLogin {
	a := &awsLogin{}
	s := &a.signer
	fs.BoolVar(&a.auto, "aws-auto-bearer-token", false, "Log in by an auth method of type aws-iam, as whom the AWS keys are of: those of the flags, "+
		"of the environment, of ~/.aws/credentials or of the machine.")
	fs.BoolVar(&s.Details, "aws-include-entity", false, "Let the servers ask AWS for path and tags of the role or user, which auth methods with EnableIAMEntityDetails need.")
	fs.StringVar(&s.ServerID, "aws-server-id-header-value", "", "The `name` of the servers to log in to, where the auth method has one as ServerIDHeaderValue.")
	fs.StringVar(&s.Region, "aws-region", "", "The `region` whose STS is asked. Without it AWS_REGION and AWS_DEFAULT_REGION count.")
	fs.StringVar(&s.STSEndpoint, "aws-sts-endpoint", "", "The `URL` of STS, if it is not AWS's own.")
	fs.StringVar(&s.ID, "aws-access-key-id", "", "The `id` of the AWS key.")
	fs.StringVar(&s.Secret, "aws-secret-access-key", "", "The secret `key` itself. Others on this host can see it: AWS_SECRET_ACCESS_KEY is safer.")
	fs.StringVar(&s.Session, "aws-session-token", "", "The `token` that belongs to a key with an end.")
	return a
}

// given tells whether there is a flag that has a meaning only with -aws-auto-bearer-token.
func (a *awsLogin) given() bool { return a.signer != awsiam.Signer{} }

// validate reports every conflict among the flags of an AWS login. A login has exactly one source for its bearer token,
// and AWS credentials are an access key pair with an optional session token.
func (a *awsLogin) validate(f *loginFlags) error {
	if !a.auto {
		return failf("The -aws-* flags apply only to AWS IAM login: add -aws-auto-bearer-token or remove them")
	}
	var problems []error
	if f.bearerFile != "" {
		problems = append(problems, failf("-aws-auto-bearer-token generates the bearer token: remove -bearer-token-file"))
	}
	if f.kind == byBrowser {
		problems = append(problems, failf("-aws-auto-bearer-token needs an aws-iam auth method: remove -type=oidc"))
	}
	if keys := a.signer.Keys; keys != (awsiam.Keys{}) {
		for _, part := range []struct{ flag, value string }{{"-aws-access-key-id", keys.ID}, {"-aws-secret-access-key", keys.Secret}} {
			if part.value == "" {
				problems = append(problems, failf("Incomplete AWS credentials: add %s", part.flag))
			}
		}
	}
	return errors.Join(problems...)
}

// login signs an STS request and exchanges it for an ACL token.
func (a *awsLogin) login(ctx context.Context, f *loginFlags, cn *connection) error {
	err := a.validate(f)
	if err != nil {
		return err
	}
	signer := a.signer
	signer.Region = cmp.Or(signer.Region, cn.console.getenv("AWS_REGION"), cn.console.getenv("AWS_DEFAULT_REGION"))
	if signer.ID == "" {
		if signer.Keys, err = awsiam.FindKeys("-aws-access-key-id"); err != nil {
			return failf("Error finding AWS credentials: %w", err)
		}
	}
	bearer, err := signer.Proof(ctx)
	if err != nil {
		return failf("Error signing the AWS login request: %w", err)
	}
	return f.exchange(ctx, cn, bearer)
}
