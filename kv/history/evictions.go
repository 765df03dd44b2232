package history

import (
	"log/slog"
	"time"

	"lictor/internal/state"
	"lictor/kv/revision"
)

// evictionLogInterval is the least time between two warnings. A full history evicts on every write.
const evictionLogInterval = 10 * time.Minute

// An evictionLog warns when the byte limit of a setting evicts revisions.
type evictionLog struct {
	log      *slog.Logger
	prefixes map[string]loggedEvictions
}

type loggedEvictions struct {
	count uint64
	at    time.Time
}

// newEvictionLog ignores the evictions that tx already counts.
func newEvictionLog(log *slog.Logger, tx *state.Tx) *evictionLog {
	l := &evictionLog{log: log, prefixes: map[string]loggedEvictions{}}
	for _, s := range revision.Settings(tx) {
		l.prefixes[s.Prefix] = loggedEvictions{count: s.WithUsage(tx).Usage.Evicted}
	}
	return l
}

func (l *evictionLog) check(tx *state.Tx) {
	current := map[string]loggedEvictions{}
	for _, s := range revision.Settings(tx) {
		last, count := l.prefixes[s.Prefix], s.WithUsage(tx).Usage.Evicted
		if count < last.count { // the setting was recreated or restored
			last.count = 0
		}
		if count > last.count && time.Since(last.at) >= evictionLogInterval {
			l.log.Warn("KV history reached its byte limit and evicted revisions: raise MaxBytes to keep more",
				"prefix", "/"+s.Prefix, "evicted", count-last.count, "max_bytes", s.MaxBytes)
			last = loggedEvictions{count, time.Now()}
		}
		current[s.Prefix] = last
	}
	l.prefixes = current
}
