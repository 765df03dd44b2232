package simulation

import (
	"math"
	"slices"

	"github.com/anishathalye/porcupine"
)

// registerState is a register's value, now and in the snapshot.
type registerState struct{ value, saved string }

// step is the whole model: it reports whether an event is possible in a state, and returns the next state.
func step(s registerState, e event) (bool, registerState) {
	switch e.action {
	case read:
		return s.value == e.value, s
	case write:
		s.value = e.value
	case swap:
		if s.value != e.from {
			return false, s
		}
		s.value = e.value
	case release:
		if s.value == e.from {
			s.value = ""
		}
	case save:
		s.saved = s.value
	case restore:
		s.value = s.saved
	}
	return true, s
}

var model = porcupine.Model{
	Init: func() any { return registerState{} },
	Step: func(state, input, _ any) (bool, any) { return step(state.(registerState), input.(event)) },
}

// registerOperations converts the events of one register for Porcupine.
//
// An operation with an unknown outcome never returns, which multiplies the orders to search. Most can be decided, because written
// values are unique: such a write took effect before the first read of its value returned, and is irrelevant if there is no such read.
func registerOperations(events []event) (operations []porcupine.Operation) {
	firstRead := map[string]int64{}
	for _, e := range events {
		if done, ok := firstRead[e.value]; e.action == read && (!ok || e.done < done) {
			firstRead[e.value] = e.done
		}
	}
	for _, e := range withoutRedundantReads(events) {
		if e.outcome == rejected {
			continue
		}
		if e.outcome == unknown {
			done, wasRead := firstRead[e.value]
			switch {
			case !e.hasUniqueValue():
				e.done = math.MaxInt64
			case wasRead:
				e.done = max(done, e.call)
			default:
				continue
			}
		}
		operations = append(operations, porcupine.Operation{Input: e, Call: e.call, Return: e.done})
	}
	return operations
}

// withoutRedundantReads thins out the events, which are in the order of calls, because each concurrent read doubles the orders to
// search. Of linearizable reads that return the same value and are all in flight at one moment, it keeps the first to return and
// the last to be sent.
func withoutRedundantReads(events []event) (kept []event) {
	type group struct{ firstDone, lastCall event }
	groups := map[string]*group{} // the latest of each value
	flush := func(g *group) {
		kept = append(kept, g.firstDone)
		if g.lastCall.call != g.firstDone.call || g.lastCall.done != g.firstDone.done {
			kept = append(kept, g.lastCall)
		}
	}
	for _, e := range events {
		g := groups[e.value]
		switch {
		case e.action != read:
			kept = append(kept, e)
		case !e.linearizable():
		case g == nil:
			groups[e.value] = &group{e, e}
		case e.call > g.firstDone.done:
			flush(g)
			*g = group{e, e}
		case e.done < g.firstDone.done:
			*g = group{e, e}
		default:
			g.lastCall = e
		}
	}
	for _, g := range groups {
		flush(g)
	}
	return kept
}

// firstNonLinearizable returns the event of one register at which its history stops being linearizable.
func firstNonLinearizable(events []event) (wrong event, found bool) {
	operations := registerOperations(events)
	if porcupine.CheckOperations(model, operations) {
		return event{}, false
	}
	_, info := porcupine.CheckOperationsVerbose(model, operations, 0)
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	earliest := int64(math.MaxInt64)
	for i, o := range operations {
		if o.Return <= earliest && !slices.Contains(longest, i) {
			wrong, earliest = o.Input.(event), o.Return
		}
	}
	return wrong, true
}
