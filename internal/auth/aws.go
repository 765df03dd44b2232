package auth

import (
	"context"

	"lictor/internal/auth/awsiam"
)

// awsFields are the selector fields of aws-iam methods.
type awsFields struct {
	EntityName string            `bexpr:"entity_name"`
	EntityID   string            `bexpr:"entity_id"`
	AccountID  string            `bexpr:"account_id"`
	EntityPath string            `bexpr:"entity_path"`
	EntityTags map[string]string `bexpr:"entity_tags"`
}

// An awsVerifier identifies the signer of a request through AWS STS.
type awsVerifier struct {
	config  awsiam.Config
	checker *awsiam.Checker
}

// CheckAWS validates a new configuration of an aws-iam auth method, including each of its principals.
func CheckAWS(text []byte) error {
	var config awsiam.Config
	if err := DecodeConfig(text, &config); err != nil {
		return err
	}
	_, err := awsiam.New(config)
	return err
}

// NewAWS returns the verifier of an aws-iam auth method. It ignores the principals that can match nobody.
func NewAWS(text []byte) (Verifier, error) {
	v := &awsVerifier{}
	if err := DecodeConfig(text, &v.config); err != nil {
		return nil, err
	}
	var err error
	if v.checker, err = awsiam.New(v.config.WithUsablePrincipals()); err != nil {
		return nil, err
	}
	return v, nil
}

// Variables implements the Verifier interface.
func (v *awsVerifier) Variables() []string {
	all := []string{"entity_name", "entity_id", "account_id"}
	if v.config.EnableIAMEntityDetails {
		all = append(all, "entity_path")
	}
	for _, tag := range v.config.IAMEntityTags {
		all = append(all, "entity_tags."+tag)
	}
	return all
}

// Verify implements the Verifier interface.
func (v *awsVerifier) Verify(ctx context.Context, bearer string) (*Identity, error) {
	caller, err := v.checker.Check(ctx, bearer)
	if err != nil {
		return nil, err
	}
	values := map[string]string{"entity_name": caller.Name, "entity_id": caller.ID, "account_id": caller.Account, "entity_path": caller.Path}
	for name, value := range caller.Tags {
		values["entity_tags."+name] = value
	}
	return &Identity{Values: values, Matches: matcher(awsFields{caller.Name, caller.ID, caller.Account, caller.Path, caller.Tags})}, nil
}
