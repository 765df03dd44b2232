package tokenresolver

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"lictor/agent/token"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

const (
	// slowVerification is the time after which a request that still waits for its token counts as delayed by an outage.
	slowVerification = 500 * time.Millisecond
	// verificationTimeout limits the probe in heartbeatsRefused.
	verificationTimeout = 5 * time.Second
)

// A tokenOutage records when this agent last refused a request because it could not verify the token. It is safe for concurrent use.
type tokenOutage struct{ last atomic.Pointer[time.Time] }

// observe takes the result of a verification that began at start. A caller that gives up early is no sign of an outage.
func (o *tokenOutage) observe(start time.Time, err error) {
	gaveUpEarly := errors.Is(err, context.Canceled) && time.Since(start) < slowVerification
	if unverified(err) && !gaveUpEarly {
		o.last.Store(new(time.Now()))
	}
}

// within reports whether a request was refused in the last d.
func (o *tokenOutage) within(d time.Duration) bool {
	last := o.last.Load()
	return last != nil && time.Since(*last) < d
}

// unverified reports whether err leaves open if a token is valid.
func unverified(err error) bool {
	return err != nil && rpc.CodeOf(err) != rpc.PermissionDenied && rpc.CodeOf(err) != acl.CodeDisabled
}

// resolutionError returns err, or the failure for which the down policy denies everything to a token.
func (r *Resolver) resolutionError(az acl.Authorizer, err error) error {
	if down, ok := az.(*acl.DownAuthorizer); ok && r.Settings.ACL.DownPolicy == acl.DownDeny {
		return down.Cause
	}
	return err
}

// HeartbeatsRefused implements local.Config.HeartbeatsRefused. It also verifies the token itself, because the application may have
// backed off, or its heartbeat may still be waiting.
func (r *Resolver) HeartbeatsRefused(secret string, within time.Duration) bool {
	if !r.Enabled() {
		return false
	}
	ctx, cancel := context.WithTimeout(r.Context, verificationTimeout)
	defer cancel()
	start := time.Now()
	secret = cmp.Or(secret, r.Tokens.Get(token.Default))
	if unverified(r.Barrier(ctx, secret, true)) || unverified(r.resolutionError(r.ResolveLocal(ctx, secret))) {
		return true
	}
	if time.Since(start) >= slowVerification { // let the heartbeats finish that waited just as long
		time.Sleep(slowVerification)
	}
	return r.outage.within(within)
}
