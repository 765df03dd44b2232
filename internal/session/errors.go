package session

import (
	"errors"
	"fmt"
	"time"

	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
)

// A commandError means that a command was rejected because of the stored state, and changed nothing. Its text matches Consul's.
type commandError struct{ text string }

func (r *commandError) Error() string { return r.text }

func commandErrorf(format string, args ...any) error {
	return &commandError{fmt.Sprintf(format, args...)}
}

// ErrMissing is returned for a lock operation without a session ID.
var ErrMissing = commandErrorf("missing session")

var errMissingNode = commandErrorf("Missing node registration")

// wrapCommandError adds one of Consul's prefixes to a commandError, and returns other errors unchanged.
func wrapCommandError(prefix string, err error) error {
	var cmdErr *commandError
	if errors.As(err, &cmdErr) {
		return rpc.Errorf(rpc.Internal, "%s: %v", prefix, err)
	}
	return err
}

// Validation errors. Their texts match Consul's, and clients match the start of errTTLRange.
var errNoNode = rpc.Errorf(rpc.Internal, "Must provide Node")

func errBehavior(got string) error {
	return rpc.Errorf(rpc.Internal, "Invalid Behavior setting '%s'", got)
}

func errTTLRange(got, min time.Duration) error {
	err := rpc.Errorf(rpc.Internal, "Invalid Session TTL '%d', must be between [%v=%v]", int64(got), min, MaxTTL)
	return reason.With(err, reason.SessionTTL)
}

func errTTLSyntax(got string, err error) error {
	return rpc.Errorf(rpc.Internal, "Session TTL '%s' invalid: %v", got, err)
}

func errNotFound(id string) error {
	return rpc.Errorf(rpc.NotFound, "Session id '%s' not found", id)
}
