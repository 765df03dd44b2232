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
	Matches func(selector string) (bool, error)
}

// CheckSelector validates a binding rule selector for an auth method type.
func CheckSelector(kind, selector string) error {
	var err error
	switch kind {
	case "kubernetes":
		_, err = filter.Parse[kubernetesFields](selector)
	case "aws-iam":
		_, err = filter.Parse[awsFields](selector)
	default:
		_, err = filter.Parse[jwt.Claims](selector)
	}
	return err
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
