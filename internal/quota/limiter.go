package quota

import (
	"cmp"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"lictor/internal/foundation/ratelimit"
	"lictor/internal/state"
)

// anonymousID is the accessor ID of the anonymous token. Without ACLs, every request has it.
const anonymousID = "00000000-0000-0000-0000-000000000002"

// maxTracked limits the pairs of default quota and token that a Limiter tracks.
const maxTracked = 50_000

// A Demand says which limits of a token quota apply to a request.
type Demand struct {
	Write, Read bool
	Blocking    bool // a blocking query or a stream
}

// A Limiter enforces token quotas on one server. Its state is not replicated or persisted. It is safe for concurrent use.
type Limiter struct {
	db      *state.DB
	tally   *Tally
	started time.Time
	seed    maphash.Seed

	mu         sync.Mutex // guards the fields below and every tokenState
	tokens     map[tokenKey]*tokenState
	maxTracked int
	nextEvict  time.Duration
	refilled   map[uint64]time.Duration // when each allowance is full again, by the hash of its allowanceKey
	nextSweep  time.Duration
}

type tokenKey struct{ quota, accessor string }

type tokenState struct {
	writes, reads bucket
	blocking      int64
	lastUsed      time.Duration
}

// A bucket is a token bucket that holds one second's allowance, and at least one request. It stores what was spent, so the zero
// value is full and the rate may change at any time.
type bucket struct {
	spent    float64
	refilled time.Duration
	admitted window // by second
}

// allows refills the bucket and reports whether it has room for a request. A rate of 0 means no limit.
func (b *bucket) allows(rate float64, now time.Duration) bool {
	burst := max(rate, 1)
	b.spent, b.refilled = max(0, min(b.spent, burst)-rate*(now-b.refilled).Seconds()), now
	return rate == 0 || b.spent+1 <= burst+1e-9 // tolerates rounding
}

// delay returns how long it takes until the bucket has room for a request.
func (b *bucket) delay(rate float64, now time.Duration) time.Duration {
	if b.allows(rate, now) {
		return 0
	}
	return ratelimit.RefillTime(b.spent+1-max(rate, 1), rate)
}

// take counts an admitted request. One that exceeds a quota in report mode spends nothing, as if it had been refused.
func (b *bucket) take(rate float64, now time.Duration) {
	if b.allows(rate, now) && rate > 0 {
		b.spent++
	}
	b.admitted.add(int64(now/time.Second), 1)
}

func (b *bucket) rate(now time.Duration) float64 {
	_, complete := b.admitted.sums(int64(now / time.Second))
	return float64(complete) / windowSlots
}

// NewLimiter returns a Limiter for the quotas in db.
func NewLimiter(db *state.DB, tally *Tally) *Limiter {
	return &Limiter{db: db, tally: tally, started: time.Now(), tokens: map[tokenKey]*tokenState{}, maxTracked: maxTracked,
		seed: maphash.MakeSeed(), refilled: map[uint64]time.Duration{}}
}

// Active reports whether any token quota exists. Without any quota, it neither locks nor allocates.
func (l *Limiter) Active() bool {
	return !Table.Empty(l.db) && Table.Last(l.db.ReadUnwatched(), "token") != nil
}

// A Permit holds the slots of an admitted blocking query. Nil holds none.
type Permit struct {
	limiter *Limiter
	states  []*tokenState
}

// Release frees the slots. Call it once.
func (p *Permit) Release() {
	if p == nil {
		return
	}
	p.limiter.mu.Lock()
	defer p.limiter.mu.Unlock()
	for _, s := range p.states {
		s.blocking--
	}
}

// tokenQuotas are the quotas that apply to a token.
type tokenQuotas struct {
	accessor string
	quotas   []*Quota
	own      bool // they name the token, and are not defaults
}

// tokenQuotas finds a token's quotas. The accessor "" is the anonymous token.
func (l *Limiter) tokenQuotas(accessor string) tokenQuotas {
	accessor = strings.ToLower(cmp.Or(accessor, anonymousID))
	tx := l.db.ReadUnwatched()
	if own := slices.Collect(Table.Each(tx, "token", state.Key(accessor))); len(own) > 0 {
		return tokenQuotas{accessor, own, true}
	}
	return tokenQuotas{accessor, slices.Collect(Table.Each(tx, "token", state.Key(eachToken))), false}
}

// An excess is a limit that a request exceeds.
type excess struct {
	quota *Quota
	field string
	limit any
}

// charge checks all quotas before it counts the request for any. If one refuses, it is the last excess.
func (l *Limiter) charge(t tokenQuotas, d Demand) (*Permit, []excess) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Since(l.started)
	var excesses []excess
	states := make([]*tokenState, len(t.quotas))
	for i, q := range t.quotas {
		s := l.stateOf(tokenKey{q.Name, t.accessor}, t.own, now)
		states[i] = s
		switch {
		case d.Write && !s.writes.allows(q.MaxWriteRate, now):
			excesses = append(excesses, excess{q, "MaxWriteRate", q.MaxWriteRate})
		case d.Read && !s.reads.allows(q.MaxReadRate, now):
			excesses = append(excesses, excess{q, "MaxReadRate", q.MaxReadRate})
		case d.Blocking && q.MaxBlockingQueries > 0 && s.blocking >= q.MaxBlockingQueries:
			excesses = append(excesses, excess{q, "MaxBlockingQueries", q.MaxBlockingQueries})
		default:
			continue
		}
		if q.Mode == Enforce {
			return nil, excesses
		}
	}
	for i, s := range states {
		if d.Write {
			s.writes.take(t.quotas[i].MaxWriteRate, now)
		}
		if d.Read {
			s.reads.take(t.quotas[i].MaxReadRate, now)
		}
		if d.Blocking {
			s.blocking++
		}
	}
	if !d.Blocking {
		return nil, excesses
	}
	return &Permit{l, states}, excesses
}

// delay returns how long it takes until the rates of all enforced quotas have room for a request.
func (l *Limiter) delay(t tokenQuotas, d Demand) (longest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Since(l.started)
	for _, q := range t.quotas {
		s := l.tokens[tokenKey{q.Name, t.accessor}]
		switch {
		case s == nil || q.Mode != Enforce:
		case d.Write:
			longest = max(longest, s.writes.delay(q.MaxWriteRate, now))
		case d.Read:
			longest = max(longest, s.reads.delay(q.MaxReadRate, now))
		}
	}
	return longest
}

// stateOf returns a token's state. If the table is full of active tokens, a token without its own quota gets a state that is not
// retained, and so is not limited: a shared bucket would refuse it for the requests of others.
func (l *Limiter) stateOf(k tokenKey, own bool, now time.Duration) *tokenState {
	s := l.tokens[k]
	if s == nil {
		if len(l.tokens) >= l.maxTracked && now >= l.nextEvict {
			l.nextEvict = now + time.Second
			l.evict(now - time.Second) // buckets refill within a second, unless their rate is below 1
		}
		if s = new(tokenState); own || len(l.tokens) < l.maxTracked {
			l.tokens[k] = s
		} else {
			l.tally.untracked.Inc()
		}
	}
	s.lastUsed = now
	return s
}

func (l *Limiter) evict(unusedSince time.Duration) {
	maps.DeleteFunc(l.tokens, func(_ tokenKey, s *tokenState) bool { return s.blocking == 0 && s.lastUsed < unusedSince })
}

// usage returns the highest usage among the tokens of each quota, and evicts the tokens that have long been idle.
func (l *Limiter) usage() map[string]Usage {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Since(l.started)
	l.evict(now - 10*time.Minute)
	l.dropRefilled(now)
	highest := map[string]Usage{}
	for k, s := range l.tokens {
		u := highest[k.quota]
		highest[k.quota] = Usage{WriteRate: max(u.WriteRate, s.writes.rate(now)), ReadRate: max(u.ReadRate, s.reads.rate(now)),
			BlockingQueries: max(u.BlockingQueries, s.blocking)}
	}
	return highest
}

// Statuses returns every quota, sorted by name, with its replicated usage and the requests that this server has counted.
func (l *Limiter) Statuses() []Status {
	tx, usage, all := l.db.ReadUnwatched(), l.usage(), []Status{}
	for q := range Table.All(tx) {
		s := Status{Quota: *q}
		if a := Keys.Accounts.Get(tx, q.Name); a != nil {
			s.Usage.Keys, s.Usage.Bytes = a.Used.Count, a.Used.Bytes
		}
		if a := Instances.Accounts.Get(tx, q.Name); a != nil {
			s.Usage.Instances = a.Used.Count
		}
		s.Merge(usage[q.Name], l.tally.recent(q.Name))
		all = append(all, s)
	}
	return all
}
