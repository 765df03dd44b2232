package preparedquery

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"lictor/internal/rpc"
)

// A refusal is the error of a command that changed nothing because of what is in the state, in Consul's words.
type refusal struct{ text string }

func (r *refusal) Error() string { return r.text }

func refuse(format string, args ...any) error { return &refusal{fmt.Sprintf(format, args...)} }

// said puts Consul's words before those of a refusal; other errors stay as they are.
func said(err error) error {
	var r *refusal
	if errors.As(err, &r) {
		return rpc.Errorf(rpc.Internal, "raft apply failed: %v", err)
	}
	return err
}

// ErrNotFound tells that there is no such query.
var ErrNotFound = rpc.Errorf(rpc.NotFound, "Query not found")

var (
	errHasID     = rpc.Errorf(rpc.Internal, "ID must be empty when creating a new prepared query")
	errNoSession = errors.New("Must be bound to a session")
	errNoService = errors.New("Must provide a Service name to query")
	errTargets   = errors.New("Targets cannot be populated with NearestN or Datacenters")
	errSameness  = errors.New("Service.SamenessGroup is a Consul Enterprise feature: leave it empty")
	errHidden    = fmt.Errorf("Token: %q is the placeholder for a redacted token; use a token's SecretID, or \"\" for no token", hidden)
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

// validID refuses what cannot be a query's ID.
func validID(id string) error {
	if len(id) != 36 {
		return errors.New("UUID must be 36 characters")
	}
	if n := strings.Count(id, "-"); n > 4 {
		return fmt.Errorf(`UUID should have maximum of 4 "-"; got %d`, n)
	}
	if _, err := hex.DecodeString(strings.ReplaceAll(id, "-", "")); err != nil {
		return fmt.Errorf("Invalid UUID: %w", err)
	}
	return nil
}

// checkID is validID in the words of a lookup.
func checkID(id string) error {
	if err := validID(id); err != nil {
		return rpc.Errorf(rpc.Internal, "failed prepared query lookup: index error: %v", err)
	}
	return nil
}
