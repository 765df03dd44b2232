package quota

import (
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A Classifier is the argument of a request whose class of traffic depends on what it would change or read. It overrides the class
// that the method declares.
type Classifier interface {
	// Classify returns the class, and the check, instance, session or key that a withdrawal or heartbeat is about.
	// It runs before validation and authorization, and must not change the arguments.
	Classify(tx *state.Tx) (class rpc.Class, subject string)
}

// A renewal is a Classifier that must be repeated to keep its subject.
type renewal interface {
	// RenewalInterval shortens allowance.repeatWindow, unless it is 0.
	RenewalInterval() time.Duration
}

// Versioned returns a subject that differs for each Raft index, so that a withdrawal is no repeat if its subject has changed. Use
// it only if the way back is an ordinary write, which the quota limits.
func Versioned(subject string, index uint64) string { return fmt.Sprint(index, " ", subject) }

// A Request is what a Limiter knows of an RPC or query.
type Request struct {
	Demand
	Traits     *rpc.Traits
	Args       any
	Authorizer acl.Authorizer
	Agent      bool // see rpc.Header.Agent
	Diagnosis  bool // see rpc.Header.Diagnosis
	// CatchUp, if set, applies the committed log. It runs before a refusal, because a follower may not yet know that a lock is held.
	CatchUp func(ctx context.Context)
}

// Exempt reports whether no quota applies to a method or query.
func Exempt(t *rpc.Traits) bool {
	return t.ServersOnly || t.Class == rpc.ClassCluster || t.Class == rpc.ClassReplication
}

// An allowance bounds a class of traffic that must work while a token's quota is used up. It applies to each token.
type allowance struct {
	interval time.Duration // between requests, on average
	burst    int
	// maxDelay is how long a request may wait when both the allowance and the quota are used up. Waiting slows a flood down, whereas
	// a refusal could reach the one caller that holds the lock.
	maxDelay time.Duration
	// repeatWindow, if set, exempts one request for each subject in that time. A token that floods the allowance with repeats then
	// cannot block the renewals and failures of its other checks and sessions.
	repeatWindow time.Duration
}

// allowanceOf returns the zero value for a class without an allowance.
func allowanceOf(class rpc.Class) allowance {
	switch class {
	case rpc.ClassOperator: // for each method, and one for all reads with Request.Diagnosis
		return allowance{time.Second / 20, 100, 5 * time.Second, 0}
	case rpc.ClassWithdrawal:
		return allowance{time.Second / 4, 100, 5 * time.Second, 10 * time.Minute}
	case rpc.ClassMixedWithdrawal:
		return allowance{time.Second, 10, 0, 0}
	case rpc.ClassHeartbeat:
		return allowance{time.Second / 100, 200, 5 * time.Second, time.Second}
	case rpc.ClassLockWatch:
		return allowance{time.Second / 100, 1000, 10 * time.Second, 0}
	}
	return allowance{}
}

const (
	maxLockWatches = 4096    // open blocking queries and streams of a token that do not count against MaxBlockingQueries
	maxAllowances  = 200_000 // entries of Limiter.refilled
)

// Admit counts a request against its token's quotas or the allowance of its class, or fails with a *Refusal and counts nothing.
func (l *Limiter) Admit(ctx context.Context, r *Request) (*Permit, error) {
	if Table.Empty(l.db) || Exempt(r.Traits) {
		return nil, nil
	}
	t := l.tokenQuotas(r.Authorizer.Accessor())
	byAgent := r.Agent || r.Traits.Class == rpc.ClassAgent
	if len(t.quotas) == 0 || (byAgent && !t.own) {
		return nil, nil
	}
	c := l.claimOf(r, t.accessor)
	if permit, _, ok := l.reserve(c, 0); ok {
		return permit, nil
	}
	permit, excesses := l.charge(t, r.Demand)
	if refuses(excesses) {
		if _, depends := r.Args.(Classifier); depends && c.class == rpc.ClassTenant && r.CatchUp != nil {
			r.CatchUp(ctx)
			c = l.claimOf(r, t.accessor)
		}
		if permit, delay, ok := l.reserve(c, allowanceOf(c.class).maxDelay); ok {
			return permit.after(ctx, delay)
		}
	}
	for _, e := range excesses {
		refusal := &Refusal{e.quota.Name, fmt.Sprintf("%s is %v for token %s", e.field, e.limit, t.accessor), rpc.Limited}
		l.tally.Add(refusal, e.quota.Mode, 1)
		switch {
		case e.quota.Mode != Enforce:
		case allowanceOf(c.class).burst > 0: // an allowance has room again within a second
			return nil, refusal
		default:
			return nil, rpc.WithRetryAfter(refusal, l.delay(t, r.Demand))
		}
	}
	return permit, nil
}

func refuses(excesses []excess) bool {
	return len(excesses) > 0 && excesses[len(excesses)-1].quota.Mode == Enforce
}

// after returns p after a delay, or releases it if ctx ends first.
func (p *Permit) after(ctx context.Context, delay time.Duration) (*Permit, error) {
	if delay <= 0 {
		return p, nil
	}
	if err := retry.Sleep(ctx, delay); err != nil {
		p.Release()
		return nil, err
	}
	return p, nil
}

// A claim names the allowance that a request may use.
type claim struct {
	allowanceKey
	blocking     bool
	repeatWindow time.Duration
}

type allowanceKey struct {
	accessor, subject string
	class             rpc.Class
}

func (l *Limiter) claimOf(r *Request, accessor string) claim {
	class, subject := r.Traits.Class, ""
	if c, ok := r.Args.(Classifier); ok {
		class, subject = c.Classify(l.db.ReadUnwatched())
	}
	switch {
	case class == rpc.ClassOperator:
		subject = r.Traits.Name
	case class == rpc.ClassTenant && r.Diagnosis && r.Read:
		class, subject = rpc.ClassOperator, ""
	}
	// A blocking query is monitoring rather than diagnosis.
	if class == rpc.ClassOperator && (r.Blocking || !isOperator(r.Authorizer, r.Write)) {
		class = rpc.ClassTenant
	}
	window := allowanceOf(class).repeatWindow
	if args, ok := r.Args.(renewal); ok && args.RenewalInterval() > 0 {
		window = min(window, args.RenewalInterval())
	}
	return claim{allowanceKey{accessor, subject, class}, r.Blocking, window}
}

func isOperator(az acl.Authorizer, write bool) bool {
	access := acl.Read
	if write {
		access = acl.Write
	}
	return az.Allow(acl.Operator, "", access) || az.Allow(acl.ACL, "", access)
}

// reserve takes a request from an allowance if it has room within maxDelay, and returns how long the request must wait.
func (l *Limiter) reserve(c claim, maxDelay time.Duration) (_ *Permit, delay time.Duration, ok bool) {
	a := allowanceOf(c.class)
	if a.burst == 0 {
		return nil, 0, false
	}
	key := maphash.Comparable(l.seed, c.allowanceKey) // subjects can be long
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Since(l.started)
	if c.repeatWindow > 0 {
		if l.refilled[key] <= now {
			l.track(key, now+c.repeatWindow, now)
			return nil, 0, true
		}
		key = maphash.Comparable(l.seed, allowanceKey{accessor: c.accessor, class: c.class})
	}
	refilled := max(l.refilled[key], now) + a.interval
	delay = refilled - now - time.Duration(a.burst)*a.interval
	if delay > maxDelay {
		return nil, 0, false
	}
	var permit *Permit
	if c.blocking {
		watches := l.stateOf(tokenKey{lockWatches, c.accessor}, false, now)
		if watches.blocking >= maxLockWatches {
			return nil, 0, false
		}
		watches.blocking++
		permit = &Permit{l, []*tokenState{watches}}
	}
	l.track(key, refilled, now)
	return permit, delay, true
}

// track records when an allowance is full again, or a repeat window ends. The caller holds l.mu.
func (l *Limiter) track(key uint64, refilled, now time.Duration) {
	if len(l.refilled) >= maxAllowances && now >= l.nextSweep {
		l.nextSweep = now + time.Second
		l.dropRefilled(now)
	}
	if _, tracked := l.refilled[key]; tracked || len(l.refilled) < maxAllowances {
		l.refilled[key] = refilled
	} else {
		l.tally.untracked.Inc()
	}
}

// lockWatches stands for the quota's name in the state that counts a token's open lock watches. No quota has this name.
const lockWatches = ""

// dropRefilled forgets the allowances that are full again. The caller holds l.mu.
func (l *Limiter) dropRefilled(now time.Duration) {
	maps.DeleteFunc(l.refilled, func(_ uint64, refilled time.Duration) bool { return refilled <= now })
}
