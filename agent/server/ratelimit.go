package server

import (
	"sync/atomic"

	"lictor/agent/config"
	"lictor/internal/ratelimit"
	"lictor/internal/rpc"
	"lictor/internal/telemetry"
)

// rateLimiter bounds the calls of other agents that a server answers, as limits.request_limits says.
type rateLimiter struct{ rules atomic.Pointer[rateLimits] }

type rateLimits struct {
	enforce bool
	limiter *ratelimit.Pace
}

// ErrRateLimited is what a call gets beyond the bounds.
var ErrRateLimited = rpc.Errorf(rpc.Limited, "rate limit exceeded, try again later or against a different server")

// Rates are the bounds of the configuration.
func Rates(l *config.RequestLimits) (r ratelimit.Rates, enforce bool) {
	if l.Mode == "permissive" || l.Mode == "enforcing" {
		r = ratelimit.Rates{Read: l.ReadRate, Write: l.WriteRate, SourceRead: l.SourceReadRate, SourceWrite: l.SourceWriteRate}
	}
	return r, l.Mode == "enforcing"
}

// set puts bounds in force.
func (p *rateLimiter) set(l *config.RequestLimits) {
	r, enforce := Rates(l)
	p.rules.Store(&rateLimits{enforce, ratelimit.New(r)})
}

// allows tells whether a call is within the bounds.
func (p *rateLimiter) allows(r *rpc.Request, reads bool) bool {
	return p.rules.Load().limiter.Allow(reads, r.Peer.Address)
}

// rateLimit tells whether a call is beyond the bounds. Beyond those that are not enforced it is counted and logged only.
func (rh *handler) rateLimit(r *rpc.Request, reads bool) error {
	if rh.limiter.allows(r, reads) {
		return nil
	}
	rules := rh.limiter.rules.Load()
	kind, mode := "global/write", "permissive"
	if reads {
		kind = "global/read"
	}
	if rules.enforce {
		mode = "enforcing"
	}
	rh.server.Metrics.Counter("rpc.rate_limit.exceeded", telemetry.Label{Name: "limit_type", Value: kind}, telemetry.Label{Name: "op", Value: r.Method}, telemetry.Label{Name: "mode", Value: mode}).Add(1)
	if !rules.enforce {
		rh.server.Log.Debug("a call is beyond limits.request_limits, and would be refused if that were enforcing", "method", r.Method, "from", r.Peer.Address)
		return nil
	}
	return ErrRateLimited
}
