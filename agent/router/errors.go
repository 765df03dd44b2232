package router

import (
	"context"
	"errors"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// ErrNoServers is what a client agent answers while it knows no server. The text is Consul's.
var ErrNoServers = rpc.Errorf(rpc.NoLeader, "No known Consul servers")

// errRateLimited is what a call gets that exceeds limits.rpc_rate. The text is Consul's.
var errRateLimited = rpc.Errorf(rpc.Limited, "RPC rate limit exceeded")

// Sentinels are the errors that are told from others by what they are.
var Sentinels = []error{state.ErrNoLeader, state.ErrUncertain, state.ErrStopped, rpc.ErrNoDatacenter, ErrNoServers, errRateLimited}

// notExecuted is the error of a call that ctx has ended while nobody carried it out.
func notExecuted(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return rpc.Unbegun(state.ErrNoLeader)
	}
	return ctx.Err()
}

// IsCanceled tells whether a call ended because its caller has not waited for the answer, which tells nothing of the server.
func IsCanceled(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// OutcomeUnknown says what the loss of a connection means for a call that changes something.
func OutcomeUnknown(err error, repeatable bool) error {
	var broken *rpc.ConnError
	if repeatable || !errors.As(err, &broken) || !broken.Sent {
		return err
	}
	return rpc.Errorf(rpc.CodeOf(state.ErrUncertain), "the server at %s went away before it answered, and may have carried out the call or not: %s", broken.Target.Address, broken.Err)
}

// IsNoLeader is the error of a call that found nobody to answer it.
func IsNoLeader(err error) bool {
	return errors.Is(err, state.ErrNoLeader) || rpc.CodeOf(err) == rpc.NoLeader
}
