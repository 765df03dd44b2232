package history

import (
	"log/slog"
	"time"

	"lictor/internal/foundation/ratelimit"
	"lictor/internal/state"
	"lictor/kv/revision"
)

// evictionLogInterval is the least time between two warnings. A full history evicts on every write.
const evictionLogInterval = 10 * time.Minute

// An evictionLog warns when the byte limit of a setting evicts revisions.
type evictionLog struct {
	log      *slog.Logger
	throttle *ratelimit.Throttle
	logged   map[string]uint64 // evictions that need no warning, by prefix
}

// newEvictionLog ignores the evictions that tx already counts.
func newEvictionLog(log *slog.Logger, tx *state.Tx) *evictionLog {
	l := &evictionLog{log: log, throttle: ratelimit.NewThrottle(evictionLogInterval), logged: map[string]uint64{}}
	for _, s := range revision.Settings(tx) {
		l.logged[s.Prefix] = s.WithUsage(tx).Usage.Evicted
	}
	return l
}

func (l *evictionLog) check(tx *state.Tx) {
	current := map[string]uint64{}
	for _, s := range revision.Settings(tx) {
		last, count := l.logged[s.Prefix], s.WithUsage(tx).Usage.Evicted
		if count < last { // the setting was recreated or restored
			last = 0
		}
		if count > last && l.throttle.Allow(s.Prefix) {
			l.log.Warn("KV history reached its byte limit and evicted revisions: raise MaxBytes to keep more",
				"prefix", "/"+s.Prefix, "evicted", count-last, "max_bytes", s.MaxBytes)
			last = count
		}
		current[s.Prefix] = last
	}
	l.logged = current
}
