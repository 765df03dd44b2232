//go:build e2e

package soak

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/consul/api"
)

const (
	renewedSessions   = 200             // sessions that are renewed throughout the run
	abandonedSessions = 5               // concurrent sessions that are never renewed
	ttlMultiplier     = 2               // a session expires after this multiple of its TTL
	expirySlack       = 5 * time.Second // allowed expiry delay: time for a new leader to take over and write
	abandonedTTL      = 10 * time.Second
	renewalsPerTTL    = 3
)

// renewSession creates a session and renews it through random agents until ctx is canceled. It reports a violation if the session
// expires early. The session belongs to the client agent, which is never killed.
func (r *run) renewSession(ctx context.Context, random *rand.Rand) {
	ttl := time.Duration(10+random.IntN(50)) * time.Second
	client := r.agents[len(r.agents)-1]
	var id string
	for id == "" && ctx.Err() == nil {
		var err error
		if id, _, err = client.client.Session().Create(&api.SessionEntry{Name: "renewed", TTL: ttl.String()}, nil); err != nil {
			sleep(ctx, time.Second)
		}
	}
	for last := r.elapsed(); ctx.Err() == nil; {
		sleep(ctx, ttl/renewalsPerTTL/2+time.Duration(random.Int64N(int64(ttl/renewalsPerTTL))))
		target := client
		if random.IntN(2) == 0 {
			target = r.agents[random.IntN(len(r.agents))]
		}
		call := r.elapsed()
		s, _, err := target.client.Session().Renew(id, nil)
		switch {
		case err != nil: // there is no leader, or the agent is down
			r.count("failed renewals")
			if sleep(ctx, time.Second); ctx.Err() == nil {
				if s, _, err = client.client.Session().Renew(id, nil); err == nil && s != nil {
					last = call
				}
			}
		case s != nil:
			r.count("renewals")
			last = call
		}
		if err == nil && s == nil && ctx.Err() == nil {
			if age := r.elapsed() - last; age < ttlMultiplier*ttl {
				r.reportViolation(fmt.Sprintf("session %s with a TTL of %s expired %s after a renewal", id, ttl, age.Round(time.Millisecond)))
			}
			return
		}
	}
}

// abandonSessions creates one session after another without renewing them, and checks that each expires on time.
func (r *run) abandonSessions(ctx context.Context) {
	client := r.agents[len(r.agents)-1].client
	for ctx.Err() == nil {
		call := r.elapsed()
		id, _, err := client.Session().Create(&api.SessionEntry{Name: "abandoned", TTL: abandonedTTL.String()}, nil)
		if err != nil {
			sleep(ctx, time.Second)
			continue
		}
		created := r.elapsed()
		for gone := false; !gone && ctx.Err() == nil; {
			queried := r.elapsed()
			s, _, err := client.Session().Info(id, nil)
			now := r.elapsed()
			if gone = err == nil && s == nil; gone {
				r.count("expired sessions")
				if now-call < ttlMultiplier*abandonedTTL {
					r.reportViolation(fmt.Sprintf("session %s expired %s after its creation", id, now-call))
				}
			} else if late := queried - max(created, r.leaderSince()) - ttlMultiplier*abandonedTTL - expirySlack; err == nil && late > 0 {
				r.reportViolation(fmt.Sprintf("session %s created at %s still exists at %s; leader elected at %s", id, created, queried, r.leaderSince()))
				return
			}
			sleep(ctx, 250*time.Millisecond)
		}
	}
}
