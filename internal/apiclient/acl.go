package apiclient

import (
	"context"
	"net/url"
)

// A ListedPolicy is an ACL policy without its rules.
type ListedPolicy struct{ ID, Name, Description string }

// Policies lists the ACL policies. It needs acl:read.
func (c *Client) Policies(ctx context.Context, query url.Values) ([]ListedPolicy, error) {
	return getAs[[]ListedPolicy](ctx, c, "/v1/acl/policies", query)
}

// A ListedToken is an ACL token without its grants.
type ListedToken struct {
	AccessorID, Description string
	SecretID                string // "<hidden>" or empty without acl:write
}

// Tokens lists the ACL tokens. It needs acl:read.
func (c *Client) Tokens(ctx context.Context, query url.Values) ([]ListedToken, error) {
	return getAs[[]ListedToken](ctx, c, "/v1/acl/tokens", query)
}
