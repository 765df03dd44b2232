package chaos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
)

// Lock operation kinds. In a lock history, put writes to the lock's register.
const (
	acquire = "acquire"
	release = "release"
)

// A lockOp is a lock operation with a known outcome, as observed by its client. Operations without a response are omitted: their
// sessions are never used again, so their effect cannot be observed.
type lockOp struct {
	Client  int
	Kind    string
	Key     string
	Session string
	Call    int64 // nanoseconds since the start of the history
	Return  int64
	Granted bool   // whether the acquire, release or write succeeded
	Create  uint64 `json:",omitempty"` // CreateIndex of the lock, as read by a put
	Locks   uint64 `json:",omitempty"` // LockIndex of the lock, as read by a put
	Modify  uint64 `json:",omitempty"` // ModifyIndex of the register
}

// fence returns the fencing token, which orders the holders of a lock.
func (o *lockOp) fence() [2]uint64 { return [2]uint64{o.Create, o.Locks} }

// A lockState is the model's state of one lock.
type lockState struct {
	holder string    // "" if there is none
	fence  [2]uint64 // fencing token of the last holder that wrote
	writer string    // session of that holder
}

// lockModel is the Porcupine model of a lock. A session can be invalidated at any time, so any acquire may succeed, but a session
// that has lost the lock cannot use it again.
var lockModel = porcupine.Model{
	Init: func() any { return lockState{} },
	Step: func(state, input, _ any) (bool, any) {
		s, o := state.(lockState), input.(*lockOp)
		switch {
		case o.Kind == acquire && o.Granted:
			s.holder = o.Session
		case o.Kind == acquire: // the lock is held, or a lock delay is in effect
		case !o.Granted && s.holder == o.Session:
			s.holder = "" // the session was invalidated
		case !o.Granted:
		case s.holder != o.Session:
			return false, s
		case o.Kind == release:
			s.holder = ""
		default:
			f := o.fence()
			if order := slices.Compare(f[:], s.fence[:]); order < 0 || (order == 0) != (s.writer == o.Session) {
				return false, s
			}
			s.fence, s.writer = f, o.Session
		}
		return true, s
	},
	DescribeOperation: func(input, _ any) string {
		o := input.(*lockOp)
		return fmt.Sprintf("%s %.8s: %t %v", o.Kind, o.Session, o.Granted, o.fence())
	},
	DescribeState: func(state any) string { return fmt.Sprintf("%+v", state.(lockState)) },
}

// checkLocks checks that each lock has at most one holder at a time, both in real time and in Raft log order.
func checkLocks(all []lockOp) (violations []violation) {
	keys := map[string][]lockOp{}
	for _, o := range all {
		keys[o.Key] = append(keys[o.Key], o)
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		var ops []porcupine.Operation
		for i := range keys[key] {
			o := &keys[key][i]
			ops = append(ops, porcupine.Operation{ClientId: o.Client, Input: o, Call: o.Call, Return: o.Return})
		}
		result, info := porcupine.CheckOperationsVerbose(lockModel, ops, checkTimeout)
		switch result {
		case porcupine.Illegal:
			violations = append(violations, violation{Key: key, Text: "more than one holder", info: &info})
		case porcupine.Unknown:
			violations = append(violations, violation{Key: key, Text: fmt.Sprintf("check timed out after %s", checkTimeout), info: &info})
		}
		violations = append(violations, checkLogOrder(key, keys[key])...)
	}
	return violations
}

// checkLogOrder checks that in Raft log order, given by the register's ModifyIndex, the fencing token increases when the holder
// changes and is constant otherwise.
func checkLogOrder(key string, all []lockOp) (violations []violation) {
	all = slices.DeleteFunc(slices.Clone(all), func(o lockOp) bool { return o.Kind != put || !o.Granted })
	slices.SortFunc(all, func(a, b lockOp) int { return cmp.Compare(a.Modify, b.Modify) })
	for i := range all {
		if i == 0 {
			continue
		}
		last, next := all[i-1].fence(), all[i].fence()
		if order := slices.Compare(next[:], last[:]); order < 0 || (order == 0) != (all[i].Session == all[i-1].Session) {
			violations = append(violations, violation{Key: key, Text: fmt.Sprintf("%s wrote at %d with fence %v after %s at %d with %v",
				all[i].Session, all[i].Modify, next, all[i-1].Session, all[i-1].Modify, last)})
		}
	}
	return violations
}

// TestLockModel checks that valid lock histories pass and invalid ones fail.
func TestLockModel(t *testing.T) {
	at := func(time int64, kind, session string, granted bool, locks uint64) lockOp {
		return lockOp{Client: int(session[0]), Kind: kind, Key: "k", Session: session, Call: 10 * time, Return: 10*time + 15,
			Granted: granted, Create: 1, Locks: locks, Modify: uint64(time)}
	}
	for _, tc := range []struct {
		name string
		all  []lockOp
		want string
	}{
		{"released and reacquired", []lockOp{at(1, acquire, "a", true, 0), at(3, put, "a", true, 1), at(5, release, "a", true, 0),
			at(7, acquire, "b", true, 0), at(9, put, "b", true, 2), at(11, put, "a", false, 0)}, ""},
		{"lost", []lockOp{at(1, acquire, "a", true, 0), at(3, put, "a", true, 1), at(5, acquire, "b", true, 0),
			at(7, put, "b", true, 2), at(9, put, "a", false, 0), at(11, release, "a", false, 0)}, ""},
		{"write concurrent with the next acquire", []lockOp{at(1, acquire, "a", true, 0), at(4, acquire, "b", true, 0), at(5, put, "a", true, 1), at(7, put, "b", true, 2)}, ""},
		{"two holders", []lockOp{at(1, acquire, "a", true, 0), at(3, acquire, "b", true, 0), at(5, put, "b", true, 2), at(7, put, "a", true, 2)}, "more than one holder"},
		{"write after losing the lock", []lockOp{at(1, acquire, "a", true, 0), at(3, put, "a", false, 0), at(5, put, "a", true, 1)}, "more than one holder"},
		{"reused fencing token", []lockOp{at(1, acquire, "a", true, 0), at(3, put, "a", true, 1), at(5, acquire, "b", true, 0), at(7, put, "b", true, 1)}, "more than one holder"},
		{"fencing token decreases in log order", []lockOp{at(1, acquire, "a", true, 0), at(3, put, "a", true, 2), at(4, acquire, "b", true, 0), at(2, put, "b", true, 3)}, "after b at 2"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var texts []string
			for _, f := range checkLocks(tc.all) {
				texts = append(texts, f.Text)
			}
			if got := strings.Join(texts, "; "); tc.want == "" && got != "" || !strings.Contains(got, tc.want) {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
