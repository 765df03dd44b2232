package ratelimit

import (
	"maps"
	"sync"
	"time"
)

// maxThrottleKeys limits the memory of a Throttle. Lines about further keys are dropped until others expire.
const maxThrottleKeys = 4096

// A Throttle limits a repeated log line to one per interval and key. It is safe for concurrent use.
type Throttle struct {
	interval time.Duration

	mu     sync.Mutex           // guards the fields below
	logged map[string]time.Time // of the last line, by key
	pruned time.Time
}

// NewThrottle returns a Throttle that allows the first line of each key.
func NewThrottle(interval time.Duration) *Throttle {
	return &Throttle{interval: interval, logged: map[string]time.Time{}}
}

// Allow reports whether to log a line about key now. If so, the key's interval starts.
func (t *Throttle) Allow(key string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if now.Sub(t.pruned) >= t.interval {
		maps.DeleteFunc(t.logged, func(_ string, at time.Time) bool { return now.Sub(at) >= t.interval })
		t.pruned = now
	}
	last, known := t.logged[key]
	if known && now.Sub(last) < t.interval {
		return false
	}
	if !known && len(t.logged) >= maxThrottleKeys {
		return false
	}
	t.logged[key] = now
	return true
}

// Reset allows the next line of every key, as after the failure has ended.
func (t *Throttle) Reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.logged)
}
