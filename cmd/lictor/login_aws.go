package main

import (
	"cmp"
	"context"
	"flag"
	"os"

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

func (a *awsLogin) login(ctx context.Context, f *loginFlags, cn *connection) error {
	s := a.signer
	switch {
	case !a.auto:
		return failf("The '-aws-...' flags need '-aws-auto-bearer-token'")
	case f.bearerFile != "":
		return failf("'-aws-auto-bearer-token' makes the bearer token: leave '-bearer-token-file' out")
	case f.kind == byBrowser:
		return failf("'-aws-auto-bearer-token' is for auth methods of type aws-iam, not of type oidc")
	case (s.ID == "") != (s.Secret == ""):
		return failf("'-aws-access-key-id' and '-aws-secret-access-key' need each other")
	case s.ID == "" && s.Session != "":
		return failf("'-aws-session-token' needs '-aws-access-key-id' and '-aws-secret-access-key'")
	}
	if s.ID == "" {
		var err error
		if s.Keys, err = awsiam.FindKeys("-aws-access-key-id"); err != nil {
			return failf("Error logging in with AWS: %w", err)
		}
	}
	s.Region = cmp.Or(s.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	bearer, err := s.Proof(ctx)
	if err != nil {
		return failf("Error logging in with AWS: %w", err)
	}
	return f.exchange(ctx, cn, bearer)
}
