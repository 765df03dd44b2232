package chaos

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// A violation is a part of a history that a correct cluster cannot produce.
type violation struct {
	Key  string
	Mode string `json:",omitempty"`
	Text string
	info *porcupine.LinearizationInfo // for visualization; nil if the check did not use Porcupine
}

func (v violation) String() string { return fmt.Sprintf("%s %s: %s", v.Key, v.Mode, v.Text) }

// A pause is an interval during which a process was stopped with SIGSTOP.
type pause struct{ Begin, End int64 }

// lease is the leader lease at raft_multiplier 1, plus the time the leader takes to notice that it has expired.
const lease = int64(time.Second)

// checkTimeout limits Porcupine's search for one key.
const checkTimeout = 20 * time.Second

// checkHistory returns the violations in a history. excused counts the keys whose default reads are linearizable only with the
// allowance for a paused leader (see widenPausedReads).
func checkHistory(h history, pauses []pause) (violations []violation, excused int) {
	keys := h.byKey()
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		ops := keys[key]
		violations = append(violations, checkUniqueIndexes(key, ops)...)
		violations = append(violations, checkReadOrigins(key, ops)...)
		violations = append(violations, checkMonotonicReads(key, ops)...)
		if f := checkLinearizable(key, ops, consistent); f != nil {
			violations = append(violations, *f)
			continue // the check of default reads would be redundant
		}
		f := checkLinearizable(key, ops, defaultMode)
		if f != nil && checkLinearizable(key, widenPausedReads(ops, pauses), defaultMode) == nil {
			excused++
		} else if f != nil {
			violations = append(violations, *f)
		}
	}
	return violations, excused
}

func checkLinearizable(key string, h history, mode string) *violation {
	result, info := porcupine.CheckOperationsVerbose(model, operations(h, mode), checkTimeout)
	switch result {
	case porcupine.Ok:
		return nil
	case porcupine.Illegal:
		return &violation{Key: key, Mode: mode, Text: "not linearizable", info: &info}
	default:
		return &violation{Key: key, Mode: mode, Text: fmt.Sprintf("check timed out after %s", checkTimeout), info: &info}
	}
}

// widenPausedReads returns a copy of h in which each default read that overlaps a pause, or the lease after it, starts one lease
// before that pause at the latest.
func widenPausedReads(h history, pauses []pause) history {
	h = slices.Clone(h)
	for i := range h {
		o := &h[i]
		if o.Kind != get || o.Mode != defaultMode {
			continue
		}
		for _, p := range pauses {
			if o.Return > p.Begin && o.Call < p.End+lease {
				o.Call = min(o.Call, p.Begin-lease)
			}
		}
	}
	return h
}

// checkUniqueIndexes checks that each ModifyIndex has one value and that each write takes effect at most once.
func checkUniqueIndexes(key string, h history) (violations []violation) {
	value, index := map[uint64]string{}, map[string]uint64{}
	for _, o := range h {
		if o.Kind != get || o.Outcome != completed || o.Value == "" {
			continue
		}
		if v, ok := value[o.Modify]; ok && v != o.Value {
			violations = append(violations, violation{Key: key, Mode: o.Mode, Text: fmt.Sprintf("index %d has the values %q and %q", o.Modify, v, o.Value)})
		}
		if i, ok := index[o.Value]; ok && i != o.Modify {
			violations = append(violations, violation{Key: key, Mode: o.Mode, Text: fmt.Sprintf("%q was written twice, at %d and %d", o.Value, i, o.Modify)})
		}
		value[o.Modify], index[o.Value] = o.Value, o.Modify
	}
	return violations
}

// checkReadOrigins checks that every value read comes from a write that started before the read returned and did not fail.
func checkReadOrigins(key string, h history) (violations []violation) {
	writers := map[string]*op{}
	for i := range h {
		if h[i].writes() && h[i].Value != "" {
			writers[h[i].Value] = &h[i]
		}
	}
	for _, o := range h {
		if o.Kind != get || o.Outcome != completed || o.Value == "" {
			continue
		}
		reason := ""
		switch w := writers[o.Value]; {
		case w == nil:
			reason = "was never written"
		case w.Outcome == refused:
			reason = "was refused with " + w.Note
		case w.Kind == cas && w.Outcome == completed && !w.Swapped:
			reason = "a cas did not write"
		case w.Call > o.Return:
			reason = "was not written yet"
		}
		if reason != "" {
			violations = append(violations, violation{Key: key, Mode: o.Mode, Text: fmt.Sprintf("a read at %d shows %q, which %s", o.Call, o.Value, reason)})
		}
	}
	return violations
}

// checkMonotonicReads checks that the index never decreases between consecutive reads of one mode at one process.
func checkMonotonicReads(key string, h history) (violations []violation) {
	type view struct {
		agent   string
		process int
		mode    string
	}
	reads := map[view]history{}
	for _, o := range h {
		if o.Kind == get && o.Outcome == completed && o.Process != 0 {
			v := view{o.Agent, o.Process, o.Mode}
			reads[v] = append(reads[v], o)
		}
	}
	for v, byCall := range reads {
		byReturn := slices.Clone(byCall)
		slices.SortFunc(byReturn, func(a, b op) int { return int(a.Return - b.Return) })
		byCall.sorted()
		var last op // the read with the highest index among those that have returned
		for _, o := range byCall {
			for len(byReturn) > 0 && byReturn[0].Return < o.Call {
				if byReturn[0].Index > last.Index {
					last = byReturn[0]
				}
				byReturn = byReturn[1:]
			}
			if o.Index < last.Index {
				violations = append(violations, violation{Key: key, Mode: v.mode, Text: fmt.Sprintf(
					"%s goes back from index %d (%q, at %d) to %d (%q, at %d)", v.agent, last.Index, last.Value, last.Call, o.Index, o.Value, o.Call)})
			}
		}
	}
	return violations
}
