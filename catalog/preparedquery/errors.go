package preparedquery

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"lictor/internal/rpc"
)

// A commandError means that a command was rejected because of the stored state, and changed nothing.
type commandError struct{ text string }

func (r *commandError) Error() string { return r.text }

func commandErrorf(format string, args ...any) error {
	return &commandError{fmt.Sprintf(format, args...)}
}

// wrapCommandError gives a commandError its RPC code, and returns other errors unchanged.
func wrapCommandError(err error) error {
	var cmdErr *commandError
	if errors.As(err, &cmdErr) {
		return rpc.Errorf(rpc.Internal, "Invalid prepared query: %v", err)
	}
	return err
}

// ErrNotFound is returned for a query that does not exist.
var ErrNotFound = rpc.Errorf(rpc.NotFound, "Query not found")

var (
	errHasID         = rpc.Errorf(rpc.Internal, "ID must be empty when creating a new prepared query")
	errNoSession     = errors.New("Must be bound to a session")
	errNoService     = errors.New("Must provide a Service name to query")
	errTargets       = errors.New("Targets cannot be populated with NearestN or Datacenters")
	errSameness      = errors.New("Service.SamenessGroup is a Consul Enterprise feature: leave it empty")
	errRedactedToken = fmt.Errorf("Token: %q is the placeholder for a redacted token; use a token's SecretID, or \"\" for no token", redactedToken)
)

func errTTL(ttl string) error {
	return fmt.Errorf("DNS.TTL: %q is invalid; use a non-negative duration such as 10s, or \"\" for the service's TTL", ttl)
}

func errByID(id string) error {
	return rpc.Errorf(rpc.Internal, "query %s is a template; execute it by a name that matches its prefix, not by ID", id)
}

func errMissing(id string) error {
	return rpc.Errorf(rpc.Internal, "Cannot modify non-existent prepared query: '%s'", id)
}

// validateID checks the format of a query ID.
func validateID(id string) error {
	if len(id) != 36 {
		return errors.New("UUID must be 36 characters")
	}
	if n := strings.Count(id, "-"); n > 4 {
		return fmt.Errorf(`UUID should have maximum of 4 "-"; got %d`, n)
	}
	if _, err := hex.DecodeString(strings.ReplaceAll(id, "-", "")); err != nil {
		return errors.New("Invalid UUID: it may contain only hexadecimal digits and dashes")
	}
	return nil
}

// checkID is validateID with Consul's error text for a failed lookup.
func checkID(id string) error {
	if err := validateID(id); err != nil {
		return rpc.Errorf(rpc.Internal, "failed prepared query lookup: %v", err)
	}
	return nil
}
