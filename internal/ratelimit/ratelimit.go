// Package ratelimit limits the rate of reads and writes, globally and per source. The caller decides how to handle a
// request that exceeds a limit.
package ratelimit

import (
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// Rates holds limits in requests per second. Zero or less means unlimited.
type Rates struct {
	Read, Write             float64 // for all sources together
	SourceRead, SourceWrite float64 // for each source
}

// A Limiter enforces Rates, with bursts of one second's allowance. It is safe for concurrent use.
type Limiter struct {
	rates        Rates
	read, write  *rate.Limiter // nil means unlimited
	mu           sync.Mutex    // guards the following fields
	reads        map[string]*source
	writes       map[string]*source
	lastEviction time.Time
}

// A source holds the token bucket of one client.
type source struct {
	limiter  *rate.Limiter
	lastSeen time.Time
}

// At most maxSources clients are tracked for reads and as many for writes. Further clients share one token bucket.
const (
	maxSources     = 10_000
	idleTimeout    = time.Minute // after which a source may be evicted
	overflowSource = ""          // key of the shared bucket
)

// New returns a Limiter with full buckets.
func New(r Rates) *Limiter {
	return &Limiter{rates: r, read: newBucket(r.Read), write: newBucket(r.Write), reads: map[string]*source{}, writes: map[string]*source{}}
}

func newBucket(perSecond float64) *rate.Limiter {
	if perSecond <= 0 {
		return nil
	}
	return rate.NewLimiter(rate.Limit(perSecond), max(int(perSecond), 1))
}

// Allow reports whether a request is within the limits, and counts it. A request that exceeds its source's limit does not count
// against the global one.
func (l *Limiter) Allow(read bool, from string) bool {
	global, perSource, sources := l.write, l.rates.SourceWrite, l.writes
	if read {
		global, perSource, sources = l.read, l.rates.SourceRead, l.reads
	}
	if perSource > 0 && !l.bucketFor(sources, from, perSource).Allow() {
		return false
	}
	return global == nil || global.Allow()
}

// bucketFor returns the token bucket of a source, creating it if needed.
func (l *Limiter) bucketFor(sources map[string]*source, from string, perSecond float64) *rate.Limiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	s := sources[from]
	if s == nil && len(sources) >= maxSources {
		l.evictIdle(now)
		if len(sources) >= maxSources {
			from = overflowSource
			s = sources[from]
		}
	}
	if s == nil {
		s = &source{limiter: newBucket(perSecond)}
		sources[from] = s
	}
	s.lastSeen = now
	return s.limiter
}

// evictIdle removes idle sources, at most once per second. The caller holds mu.
func (l *Limiter) evictIdle(now time.Time) {
	if now.Sub(l.lastEviction) < time.Second {
		return
	}
	l.lastEviction = now
	for _, sources := range []map[string]*source{l.reads, l.writes} {
		for from, s := range sources {
			if now.Sub(s.lastSeen) > idleTimeout {
				delete(sources, from)
			}
		}
	}
}
