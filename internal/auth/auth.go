// Package auth verifies login credentials for the jwt, kubernetes and aws-iam auth methods. It takes a method's
// configuration as JSON and returns the verified identity. Package acl/store turns that identity into a token.
package auth

import (
	"context"

	"lictor/internal/auth/jwt"
	"lictor/internal/filter"
)

// A Verifier checks proofs of one auth method.
type Verifier interface {
	// Verify tells what a bearer token proves. Errors are for who logs in.
	Verify(ctx context.Context, bearer string) (*Identity, error)
	// Variables lists what binding rules may name in templates.
	Variables() []string
}

// A Identity is what somebody has proven of themselves.
type Identity struct {
	Values  map[string]string // by the names that templates have for them
	Matches func(selector string) (bool, error)
}

// CheckSelector tells what is wrong with the selector of a rule for methods of a type.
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

// matcher makes the function of a proof that evaluates selectors: the values are parameters of the expression, and never
// part of its text.
func matcher[T any](fields T) func(string) (bool, error) {
	return func(selector string) (bool, error) {
		f, err := filter.Parse[T](selector)
		if err != nil {
			return false, err
		}
		return f.Keep(fields)
	}
}
