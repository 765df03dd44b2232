package httpapi

import (
	"cmp"
	"slices"

	"lictor/catalog"
	"lictor/internal/foundation/decoding"
	"lictor/internal/txn"
)

// durationAliases holds the other names of a check's durations, which Consul accepts only in transactions.
type durationAliases struct {
	IntervalDuration, TimeoutDuration, DeregisterCriticalServiceAfterDuration catalog.Duration
}

// applyDurationAliases copies the aliases in body to the check operations that were decoded from it. An alias that is not zero
// takes precedence.
func applyDurationAliases(body []byte, ops txn.Ops) error {
	if !slices.ContainsFunc(ops, func(op txn.Op) bool { return op.Check != nil }) {
		return nil
	}
	var elements []struct {
		Check struct {
			Check struct{ Definition durationAliases }
		}
	}
	if err := decoding.Unmarshal(body, &elements); err != nil {
		return err
	}
	for i, op := range ops {
		if op.Check == nil {
			continue
		}
		d, aliases := &op.Check.Check.Definition, elements[i].Check.Check.Definition
		d.Interval = cmp.Or(aliases.IntervalDuration, d.Interval)
		d.Timeout = cmp.Or(aliases.TimeoutDuration, d.Timeout)
		d.DeregisterCriticalServiceAfter = cmp.Or(aliases.DeregisterCriticalServiceAfterDuration, d.DeregisterCriticalServiceAfter)
	}
	return nil
}
