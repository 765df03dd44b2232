package server

import (
	"log/slog"
	"sync/atomic"

	"lictor/agent/config"
	"lictor/agent/router"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
)

// rateLimiter applies limits.request_limits to RPCs from other agents.
type rateLimiter struct {
	route   *router.Router
	log     *slog.Logger
	metrics *telemetry.Registry
	rules   atomic.Pointer[rateLimits]
}

type rateLimits struct {
	active, enforce bool
	limiter         *ratelimit.Limiter
	repeats         *ratelimit.Limiter // bounds what a peer gains by marking all its reads as repeats
	log             *ratelimit.Log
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
	const maxRepeats = 4 // per read
	repeats := ratelimit.New(ratelimit.Rates{Read: maxRepeats * r.Read, SourceRead: maxRepeats * r.SourceRead})
	p.rules.Store(&rateLimits{r != ratelimit.Rates{}, enforce, ratelimit.New(r), repeats, ratelimit.NewLog()})
}

// limitRate counts and logs an RPC that exceeds the limits, and rejects it in enforcing mode.
func (p *rateLimiter) limitRate(r *request) error {
	rules := p.rules.Load()
	if r.peer == nil || !rules.active {
		return nil
	}
	inTransit := r.peer.Server && r.Hops > 0 && p.route.IsRemote(r.Header)
	if inTransit || r.betweenServers() || r.watchesLeader() || r.reportsToLeader() || r.kind == kindTransfer {
		return nil
	}
	reads := r.traits.ReadOnly
	if (reads && r.Repeat && rules.repeats.Allow(reads, r.peer.Address)) || rules.limiter.Allow(reads, r.peer.Address) {
		return nil
	}
	limitType, mode := "global/write", "permissive"
	if reads {
		limitType = "global/read"
	}
	if rules.enforce {
		mode = "enforcing"
	}
	p.metrics.Counter("rpc.rate_limit.exceeded", telemetry.Label{Name: "limit_type", Value: limitType},
		telemetry.Label{Name: "op", Value: r.traits.Name}, telemetry.Label{Name: "mode", Value: mode}).Add(1)
	rules.log.Exceeded(p.log, rules.enforce, r.traits.Name, r.peer.Address)
	if !rules.enforce {
		return nil
	}
	return rpc.WithRetryAfter(ErrRateLimited, rules.limiter.Delay(reads, r.peer.Address))
}
