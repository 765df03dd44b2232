package fairqueue

import "context"

// An Upload counts a large request body as it arrives. Only one goroutine may use it.
type Upload struct {
	grant    *Grant
	expected int
	whole    bool // the grant covers the expected size
}

// Upload starts to count a body whose expected size is above FreeBytes. The caller must call Release.
func (b *Budget) Upload(c Caller, expected int) *Upload {
	g := &Grant{budget: b, purpose: receiving, caller: c, holders: 1, stage: settled}
	b.mu.Lock()
	defer b.mu.Unlock()
	g.count(1)
	return &Upload{grant: g, expected: expected}
}

// TryGrow counts the bytes received so far. It reports false if they would reach the ceiling, and the caller must then call Wait.
// Partial bodies alone therefore never reach it, so one of them can always finish.
func (u *Upload) TryGrow(received int) bool {
	g, b := u.grant, u.grant.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	more := max(0, min(copies*int64(received), b.maxCharge)-g.size)
	if !u.whole && b.used.against(receiving)+more >= b.ceiling {
		return false
	}
	g.update(func() { g.size += more })
	return true
}

// Wait blocks until there is memory for the whole body, or ctx ends.
func (u *Upload) Wait(ctx context.Context) error {
	whole, err := u.grant.budget.Receive(ctx, u.grant.caller, u.expected)
	if err != nil {
		return err
	}
	whole.Settle(copies * u.expected)
	u.grant.Release()
	u.grant, u.whole = whole, true
	return nil
}

// Release stops counting the body. u may be nil.
func (u *Upload) Release() {
	if u != nil {
		u.grant.Release()
	}
}
