package fairqueue

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// FreeBytes is the size up to which a message needs no Grant.
	FreeBytes = 256 << 10
	// minCeiling is the ceiling of a Budget, unless the agent has memory for more.
	minCeiling = 96 << 20
	// copies is how often a message counts until its memory is known: once encoded and once decoded.
	copies = 2
	// Any caller's message may use the reserve if the rest of that has room for this many of its size.
	reserveMessages = 8
	// A grant that has waited for spareWait may use the process's spare memory, which is read every sparePoll.
	spareWait, sparePoll = time.Second, 100 * time.Millisecond
)

// A Budget limits the memory of the large messages in flight. Below its ceiling, no message waits for another one's client. Above it,
// a reserve admits light callers and smaller messages, and spare memory those that have waited. DESIGN.md has the rules.
//
// Its tables have at most one item for each open request. No method that blocks may be called within Queue.Do or Queue.Compute.
type Budget struct {
	ceiling, reserve int64
	maxPreparing     int64 // per caller
	maxCharge        int64 // per message, so that one stalled client cannot reach the ceiling

	spareMemory func() int64 // see NewWithBudget

	mu       sync.Mutex // guards the fields below, and all accounts and grants
	used     usage      // without the reserve
	reserved int64
	promised int64 // the sum of Grant.needs of the admitted grants
	polling  bool  // a call of poll is scheduled
	accounts map[Caller]*account
	shared   map[any]*Grant
	waiting  []*Grant // in order of arrival
}

// A purpose is what a Grant allows.
type purpose uint8

const (
	sending    purpose = iota // a result that is already in memory
	receiving                 // an upload or a server's response
	evaluating                // holds no bytes
)

// A usage is bytes by purpose.
type usage [evaluating + 1]int64

// against returns the bytes that can delay a purpose. Sending never waits for receiving, so waits form no cycle, even between agents.
func (u *usage) against(p purpose) int64 {
	if p == sending {
		return u[sending]
	}
	return u[sending] + u[receiving]
}

// An account sums up the grants of one caller.
type account struct {
	grants             int
	held               int64
	waiting, preparing usage
}

func newBudget(ceiling int64) *Budget {
	return &Budget{ceiling: ceiling, reserve: ceiling / 3, maxPreparing: ceiling / 6, maxCharge: (ceiling + 1) / 2,
		accounts: map[Caller]*account{}, shared: map[any]*Grant{}}
}

// Send blocks until a message of this size may be encoded and sent, or ctx ends. Requests with the same key, unless it is nil, share
// their memory and count once. The caller must call Grant.Settle before it waits for the client.
func (b *Budget) Send(ctx context.Context, c Caller, size int, key any) (*Grant, error) {
	return b.await(ctx, b.newGrant(c, sending, size, key))
}

// Receive blocks until a message of this size may be received and decoded, or ctx ends.
func (b *Budget) Receive(ctx context.Context, c Caller, size int) (*Grant, error) {
	return b.await(ctx, b.newGrant(c, receiving, size, nil))
}

// TryReceive is Receive for a message that has already arrived. It reports false instead of waiting.
func (b *Budget) TryReceive(c Caller, size int) (*Grant, bool) {
	g := b.newGrant(c, receiving, size, nil)
	if g == nil {
		return nil, true
	}
	select {
	case <-b.enqueue(g).ready:
		return g, true
	default:
		g.Release()
		return nil, false
	}
}

func (b *Budget) await(ctx context.Context, g *Grant) (*Grant, error) {
	if g == nil {
		return nil, nil
	}
	g = b.enqueue(g)
	select {
	case <-g.ready: // also if ctx has ended
		return g, nil
	default:
	}
	select {
	case <-g.ready:
		return g, nil
	case <-ctx.Done():
		g.Release()
		return nil, ctx.Err()
	}
}

// enqueue adds g, and returns it or the grant that it shares. A shared grant waits as its lightest caller.
func (b *Budget) enqueue(g *Grant) *Grant {
	b.mu.Lock()
	defer b.mu.Unlock()
	if other := b.shared[g.key]; other != nil {
		other.holders++
		if a := b.accounts[g.caller]; other.stage == waiting && (a == nil || a.held < other.account.held) {
			other.update(func() { other.caller = g.caller })
			b.dispatch()
		}
		return other
	}
	if g.key != nil {
		b.shared[g.key] = g
	}
	g.ready, g.since = make(chan struct{}), time.Now()
	if g.count(1); b.admits(g) {
		b.admit(g, b.needsReserve(g))
	} else {
		b.waiting = append(b.waiting, g)
		b.schedulePoll()
	}
	return g
}

// admits reports whether a waiting grant may proceed. The caller holds b.mu.
func (b *Budget) admits(g *Grant) bool {
	a, rest := g.account, b.reserve-b.reserved
	switch {
	case g.caller.Lane == Agents:
		return true
	case g.purpose != sending && b.isBacklogged(a):
		return false
	case g.purpose == evaluating, g.size*reserveMessages <= rest:
		return true
	}
	return b.fits(g) || (a.held < rest && !b.isBusy(a, g.purpose))
}

// fits reports whether g can proceed without the reserve.
func (b *Budget) fits(g *Grant) bool {
	return b.used.against(g.purpose) < b.ceiling && !b.isBusy(g.account, g.purpose)
}

// isBusy reports whether a caller prepares so many messages that another would only add memory.
func (b *Budget) isBusy(a *account, p purpose) bool { return a.preparing.against(p) >= b.maxPreparing }

// isBacklogged reports whether a caller must get no more results, because they pile up faster than they are sent.
func (b *Budget) isBacklogged(a *account) bool {
	return a.waiting[sending] > b.maxCharge || (a.waiting[sending] > 0 && b.isBusy(a, sending))
}

func (b *Budget) needsReserve(g *Grant) bool { return !b.fits(g) && g.caller.Lane != Agents }

func (b *Budget) admit(g *Grant, inReserve bool) {
	g.update(func() { g.stage, g.inReserve = preparing, inReserve })
	close(g.ready)
}

// dispatch admits waiting grants: the lightest caller's first, and of those the results that are already in memory. The caller holds b.mu.
func (b *Budget) dispatch() {
	for g := b.takeNext(b.admits); g != nil; g = b.takeNext(b.admits) {
		b.admit(g, b.needsReserve(g))
	}
}

// takeNext dequeues the eligible grant that precedes the others. It returns nil if there is none.
func (b *Budget) takeNext(eligible func(*Grant) bool) (next *Grant) {
	for _, g := range b.waiting {
		if (next == nil || g.precedes(next)) && eligible(g) {
			next = g
		}
	}
	if next != nil {
		b.dequeue(next)
	}
	return next
}

// schedulePoll keeps one timer running while grants wait. The caller holds b.mu.
func (b *Budget) schedulePoll() {
	if !b.polling && len(b.waiting) > 0 && b.spareMemory != nil {
		b.polling = true
		time.AfterFunc(sparePoll, b.poll)
	}
}

// poll admits the overdue grants that fit into the spare memory. They leave the reserve to others.
func (b *Budget) poll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	spare, now := b.spareMemory(), time.Now() // under the lock, so that each message is in this reading or in b.promised
	fits := func(g *Grant) bool {
		if g.purpose == receiving && b.isBusy(g.account, receiving) { // parallel fetches would only use up their RPC timeouts
			return false
		}
		return now.Sub(g.since) >= spareWait && b.promised+g.needs < spare
	}
	for g := b.takeNext(fits); g != nil; g = b.takeNext(fits) {
		b.admit(g, false)
	}
	b.dispatch()
	b.polling = false
	b.schedulePoll()
}

func (b *Budget) dequeue(g *Grant) {
	i := slices.Index(b.waiting, g)
	b.waiting = slices.Delete(b.waiting, i, i+1)
}

// hasBacklog reports whether an evaluation for c has to wait. That of a watched result never does, because others may watch it too.
// Nor does an overdue one while there is spare memory for a result of maxCharge.
func (b *Budget) hasBacklog(c Caller, waited time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.accounts[c]
	if c.Lane != Requests || a == nil || !b.isBacklogged(a) {
		return false
	}
	return waited < spareWait || b.spareMemory == nil || b.promised+b.maxCharge >= b.spareMemory()
}

// awaitBacklog blocks until the backlog of c is over, spare memory admits the evaluation, or ctx ends.
func (b *Budget) awaitBacklog(ctx context.Context, c Caller) error {
	g, err := b.await(ctx, &Grant{budget: b, caller: c, purpose: evaluating, needs: b.maxCharge, holders: 1})
	g.Release()
	return err
}

func (b *Budget) backlogs() (all []Backlog) {
	b.mu.Lock()
	defer b.mu.Unlock()
	index := map[Caller]int{}
	for _, g := range b.waiting {
		if _, ok := index[g.caller]; !ok {
			index[g.caller] = len(all)
			all = append(all, Backlog{Caller: g.caller, Longest: time.Since(g.since)})
		}
		all[index[g.caller]].Requests += g.holders
	}
	return all
}
