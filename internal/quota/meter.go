package quota

import (
	"fmt"
	"slices"
	"strings"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A Meter maintains the accounts of one kind of size quota, in the transaction that changes the data. Every write calls Record.
// A command that a quota may refuse calls Check before its first write and then Report, or uses a Budget.
type Meter struct {
	Accounts   *state.Table[Account]
	countField string // the field of Quota that limits Size.Count
}

// The meters of KV entries, by key, and of service instances, by lowercase service name.
var (
	Keys      = newMeter("quota-keys", "MaxKeys")
	Instances = newMeter("quota-instances", "MaxInstances")
)

func newMeter(table, countField string) *Meter {
	return &Meter{state.NewTable(table, func(a *Account) string { return a.Quota }), countField}
}

// An Item is a key or an instance. The zero value stands for one that does not exist.
type Item struct {
	Name string
	Size Size
}

// A Change replaces one item with another.
type Change struct{ Old, New Item }

func (s Size) plus(o Size) Size  { return Size{s.Count + o.Count, s.Bytes + o.Bytes} }
func (s Size) minus(o Size) Size { return Size{s.Count - o.Count, s.Bytes - o.Bytes} }

// growth returns the effect of a change on an account.
func (a *Account) growth(c Change) (g Size) {
	if strings.HasPrefix(c.New.Name, a.Prefix) {
		g = c.New.Size
	}
	if strings.HasPrefix(c.Old.Name, a.Prefix) {
		g = g.minus(c.Old.Size)
	}
	return g
}

// Active reports whether any quota of this kind exists. It does not allocate.
func (m *Meter) Active(tx *state.Tx) bool { return m.Accounts.Last(tx, "id") != nil }

// Record adds a change to every account whose prefix it matches. It never refuses.
func (m *Meter) Record(tx *state.Tx, c Change) {
	for a := range m.Accounts.All(tx) {
		if g := a.growth(c); g != (Size{}) {
			next := *a
			next.Used = a.Used.plus(g)
			m.Accounts.Insert(tx, &next)
		}
	}
}

// Check returns a *Refusal if a change would exceed an enforced quota. It writes nothing.
func (m *Meter) Check(tx *state.Tx, c Change) error {
	for a := range m.Accounts.All(tx) {
		if r := m.judge(a, a.Used, a.growth(c)); r != nil && !a.ReportOnly {
			return r
		}
	}
	return nil
}

// Report counts a change that is about to be written for the quotas in report mode that it exceeds.
func (m *Meter) Report(tx *state.Tx, c Change) {
	for a := range m.Accounts.All(tx) {
		if a.ReportOnly && m.judge(a, a.Used, a.growth(c)) != nil {
			m.countExcess(tx, a)
		}
	}
}

func (m *Meter) countExcess(tx *state.Tx, a *Account) {
	next := *a
	next.Reported++
	m.Accounts.Insert(tx, &next)
}

// judge returns a refusal if a measure grows and ends above its limit.
func (m *Meter) judge(a *Account, used, growth Size) *Refusal {
	field, limit, usage, added := m.countField, a.Limit.Count, used.Count, growth.Count
	exceeds := func() bool { return limit > 0 && added > 0 && usage+added > limit }
	if !exceeds() {
		field, limit, usage, added = "MaxBytes", a.Limit.Bytes, used.Bytes, growth.Bytes
	}
	if !exceeds() {
		return nil
	}
	return &Refusal{a.Quota, fmt.Sprintf("%s is %d, usage is %d and this request adds %d", field, limit, usage, added), rpc.Conflict}
}

// A Budget judges the net effect of several writes. Only a state.Isolated command may use it, since it refuses after the writes.
// The command must not change quotas.
type Budget struct {
	meter  *Meter
	before []*Account
}

// Begin starts a Budget.
func (m *Meter) Begin(tx *state.Tx) Budget {
	if !m.Active(tx) {
		return Budget{}
	}
	return Budget{m, slices.Collect(m.Accounts.All(tx))}
}

// End is Check and Report for everything recorded since Begin. With a refusal, it returns the prefix of the quota.
func (b Budget) End(tx *state.Tx) (prefix string, err error) {
	for _, before := range b.before {
		now, used := b.meter.Accounts.Get(tx, before.Quota), before.Used
		switch r := b.meter.judge(now, used, now.Used.minus(used)); {
		case r == nil:
		case now.ReportOnly:
			b.meter.countExcess(tx, now)
		default:
			return now.Prefix, r
		}
	}
	return "", nil
}
