// Package auth verifies login credentials for the jwt, kubernetes and aws-iam auth methods. It takes a method's
// configuration as JSON and returns the verified identity. Package acl/store turns that identity into a token.
package auth

import (
	"context"

	"lictor/internal/auth/jwt"
	"lictor/internal/filter"
)

// A Verifier checks credentials for one auth method.
type Verifier interface {
	// Verify returns the identity behind a bearer token. Its errors are shown to unauthenticated clients.
	Verify(ctx context.Context, bearer string) (*Identity, error)
	// Variables lists the names that binding rules may interpolate.
	Variables() []string
}

// An Identity is the result of a successful verification.
type Identity struct {
	Values  map[string]string // by variable name
	Missing []string          // variables that the auth method defines but the credential lacks
	Matches func(selector string) (bool, error)
}

// CheckSelector validates the selector of a new binding rule for an auth method type.
func CheckSelector(kind, selector string) error {
	switch kind {
	case "kubernetes":
		return filter.Check[kubernetesFields](selector)
	case "aws-iam":
		return filter.Check[awsFields](selector)
	}
	return filter.Check[jwt.Claims](selector)
}

// matcher returns a selector evaluator. Field values are passed as data and never become part of the expression.
func matcher[T any](fields T) func(string) (bool, error) {
	return func(selector string) (bool, error) {
		f, err := filter.Parse[T](selector)
		if err != nil {
			return false, err
		}
		return f.Keep(fields)
	}
}
