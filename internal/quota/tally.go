package quota

import (
	"log/slog"
	"maps"
	"sync"
	"time"

	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/telemetry"
)

// logInterval is the minimum time between two log lines about requests that exceed one quota.
const logInterval = 10 * time.Second

// A Tally counts and logs the requests that exceed quotas on one server. It is safe for concurrent use.
type Tally struct {
	log       *slog.Logger
	throttle  *ratelimit.Throttle
	exceeded  *telemetry.Counters
	untracked *telemetry.Counter
	started   time.Time

	mu     sync.Mutex // guards quotas
	quotas map[string]*tallyEntry
}

type tallyEntry struct {
	requests window // by minute
	unlogged int64
}

// NewTally returns an empty Tally.
func NewTally(log *slog.Logger, metrics *telemetry.Registry) *Tally {
	return &Tally{log: log, exceeded: metrics.Counters("quota.exceeded", "quota", "mode"), untracked: metrics.Counter("quota.untracked"),
		throttle: ratelimit.NewThrottle(logInterval), started: time.Now(), quotas: map[string]*tallyEntry{}}
}

// Add counts n requests that exceeded a quota in the given mode.
func (t *Tally) Add(r *Refusal, mode string, n int64) {
	t.exceeded.With(r.Quota, mode).Add(float64(n))
	if n = t.count(r.Quota, n); n == 0 {
		return
	}
	message := "quota exceeded; requests refused"
	if mode == Report {
		message = "quota exceeded; requests allowed in report mode"
	}
	t.log.Warn(message, "quota", r.Quota, "requests", n, "detail", r.Detail)
}

// count returns the number of requests to log now, which is 0 within logInterval of the last line.
func (t *Tally) count(quota string, n int64) (toLog int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, now := t.quotas[quota], time.Since(t.started)
	if e == nil {
		e = new(tallyEntry)
		t.quotas[quota] = e
	}
	e.requests.add(int64(now/time.Minute), n)
	e.unlogged += n
	if t.throttle.Allow(quota) {
		toLog, e.unlogged = e.unlogged, 0
	}
	return toLog
}

// recent returns the count of the last five to six minutes.
func (t *Tally) recent(quota string) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.quotas[quota]
	if e == nil {
		return 0
	}
	current, complete := e.requests.sums(int64(time.Since(t.started) / time.Minute))
	return current + complete
}

// Retain drops the counts of the quotas that no longer exist.
func (t *Tally) Retain(exists func(quota string) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.quotas, func(quota string, _ *tallyEntry) bool { return !exists(quota) })
}
