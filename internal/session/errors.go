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

func errMissingNode(node string) error {
	return commandErrorf("Missing node registration: node %.256q is not in the catalog", node)
}

// wrapCommandError gives a commandError its RPC code, and returns other errors unchanged.
// It adds no prefix, because Patroni recognizes a lost session by a response that starts with "invalid session".
func wrapCommandError(err error) error {
	var cmdErr *commandError
	if errors.As(err, &cmdErr) {
		return rpc.Errorf(rpc.Internal, "%v", err)
	}
	return err
}

// Validation errors. Clients match the start of errTTLRange, so no other error may start like it.
var errNoNode = rpc.Errorf(rpc.Internal, "Must provide Node")

func errBehavior(got string) error {
	return rpc.Errorf(rpc.Internal, "Invalid Behavior setting '%s'", got)
}

func errTTLRange(got, min time.Duration) error {
	err := rpc.Errorf(rpc.Internal, "Invalid Session TTL '%d', must be between [%v=%v]", int64(got), min, MaxTTL)
	return reason.With(err, reason.SessionTTL)
}

func errTTLSyntax(err error) error {
	return rpc.Errorf(rpc.Internal, "Session TTL: %v", err)
}

func errNotFound(id string) error {
	return rpc.Errorf(rpc.NotFound, "Session id '%s' not found", id)
}
