package simulation

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// invariants are checked against the history, which is in the order of calls.
var invariants = []struct {
	name  string
	check func(events []event) error
}{
	{"writes and default reads are linearizable", linearizable},
	{"reads return only values that were written", onlyWrittenValues},
	{"an index identifies one value", oneValuePerIndex},
	{"an agent's responses never go back without a restore", noRewind},
	{"a revoked token stays revoked", revokedStaysRevoked},
	{"a healthy service never gets an empty response", neverEmpty},
	{"the health events of a check form a chain", healthEventsChain},
}

func (s *simulation) checkInvariants() {
	events := s.history.all()
	for _, invariant := range invariants {
		if err := invariant.check(events); err != nil {
			s.Errorf("violated: %s: %v", invariant.name, err)
		}
	}
}

func linearizable(events []event) error {
	registers := map[string][]event{}
	for _, e := range events {
		if e.key != "" && e.action != lookup {
			registers[e.register()] = append(registers[e.register()], e)
		}
	}
	snapshots := filter(events, func(e event) bool { return e.action == save || e.action == restore })
	for _, name := range slices.Sorted(maps.Keys(registers)) {
		own := registers[name]
		own = append(own, filter(snapshots, func(e event) bool { return e.dc == own[0].dc })...)
		if wrong, found := firstNonLinearizable(own); found {
			return violation(events, wrong, "no order of operations explains")
		}
	}
	return nil
}

func onlyWrittenValues(events []event) error {
	written := map[[2]string]int64{} // the first call that may have written a value to a register
	for _, e := range slices.Backward(events) {
		if (e.action == write || e.action == swap) && e.outcome != rejected {
			written[[2]string{e.register(), e.value}] = e.call
		}
	}
	for _, e := range events {
		if call, ok := written[[2]string{e.register(), e.value}]; e.action == read && e.value != "" && (!ok || call > e.done) {
			return violation(events, e, "no write explains")
		}
	}
	return nil
}

func oneValuePerIndex(events []event) error {
	seen := map[string]event{}
	for _, e := range filter(events, func(e event) bool { return e.index != 0 }) {
		id := fmt.Sprint(e.register(), "@", e.index)
		if other, ok := seen[id]; ok && other.value != e.value {
			return violation(events, e, "this read and the next disagree\n%s", other)
		}
		seen[id] = e
	}
	return nil
}

// orderScope names the reads that must be in order with e. A server's own state never goes back, even across a restart. Results
// from other agents, and the batches of a stream, are in order per query, until the agent restarts.
func orderScope(e event) string {
	if n := e.process.node; n.Server && n.dc == e.dc && e.mode != "stream" {
		return n.Name + " " + e.register()
	}
	return fmt.Sprintf("%p %s %s", e.process, e.register(), e.query)
}

// readPairs calls check for each two reads in the same scope of which the first returned before the second was sent.
// It leaves out pairs that a restore explains.
func readPairs(events []event, check func(first, second *event) error) error {
	undoneAt := restoreTimes(events)
	type earlier struct {
		*event
		undoneAt int64
	}
	scopes := map[string][]earlier{}
	for i := range events {
		second := &events[i]
		if second.action != read {
			continue
		}
		scope := orderScope(*second)
		for _, first := range slices.Backward(scopes[scope]) {
			if first.done < second.call && second.done < first.undoneAt {
				if err := check(first.event, second); err != nil {
					return err
				}
			}
		}
		scopes[scope] = append(scopes[scope], earlier{second, undoneAt(second)})
	}
	return nil
}

// restoreTimes returns a function that says from when a restore may have undone what a read saw. A stale read can show the state
// before the restore at any later time, so only a value that was written after the restore is safe.
func restoreTimes(events []event) func(*event) int64 {
	snapshot := filter(events, func(e event) bool { return e.action == save || e.action == restore })
	if len(snapshot) < 2 {
		return func(*event) int64 { return math.MaxInt64 }
	}
	saved, restored := snapshot[0], snapshot[1]
	writtenLater := map[string]bool{}
	for _, e := range events {
		if e.action != read && e.action != lookup && e.call > restored.done && restored.outcome == succeeded && e.hasUniqueValue() {
			writtenLater[e.value] = true
		}
	}
	return func(e *event) int64 {
		if e.dc != restored.dc || e.done < saved.call || writtenLater[e.value] {
			return math.MaxInt64
		}
		return restored.call
	}
}

func noRewind(events []event) error {
	return readPairs(events, func(first, second *event) error {
		if second.index != 0 && second.index < first.index {
			return violation(events, *second, "this read is newer than the next\n%s", first)
		}
		return nil
	})
}

// revokedStaysRevoked covers stale reads. Linearizability covers the others.
func revokedStaysRevoked(events []event) error {
	accepted := map[string]int64{} // when a token was first accepted in a scope, so that a refusal is not just lag
	for _, e := range slices.Backward(events) {
		if e.action == read && strings.HasPrefix(e.key, "token/") && e.value == granted {
			accepted[orderScope(e)] = e.done
		}
	}
	return readPairs(events, func(first, second *event) error {
		if !strings.HasPrefix(first.key, "token/") || first.value == granted || second.value != granted {
			return nil
		}
		if accepted[orderScope(*first)] < first.call {
			return violation(events, *second, "the token was refused, then accepted\n%s", first)
		}
		return nil
	})
}

func neverEmpty(events []event) error {
	for _, e := range events {
		if e.action == lookup && e.value == "0" {
			return violation(events, e, "no instance in")
		}
	}
	return nil
}
