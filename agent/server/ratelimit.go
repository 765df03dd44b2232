package server

import (
	"sync/atomic"

	"lictor/agent/config"
	"lictor/internal/ratelimit"
	"lictor/internal/rpc"
	"lictor/internal/telemetry"
)

// rateLimiter applies limits.request_limits to RPCs from other agents.
type rateLimiter struct{ rules atomic.Pointer[rateLimits] }

type rateLimits struct {
	enforce bool
	limiter *ratelimit.Limiter
	log     *ratelimit.Log
}

// ErrRateLimited means that limits.request_limits was exceeded.
var ErrRateLimited = rpc.Errorf(rpc.Limited, "rate limit exceeded, try again later or against a different server")

// Rates returns the configured rate limits and whether they are enforced.
func Rates(l *config.RequestLimits) (r ratelimit.Rates, enforce bool) {
	if l.Mode == "permissive" || l.Mode == "enforcing" {
		r = ratelimit.Rates{Read: l.ReadRate, Write: l.WriteRate, SourceRead: l.SourceReadRate, SourceWrite: l.SourceWriteRate}
	}
	return r, l.Mode == "enforcing"
}

// set replaces the limits.
func (p *rateLimiter) set(l *config.RequestLimits) {
	r, enforce := Rates(l)
	p.rules.Store(&rateLimits{enforce, ratelimit.New(r), ratelimit.NewLog()})
}

// allows reports whether an RPC is within the limits.
func (p *rateLimiter) allows(r *rpc.Request, reads bool) bool {
	return p.rules.Load().limiter.Allow(reads, r.Peer.Address)
}

// rateLimit counts and logs an RPC that exceeds the limits, and rejects it in enforcing mode.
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
	rules.log.Exceeded(rh.server.Log, rules.enforce, r.Method, r.Peer.Address)
	if !rules.enforce {
		return nil
	}
	return ErrRateLimited
}
