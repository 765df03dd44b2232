package router

import (
	"context"
	"errors"

	"lictor/internal/acl"
	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// ErrNoServers means that the agent knows no server. The text matches Consul.
var ErrNoServers = reason.With(rpc.Errorf(rpc.NoLeader, "No known Consul servers"), reason.NoServers)

// errRateLimited means that limits.rpc_rate was exceeded. The text matches Consul.
var errRateLimited = reason.With(rpc.Errorf(rpc.Limited, "RPC rate limit exceeded"), reason.RPCRate)

// Sentinels are the errors that errors.Is still recognizes after an RPC. Each has a reason of its own.
var Sentinels = []error{
	state.ErrNoLeader, state.ErrStalled, state.ErrOutcomeUnknown, state.ErrStopped, rpc.ErrNoDatacenter, ErrNoServers, errRateLimited,
	acl.ErrNotFound, acl.ErrNoToken, acl.ErrNotBootstrapped,
}

// notExecuted returns the error for an RPC whose context ended before any server executed it.
func notExecuted(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return rpc.NotExecuted(state.ErrNoLeader)
	}
	return ctx.Err()
}

// IsCanceled reports whether the caller stopped waiting, which says nothing about the server's health.
func IsCanceled(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// OutcomeUnknown converts a connection failure during a non-idempotent RPC into an "outcome unknown" error.
func OutcomeUnknown(err error, idempotent bool) error {
	var connErr *rpc.ConnError
	if idempotent || !errors.As(err, &connErr) || !connErr.Sent {
		return err
	}
	return rpc.Errorf(rpc.CodeOf(state.ErrOutcomeUnknown), "lost connection to server %s before it responded; the request may or may not have been applied: %s", connErr.Target.Address, connErr.Err)
}

// IsNoLeader reports whether err means that no leader was available.
func IsNoLeader(err error) bool {
	return errors.Is(err, state.ErrNoLeader) || rpc.CodeOf(err) == rpc.NoLeader
}
