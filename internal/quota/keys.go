package quota

import (
	"fmt"
	"math"
	"strings"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Apply depends on these limits, so they must never change.
const (
	// rollbackFactor is how many times its limit a prefix may reach through rollbacks. A rollback can then restore a full prefix
	// before it has deleted the keys that came later.
	rollbackFactor = 2
	// maxTombstoneBytes limits the tombstones under a quota whose MaxBytes is lower.
	maxTombstoneBytes = 128 << 20
	tombstoneOverhead = 32
)

// CheckRollback is Check for a change that undoes an earlier one.
func (m *Meter) CheckRollback(tx *state.Tx, c Change) error {
	raise := func(limit int64) int64 { return min(limit, math.MaxInt64/rollbackFactor) * rollbackFactor }
	for a := range m.Accounts.All(tx) {
		raised := *a
		raised.Limit = Size{raise(a.Limit.Count), raise(a.Limit.Bytes)}
		if a.ReportOnly || m.judge(&raised, a.Used, a.growth(c)) == nil {
			continue
		}
		r := m.judge(a, a.Used, a.growth(c)) // names the limit as it was set
		r.Detail += "; without operator:write, a rollback may reach twice the limit"
		return r
	}
	return nil
}

// TombstoneSize is what the tombstone of a key counts.
func TombstoneSize(key string) int64 { return int64(len(key)) + tombstoneOverhead }

// RecordTombstone counts the tombstone of a key, or with a sign of -1 stops counting it. It never refuses.
func (m *Meter) RecordTombstone(tx *state.Tx, key string, sign int64) {
	for a := range m.Accounts.All(tx) {
		if strings.HasPrefix(key, a.Prefix) {
			next := *a
			next.Tombstones += sign * TombstoneSize(key)
			m.Accounts.Insert(tx, &next)
		}
	}
}

// CheckTombstones returns a *Refusal if an enforced quota over a key has reached its limit of tombstones. Reaping them early
// instead could hide a deletion from blocking queries.
func (m *Meter) CheckTombstones(tx *state.Tx, key string) error {
	for a := range m.Accounts.All(tx) {
		limit := max(maxTombstoneBytes, a.Limit.Bytes)
		if a.Tombstones >= limit && !a.ReportOnly && strings.HasPrefix(key, a.Prefix) {
			detail := fmt.Sprintf("the tombstones of deleted keys take %d of %d bytes; reuse key names, or wait until tombstones expire", a.Tombstones, limit)
			return &Refusal{Quota: a.Quota, Detail: detail, code: rpc.Conflict}
		}
	}
	return nil
}

// Enclosing returns the longest prefix of a quota that includes a prefix, or else the prefix itself. A quota on all keys belongs
// to no tenant and is ignored.
func (m *Meter) Enclosing(tx *state.Tx, prefix string) string {
	longest := ""
	for a := range m.Accounts.All(tx) {
		if len(a.Prefix) > len(longest) && strings.HasPrefix(prefix, a.Prefix) {
			longest = a.Prefix
		}
	}
	if longest == "" {
		return prefix
	}
	return longest
}
