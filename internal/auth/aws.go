package auth

import (
	"context"

	"lictor/internal/auth/awsiam"
)

// awsFields are what selectors may name.
type awsFields struct {
	EntityName string            `bexpr:"entity_name"`
	EntityID   string            `bexpr:"entity_id"`
	AccountID  string            `bexpr:"account_id"`
	EntityPath string            `bexpr:"entity_path"`
	EntityTags map[string]string `bexpr:"entity_tags"`
}

// An awsVerifier lets AWS tell who has signed.
type awsVerifier struct {
	config  awsiam.Config
	checker *awsiam.Checker
}

func NewAWS(text []byte) (Verifier, error) {
	v := &awsVerifier{}
	if err := DecodeConfig(text, &v.config); err != nil {
		return nil, err
	}
	var err error
	if v.checker, err = awsiam.New(v.config); err != nil {
		return nil, err
	}
	return v, nil
}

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

func (v *awsVerifier) Verify(ctx context.Context, bearer string) (*Identity, error) {
	who, err := v.checker.Check(ctx, bearer)
	if err != nil {
		return nil, err
	}
	values := map[string]string{"entity_name": who.Name, "entity_id": who.ID, "account_id": who.Account, "entity_path": who.Path}
	for name, value := range who.Tags {
		values["entity_tags."+name] = value
	}
	return &Identity{values, matcher(awsFields{who.Name, who.ID, who.Account, who.Path, who.Tags})}, nil
}
