package chaos

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// at returns o with the given call and return times and with defaults for unset fields.
func at(begin, end int64, o op) op {
	if o.Process == 0 {
		o.Process = 1
	}
	o.Key, o.Call, o.Return = "k", begin, end
	if o.Outcome == "" {
		o.Outcome = completed
	}
	if o.Kind == get && o.Agent == "" {
		o.Agent = "s1"
	}
	return o
}

func putOp(v string) op         { return op{Kind: put, Value: v} }
func asIndeterminate(o op) op   { o.Outcome = indeterminate; return o }
func asRefused(o op) op         { o.Outcome, o.Note = refused, "No cluster leader"; return o }
func deleteOp() op              { return op{Kind: remove} }
func onAgent(a string, o op) op { o.Agent = a; return o }

func inProcess(process int, o op) op { o.Process = process; return o }

func casOp(expect uint64, v string, swapped bool) op {
	return op{Kind: cas, Expect: expect, Value: v, Swapped: swapped}
}

func getOp(mode, v string, index uint64) op {
	o := op{Kind: get, Mode: mode, Value: v, Index: index}
	if v != "" {
		o.Modify = index
	}
	return o
}

func TestCheckHistory(t *testing.T) {
	const second = int64(time.Second)
	for name, c := range map[string]struct {
		history    history
		pauses     []pause
		violations []string // substrings of the expected messages
		excused    int
	}{
		"sequential operations": {history: history{
			at(0, 1, putOp("a")), at(2, 3, getOp(consistent, "a", 5)), at(4, 5, casOp(5, "b", true)), at(6, 7, getOp(consistent, "b", 6)),
			at(8, 9, casOp(5, "c", false)), at(10, 11, deleteOp()), at(12, 13, getOp(consistent, "", 8)), at(14, 15, casOp(0, "d", true)),
			at(16, 17, getOp(defaultMode, "d", 9)),
		}},
		"concurrent writes in either order": {history: history{
			at(0, 10, putOp("a")), at(0, 10, putOp("b")), at(11, 12, getOp(consistent, "a", 6)),
		}},
		"an outdated consistent read": {history: history{
			at(0, 1, putOp("a")), at(2, 3, putOp("b")), at(4, 5, getOp(consistent, "a", 5)),
		}, violations: []string{"consistent: not linearizable"}},
		"an outdated default read": {history: history{
			at(0, 1, putOp("a")), at(2, 3, putOp("b")), at(4, 5, getOp(defaultMode, "a", 5)), at(6, 7, getOp(consistent, "b", 6)),
		}, violations: []string{"default: not linearizable"}},
		"an outdated default read at a paused leader": {history: history{
			at(0, 1, putOp("a")), at(2*second, 3*second, putOp("b")), at(5*second+1, 5*second+2, getOp(defaultMode, "a", 5)),
		}, pauses: []pause{{second, 5 * second}}, excused: 1},
		"an outdated default read from before the lease": {history: history{
			at(0, 1, putOp("a")), at(2*second, 3*second, putOp("b")), at(9*second, 9*second+2, getOp(defaultMode, "a", 5)),
		}, pauses: []pause{{6 * second, 8 * second}}, violations: []string{"default: not linearizable"}},
		"an outdated stale read": {history: history{
			at(0, 1, putOp("a")), at(2, 3, putOp("b")), at(4, 5, getOp(stale, "a", 5)), at(6, 7, getOp(stale, "b", 6)),
		}},
		"a non-monotonic stale read": {history: history{
			at(0, 1, putOp("a")), at(2, 3, putOp("b")), at(4, 5, getOp(stale, "b", 6)), at(6, 7, getOp(stale, "a", 5)),
		}, violations: []string{"stale: s1 goes back from index 6"}},
		"a restarted agent lags its previous process": {history: history{
			at(0, 1, putOp("a")), at(2, 3, putOp("b")), at(4, 5, getOp(stale, "b", 6)), at(6, 7, inProcess(2, getOp(stale, "a", 5))),
		}},
		"two agents, one behind the other": {history: history{
			at(0, 1, putOp("a")), at(2, 3, putOp("b")), at(4, 5, getOp(stale, "b", 6)), at(6, 7, onAgent("s2", getOp(stale, "a", 5))),
		}},
		"an acknowledged write is lost": {history: history{
			at(0, 1, putOp("a")), at(2, 3, putOp("b")), at(4, 5, getOp(consistent, "b", 6)), at(6, 7, getOp(consistent, "a", 5)),
		}, violations: []string{"s1 goes back", "consistent: not linearizable"}},
		"a deletion is lost": {history: history{
			at(0, 1, putOp("a")), at(2, 3, deleteOp()), at(4, 5, getOp(consistent, "a", 5)),
		}, violations: []string{"consistent: not linearizable"}},
		"an indeterminate write is applied late": {history: history{
			at(0, 1, putOp("a")), at(2, 3, asIndeterminate(putOp("b"))), at(4, 5, getOp(consistent, "a", 5)), at(6, 7, getOp(consistent, "b", 6)),
		}},
		"an indeterminate write is never applied": {history: history{
			at(0, 1, putOp("a")), at(2, 3, asIndeterminate(putOp("b"))), at(4, 5, asIndeterminate(casOp(5, "c", false))), at(6, 7, getOp(consistent, "a", 5)),
		}},
		"an indeterminate write that explains why a cas fails": {history: history{
			at(0, 1, putOp("a")), at(2, 3, getOp(consistent, "a", 5)), at(3, 4, asIndeterminate(putOp("b"))), at(5, 6, casOp(5, "c", false)),
		}},
		"an indeterminate write is applied and then lost": {history: history{
			at(0, 1, putOp("a")), at(2, 3, asIndeterminate(putOp("b"))), at(4, 5, getOp(consistent, "b", 6)), at(6, 7, onAgent("s2", getOp(consistent, "a", 5))),
		}, violations: []string{"consistent: not linearizable"}},
		"an indeterminate write takes effect before it was sent": {history: history{
			at(0, 1, putOp("a")), at(2, 3, getOp(stale, "b", 6)), at(4, 5, asIndeterminate(putOp("b"))),
		}, violations: []string{`shows "b", which was not written yet`, "consistent: not linearizable"}},
		"an indeterminate delete is applied late": {history: history{
			at(0, 1, putOp("a")), at(2, 3, asIndeterminate(deleteOp())), at(4, 5, getOp(consistent, "a", 5)), at(6, 7, getOp(consistent, "", 6)),
			at(8, 9, casOp(0, "b", true)),
		}},
		"an indeterminate delete is applied twice": {history: history{
			at(0, 1, putOp("a")), at(2, 3, asIndeterminate(deleteOp())), at(4, 5, getOp(consistent, "", 6)), at(6, 7, putOp("b")),
			at(8, 9, getOp(consistent, "", 8)),
		}, violations: []string{"consistent: not linearizable"}},
		"an indeterminate delete lets a cas with index 0 succeed": {history: history{
			at(0, 1, putOp("a")), at(2, 3, asIndeterminate(deleteOp())), at(4, 5, casOp(0, "b", true)), at(6, 7, getOp(consistent, "b", 7)),
		}},
		"an indeterminate cas that explains why another fails": {history: history{
			at(0, 1, putOp("a")), at(2, 3, getOp(consistent, "a", 5)), at(4, 5, asIndeterminate(casOp(5, "b", false))), at(6, 7, casOp(5, "c", false)),
		}},
		"an indeterminate cas with another expected index explains nothing": {history: history{
			at(0, 1, putOp("a")), at(2, 3, getOp(consistent, "a", 5)), at(4, 5, asIndeterminate(casOp(0, "b", false))), at(6, 7, casOp(5, "c", false)),
		}, violations: []string{"consistent: not linearizable"}},
		"an indeterminate cas is seen though its key had another value": {history: history{
			at(0, 1, putOp("a")), at(2, 3, getOp(consistent, "a", 5)), at(4, 5, putOp("b")), at(6, 7, asIndeterminate(casOp(5, "c", false))),
			at(8, 9, getOp(consistent, "c", 7)),
		}, violations: []string{"consistent: not linearizable"}},
		"two conflicting cas operations succeed": {history: history{
			at(0, 1, putOp("a")), at(2, 3, getOp(consistent, "a", 5)), at(4, 9, casOp(5, "b", true)), at(4, 9, casOp(5, "c", true)),
		}, violations: []string{"consistent: not linearizable"}},
		"a cas fails for no reason": {history: history{
			at(0, 1, putOp("a")), at(2, 3, getOp(consistent, "a", 5)), at(4, 9, casOp(5, "b", false)),
		}, violations: []string{"consistent: not linearizable"}},
		"a refused write is visible": {history: history{
			at(0, 1, asRefused(putOp("a"))), at(2, 3, getOp(stale, "a", 5)),
		}, violations: []string{`shows "a", which was refused`}},
		"a failed cas is visible": {history: history{
			at(0, 1, putOp("x")), at(2, 3, casOp(3, "a", false)), at(4, 5, getOp(stale, "a", 5)),
		}, violations: []string{`shows "a", which a cas did not write`}},
		"a value that was never written": {history: history{
			at(2, 3, getOp(stale, "a", 5)),
		}, violations: []string{`shows "a", which was never written`}},
		"a write is repeated": {history: history{
			at(0, 1, putOp("a")), at(2, 3, getOp(stale, "a", 5)), at(4, 5, getOp(stale, "a", 6)),
		}, violations: []string{`"a" was written twice, at 5 and 6`}},
		"two replicas differ": {history: history{
			at(0, 9, putOp("a")), at(0, 9, putOp("b")), at(2, 3, getOp(stale, "a", 5)), at(4, 5, onAgent("s2", getOp(stale, "b", 5))),
		}, violations: []string{`index 5 has the values "a" and "b"`, "consistent: not linearizable"}},
		"indexes contradict the write order": {history: history{
			at(0, 1, putOp("a")), at(2, 3, putOp("b")), at(4, 5, onAgent("s2", getOp(stale, "a", 7))), at(4, 5, getOp(stale, "b", 6)),
		}, violations: []string{"consistent: not linearizable"}},
	} {
		t.Run(name, func(t *testing.T) {
			violations, excused := checkHistory(c.history.sorted(), c.pauses)
			if excused != c.excused || len(violations) != len(c.violations) {
				t.Fatalf("violations %v, %d excused; want %v, %d", violations, excused, c.violations, c.excused)
			}
			for i, v := range violations {
				if !strings.Contains(v.String(), c.violations[i]) {
					t.Errorf("violation %v, want %q", v, c.violations[i])
				}
			}
		})
	}
}

// TestCheckSimulatedHistory checks that histories of a correct replica pass even when responses are lost, and that a single
// injected stale read is detected.
func TestCheckSimulatedHistory(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 8 {
		h := simulateHistory(random, 200)
		if violations, _ := checkHistory(h, nil); len(violations) != 0 {
			t.Fatal(violations)
		}
		first := slices.IndexFunc(h, func(o op) bool { return o.Kind == get && o.Value != "" })
		last := len(h) - 1
		for o := &h[last]; o.Kind != get || o.Mode != consistent || o.Value == h[first].Value; o = &h[last] {
			last--
		}
		h[last].Value, h[last].Modify = h[first].Value, h[first].Modify
		if v := checkLinearizable("k", h, consistent); v == nil {
			t.Fatalf("stale read in operation %d was not detected", last)
		}
	}
}

// simulateHistory returns a history of eight clients on one key, in which one write response in ten is lost.
func simulateHistory(random *rand.Rand, n int) history {
	var h history
	value, index, next := "", uint64(1), uint64(2)
	read := uint64(0) // the index returned by the latest read
	free := [8]int64{}
	for i := range n {
		c := random.IntN(len(free))
		point := int64(i+1) * 100 // linearization point
		o := op{Client: c, Key: "k", Outcome: completed, Agent: "s1", Call: max(free[c]+1, point-random.Int64N(400)), Return: point + random.Int64N(400)}
		if o.Call > point {
			continue
		}
		free[c] = o.Return
		write := func(v string) {
			if random.IntN(10) == 0 {
				o.Outcome = indeterminate
				if random.IntN(2) == 0 {
					return
				}
			}
			value, index, next = v, next, next+1
		}
		switch random.IntN(5) {
		case 0:
			o.Kind, o.Value = put, "v"+string(rune('0'+c))+"-"+time.Duration(i).String()
			write(o.Value)
		case 1:
			if o.Kind = remove; value != "" {
				write("")
			}
		case 2:
			o.Kind, o.Value, o.Expect = cas, "c"+time.Duration(i).String(), 0
			if random.IntN(2) == 0 {
				o.Expect = read
			}
			if o.Swapped = value != "" && o.Expect == index || value == "" && o.Expect == 0; o.Swapped {
				write(o.Value)
			}
		default:
			o.Kind, o.Mode, o.Value, o.Index = get, []string{consistent, defaultMode}[random.IntN(2)], value, index
			if value != "" {
				o.Modify, read = index, index
			}
		}
		h = append(h, o)
	}
	return h.sorted()
}

func TestSaveHistory(t *testing.T) {
	file := filepath.Join(t.TempDir(), "history.json")
	h := history{at(1, 2, putOp("a")), at(3, 4, getOp(stale, "a", 5)), at(4, 5, asIndeterminate(casOp(5, "b", false)))}
	if err := h.save(file); err != nil {
		t.Fatal(err)
	}
	loaded, err := loadHistory(file)
	if err != nil || !slices.Equal(h, loaded) {
		t.Errorf("saved %v, loaded %v %v", h, loaded, err)
	}
}

// TestSavedHistory checks the history that a failed run saved in the directory $CHAOS_HISTORY.
func TestSavedHistory(t *testing.T) {
	dir := os.Getenv("CHAOS_HISTORY")
	if dir == "" {
		t.Skip("CHAOS_HISTORY is not set")
	}
	h, err := loadHistory(filepath.Join(dir, "history.json"))
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(filepath.Join(dir, "nemesis.json"))
	if err != nil {
		t.Fatal(err)
	}
	var injected []injectedFault
	if err := json.Unmarshal(content, &injected); err != nil {
		t.Fatal(err)
	}
	violations, excused := checkHistory(h, pausesOf(injected))
	t.Logf("%d operations on %d keys, %d excused", len(h), len(h.byKey()), excused)
	for _, v := range violations {
		t.Error(v)
	}
}
