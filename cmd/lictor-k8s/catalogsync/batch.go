package catalogsync

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"lictor/internal/foundation/retry"
)

// A suspect is a Service that made a transaction fail. It gets transactions of its own until its changes are written.
type suspect struct {
	// limit is the number of changes in the next transaction. It starts at 1 and doubles after a success, so that a Service uses
	// whatever room a quota has.
	limit   int
	refusal string // why a single change failed; "" until one has
	retryAt time.Time
	backoff retry.Backoff
}

func (s *tracked) refusal() string {
	for _, suspect := range s.suspects {
		if suspect != nil && suspect.refusal != "" {
			return suspect.refusal
		}
	}
	return ""
}

// A throttle holds back transactions after failures that no Service caused.
type throttle struct {
	until        [classCount]time.Time
	maxBytes     int
	backoff      *retry.Backoff
	failingSince time.Time // zero unless the last transaction failed
}

func (t *throttle) paused(c class) bool { return time.Now().Before(t.until[c]) }

// pause delays a class and all less urgent ones.
func (t *throttle) pause(from class, d time.Duration) {
	until := time.Now().Add(d)
	for c := min(from, recovery); c < classCount; c++ { // a rate quota treats recoveries and registrations alike
		if until.After(t.until[c]) {
			t.until[c] = until
		}
	}
}

// A batch is the content of one transaction, without its guard.
type batch struct {
	class   class
	changes []*change
	ops     []op
	origins []*change // of each operation
	bytes   int
}

// nextBatch returns the most urgent changes that may be written now, or nil.
func (r *reconciler) nextBatch() *batch {
	var pending []*tracked
	for _, s := range r.services {
		if !s.plan.empty() {
			pending = append(pending, s)
		}
	}
	// Recent changes go before the backlog of a first sync or a repair.
	slices.SortFunc(pending, func(a, b *tracked) int { return cmp.Or(b.changed.Compare(a.changed), compareKeys(a.key, b.key)) })
	steps := []struct {
		class    class
		suspects bool
	}{{withdrawal, false}, {withdrawal, true}, {recovery, false}, {registration, false}, {recovery, true}, {registration, true}}
	for _, step := range steps {
		if r.throttle.paused(step.class) {
			continue
		}
		b := &batch{class: step.class}
		if step.suspects {
			r.fillFromSuspect(b, pending)
		} else {
			r.fill(b, pending)
		}
		if len(b.changes) > 0 {
			return b
		}
	}
	return nil
}

func (r *reconciler) fill(b *batch, pending []*tracked) {
	for _, s := range pending {
		if s.suspects[b.class] == nil && !r.addChanges(b, s, maxOps) {
			return
		}
	}
}

func (r *reconciler) fillFromSuspect(b *batch, pending []*tracked) {
	for _, s := range pending {
		if suspect := s.suspects[b.class]; suspect != nil && len(b.changes) == 0 && !time.Now().Before(suspect.retryAt) {
			r.addChanges(b, s, suspect.limit)
		}
	}
}

// addChanges adds changes of a Service until the batch has limit changes. It returns false if the batch is full.
func (r *reconciler) addChanges(b *batch, s *tracked, limit int) bool {
	for _, c := range s.plan[b.class] {
		if c.remove != "" && !r.source.mayRemove(s.key) {
			continue
		}
		ops := c.ops(r.node)
		encoded, _ := json.Marshal(ops) // cannot fail for these types
		fits := len(b.changes) < limit && len(b.ops)+len(ops) < maxOps && b.bytes+len(encoded) <= r.throttle.maxBytes
		if !fits && len(b.changes) > 0 {
			return false
		}
		b.changes, b.ops, b.bytes = append(b.changes, c), append(b.ops, ops...), b.bytes+len(encoded)
		b.origins = append(b.origins, slices.Repeat([]*change{c}, len(ops))...)
	}
	return true
}
