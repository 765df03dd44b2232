package fairqueue

import (
	"cmp"
	"time"
)

// A Grant is the right to hold a large message in memory. A nil Grant is valid, and holds nothing.
type Grant struct {
	budget  *Budget
	purpose purpose
	key     any
	since   time.Time
	ready   chan struct{} // closed when it is admitted

	// budget.mu guards the fields below.
	caller    Caller
	account   *account
	size      int64
	needs     int64 // the bytes that it may still allocate, not limited to maxCharge
	holders   int
	stage     stage
	inReserve bool
}

type stage uint8

const (
	waiting   stage = iota
	preparing       // being fetched, decoded or encoded
	settled         // its duration depends on a client
)

// newGrant returns nil for a message that needs no grant.
func (b *Budget) newGrant(c Caller, p purpose, size int, key any) *Grant {
	if size <= FreeBytes || c.Lane == Exempt {
		return nil
	}
	needs := copies * int64(size)
	return &Grant{budget: b, purpose: p, key: key, caller: c, size: min(needs, b.maxCharge), needs: needs, holders: 1}
}

// Settle records that the message is ready for its client, and how many bytes it holds until Release.
func (g *Grant) Settle(bytes int) {
	if g == nil {
		return
	}
	b := g.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	g.update(func() {
		g.stage, g.size = settled, min(int64(bytes), b.maxCharge)
		if g.purpose == sending { // an upload's bytes have yet to arrive
			g.needs = 0
		}
	})
	b.dispatch()
}

// Release ends the grant. Each holder must call it exactly once.
func (g *Grant) Release() {
	if g == nil {
		return
	}
	b := g.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if g.holders--; g.holders > 0 {
		return
	}
	if g.stage == waiting {
		b.dequeue(g)
	}
	delete(b.shared, g.key)
	g.count(-1)
	b.dispatch()
}

func (g *Grant) precedes(other *Grant) bool {
	return cmp.Or(cmp.Compare(g.account.held, other.account.held), cmp.Compare(g.purpose, other.purpose)) < 0
}

// update keeps the budget's sums right while edit changes g.
func (g *Grant) update(edit func()) {
	g.count(-1)
	edit()
	g.count(1)
}

// count adds g to the budget's sums if sign is 1, and removes it if sign is -1.
func (g *Grant) count(sign int) {
	b, bytes := g.budget, int64(sign)*g.size
	if g.account = b.accounts[g.caller]; g.account == nil {
		g.account = new(account)
		b.accounts[g.caller] = g.account
	}
	a := g.account
	if a.grants += sign; a.grants == 0 {
		delete(b.accounts, g.caller)
	}
	switch g.stage {
	case waiting:
		a.waiting[g.purpose] += bytes
		return
	case preparing:
		a.preparing[g.purpose] += bytes
	}
	b.promised += int64(sign) * g.needs
	if a.held += bytes; g.inReserve {
		b.reserved += bytes
	} else {
		b.used[g.purpose] += bytes
	}
}
