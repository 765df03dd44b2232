package session

import (
	"context"
	"log/slog"
	"time"

	"lictor/internal/expiry"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/state"
	"lictor/kv"
)

// Expiry invalidates sessions that are not renewed in time. Deadlines exist only in the leader's memory, and a new leader or an outage
// restarts every TTL. As in Consul, the TTL is a lower bound: a session expires after twice its TTL. A nil *Expiry ignores TTLs.
type Expiry struct {
	log            state.Log
	logger         *slog.Logger
	invalidateTime *telemetry.Sample // session_ttl.invalidate
	queue          *expiry.Queue
	expired        func(Invalidated)
}

// graceFactor is the number of TTLs that a session survives without renewal.
const graceFactor = 2

// NewExpiry returns an Expiry that is idle until Run is called. It passes each session to expired after invalidating it.
func NewExpiry(log state.Log, logger *slog.Logger, metrics *telemetry.Registry, expired func(Invalidated)) *Expiry {
	e := &Expiry{log: log, logger: logger, expired: expired, invalidateTime: metrics.Sample("session_ttl.invalidate")}
	e.queue = expiry.New(expiry.Hooks{Load: e.load, Confirm: expiry.Leadership(log), Due: e.due, Expire: e.expire}, logger.With("ttls", "sessions"))
	metrics.GaugeFunc("session_ttl.active", func() float64 { return float64(e.queue.Len()) })
	return e
}

// Run expires sessions until ctx is done. Only the leader calls it.
func (e *Expiry) Run(ctx context.Context) { e.queue.Run(ctx) }

// load schedules the sessions that have no deadline yet.
func (e *Expiry) load() {
	for s := range Sessions.All(e.log.DB().ReadUnwatched()) {
		if ttl := s.ttl(); ttl > 0 {
			e.queue.Add(expiry.Item{Name: s.ID}, graceFactor*ttl)
		}
	}
}

// Reset restarts a session's TTL. It returns false if the session is already being invalidated.
func (e *Expiry) Reset(s *Session) bool {
	ttl := s.ttl()
	if e == nil || ttl <= 0 {
		return true
	}
	return e.queue.Extend(expiry.Item{Name: s.ID}, graceFactor*ttl)
}

// due reports whether the session still exists.
func (e *Expiry) due(i expiry.Item) bool {
	return Find(e.log.DB().ReadUnwatched(), i.Name) != nil
}

func (e *Expiry) expire(ctx context.Context, items []expiry.Item) error {
	d, before := &Destroy{}, e.log.DB().ReadUnwatched()
	for _, i := range items {
		d.IDs = append(d.IDs, i.Name)
	}
	defer e.invalidateTime.Since(time.Now())
	_, err := e.log.Apply(ctx, d)
	if err != nil && ctx.Err() == nil {
		e.logger.Warn("failed to invalidate expired sessions", "sessions", len(items), "error", err)
	}
	for _, id := range d.IDs {
		if s := Find(before, id); s != nil && err == nil {
			e.expired(s.invalidated(kv.HeldBy(before, id), "it was not renewed within its TTL of "+s.TTL))
		}
	}
	return err
}
