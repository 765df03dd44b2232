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
	global, perSource, sources := l.limits(read)
	if perSource > 0 && !l.bucketFor(sources, from, perSource).Allow() {
		return false
	}
	return global == nil || global.Allow()
}

// Delay returns how long it takes until Allow has room for a request.
func (l *Limiter) Delay(read bool, from string) time.Duration {
	global, perSource, sources := l.limits(read)
	if perSource <= 0 {
		return Delay(global)
	}
	return max(Delay(global), Delay(l.bucketFor(sources, from, perSource)))
}

// limits returns the global bucket, the rate per source and the sources of reads or of writes.
func (l *Limiter) limits(read bool) (global *rate.Limiter, perSource float64, sources map[string]*source) {
	if read {
		return l.read, l.rates.SourceRead, l.reads
	}
	return l.write, l.rates.SourceWrite, l.writes
}

// Delay returns how long it takes until a bucket, which may be nil, has room for a request.
func Delay(bucket *rate.Limiter) time.Duration {
	if bucket == nil {
		return 0
	}
	return RefillTime(1-bucket.Tokens(), float64(bucket.Limit()))
}

// RefillTime returns how long a token bucket takes to gain some tokens. It is 0 unless both numbers are positive.
func RefillTime(tokens, perSecond float64) time.Duration {
	if tokens <= 0 || perSecond <= 0 {
		return 0
	}
	const maxSeconds = 1e9 // fits in a Duration
	return time.Duration(min(tokens/perSecond, maxSeconds) * float64(time.Second))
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
