package history

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/revision"
)

// wholePlan joins all pages of a plan.
func (r *replica) wholePlan(q PlanRequest) Plan {
	r.t.Helper()
	var all Plan
	for {
		page, err := q.plan(r.DB().Read().Unwatched(), acl.AllowAll())
		if err != nil {
			r.t.Fatal(err)
		}
		all.Changes, all.Unreachable = append(all.Changes, page.Changes...), append(all.Unreachable, page.Unreachable...)
		all.Skipped, all.UnknownTTL = append(all.Skipped, page.Skipped...), append(all.UnknownTTL, page.UnknownTTL...)
		all.Incomplete = all.Incomplete || page.Incomplete
		if q.After = page.Next; q.After == "" {
			return all
		}
	}
}

func (r *replica) usage() *revision.Usage {
	tx := r.DB().Read()
	return revision.SettingAt(tx, "").WithUsage(tx).Usage
}

func newUndoReplica(t *testing.T, size int64) *replica {
	r := newReplica(t)
	r.apply(&Enable{Setting: revision.Setting{MaxRevisions: 20, MaxAge: "720h", MaxBytes: size}}, &StartUndo{r.now})
	return r
}

func TestRecursiveDeleteIsHeldAsAWhole(t *testing.T) {
	const keys = 500
	r := newUndoReplica(t, 8<<10)
	for i := range keys {
		r.apply(put(fmt.Sprint("app/", i), "old"))
	}
	before := r.index
	r.apply(&kv.Delete{Key: "app/", Recurse: true})
	for i := range 2 * keys { // more than fills the history
		r.apply(put(fmt.Sprint([]string{"other/", "app/"}[i%2], i%100), fmt.Sprint(i)))
	}
	r.now += int64(revision.HoldTime)
	r.apply(&Prune{r.now, 10 * keys})
	plan := r.wholePlan(PlanRequest{Prefix: "app/", Index: before, Limit: 64})
	if len(plan.Changes) != keys || len(plan.Unreachable) > 0 || plan.Incomplete {
		t.Fatalf("%d changes, unreachable %v, incomplete %t", len(plan.Changes), plan.Unreachable, plan.Incomplete)
	}
	for batch := range slices.Chunk(plan.Changes, 64) {
		r.apply(&Restore{Changes: batch})
	}
	if again := r.wholePlan(PlanRequest{Prefix: "app/", Index: before, Limit: 64}); len(again.Changes)+len(again.Unreachable) > 0 {
		t.Errorf("after the rollback: %+v", again)
	}
	r.now += int64(revision.HoldTime) + 1
	r.apply(&Prune{r.now, 10 * keys})
	if u := r.usage(); u.HeldBytes != 0 || u.Bytes > 8<<10 || u.Evicted == 0 {
		t.Errorf("after the hold: %+v", u)
	}
}

func TestHeldRevisionsAreBounded(t *testing.T) {
	r := newUndoReplica(t, 1<<20)
	value := make([]byte, 10<<20) // shared by all keys
	var before []uint64
	for round := range 3 {
		r.now += int64(time.Second)
		for i := range 10 {
			r.apply(&kv.Put{Key: fmt.Sprint(round, "/", i), Value: value})
		}
		before = append(before, r.index)
		r.apply(&kv.Delete{Recurse: true})
	}
	for round, want := range []int{0, 10, 10} { // 300 MiB exceed the bound, so the first delete is released
		plan := r.wholePlan(PlanRequest{Prefix: fmt.Sprint(round, "/"), Index: before[round], Limit: 99})
		if len(plan.Changes) != want || len(plan.Unreachable) != 10-want {
			t.Errorf("delete %d: %d changes and %d unreachable keys", round, len(plan.Changes), len(plan.Unreachable))
		}
	}
}

func TestLargeKeysSpareOtherHistory(t *testing.T) {
	r := newUndoReplica(t, DefaultMaxBytes)
	var log bytes.Buffer
	evictions := newEvictionLog(slog.New(slog.NewTextHandler(&log, nil)), r.DB().Read())
	r.apply(put("small", "1"))
	r.apply(put("small", "2"))
	for i := range 80 {
		r.now++
		r.apply(put(fmt.Sprint("large", i%2), strings.Repeat("x", 500<<10+i)))
		evictions.check(r.DB().Read())
	}
	r.expect("small", "set:2 set:1")
	if n := len(revision.Of(r.DB().Read(), "large0")); n < 10 || r.usage().Bytes > DefaultMaxBytes {
		t.Errorf("a large key has %d revisions, and the usage is %+v", n, r.usage())
	}
	if n := strings.Count(log.String(), "reached its byte limit"); n != 1 {
		t.Errorf("%d warnings:\n%s", n, &log)
	}
}

func TestRollbackKeepsTheLock(t *testing.T) {
	r := newReplica(t)
	s := &Service{Log: r.Local, RequireFeature: func(context.Context, string) error { return nil }}
	ctx, az := t.Context(), acl.AllowAll()
	if _, err := s.Enable(ctx, az, &revision.Setting{}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Apply(ctx, put("a", "1")); err != nil {
		t.Fatal(err)
	}
	first := r.DB().Applied()
	tx := r.DB().Write(first)
	locked := *kv.Entries.Get(tx, "a")
	locked.Session, locked.LockIndex, locked.Value = "holder", 7, []byte("2")
	kv.Entries.Insert(tx, &locked)
	tx.Commit()
	done, err := s.Rollback(ctx, az, &Rollback{Key: "a", Revision: first, CAS: first})
	if e := kv.Entries.Get(r.DB().Read(), "a"); !done || err != nil || string(e.Value) != "1" || e.Session != "holder" || e.LockIndex != 7 {
		t.Errorf("%t, %v: %+v", done, err, e)
	}
}

func TestKeysThatJSONCannotCarryAreUnreachable(t *testing.T) {
	r := newUndoReplica(t, 1<<20)
	r.apply(put("a", "1"), put("b\xfe", "1"), put("b\xff", "1"))
	r.apply(&kv.Delete{Recurse: true})
	q := PlanRequest{Index: r.index - 1, Limit: 1}
	first, _ := q.plan(r.DB().Read(), acl.AllowAll())
	if plan := r.wholePlan(q); len(plan.Changes) != 1 || len(plan.Unreachable) != 2 || !strings.HasSuffix(first.Next, "b%FE") {
		t.Errorf("got %+v after the cursor %q", plan, first.Next)
	}
}

func TestRestoreReportsConflicts(t *testing.T) {
	r := newUndoReplica(t, 1<<20)
	r.apply(put("a", "1"), put("b", "1"))
	before := r.index
	r.apply(put("a", "2"), put("b", "2"), put("c", "2"))
	plan := r.wholePlan(PlanRequest{Index: before, Limit: 9})
	r.apply(put("b", "3"), put("c", "3"))
	tx := r.DB().Write(r.index + 1)
	defer tx.Abort()
	if result, _ := (&Restore{Changes: plan.Changes}).Apply(tx); fmt.Sprint(result) != "{1 [b c]}" {
		t.Errorf("got %v", result)
	}
}

// After random commands, a rollback to a random index or time restores every key that the plan does not name. It misses a key
// only if it says so.
func TestRandomRollbacks(t *testing.T) {
	exact := 0
	for seed := range uint64(40) {
		rng, r := rand.New(rand.NewPCG(seed, 2)), newReplica(t)
		states, times := []*state.Tx{nil}, []int64{0} // by index
		apply := func(commands ...state.Command) {
			r.apply(commands...)
			states, times = append(states, r.DB().Read().Unwatched()), append(times, r.now)
		}
		apply(enable("", 5, 4096), &StartUndo{r.now})
		if seed%2 == 0 {
			apply(&StartBounds{})
		}
		for range 300 {
			r.now += int64(time.Duration(1+rng.IntN(5)) * time.Minute)
			switch n := rng.IntN(20); {
			case n == 0:
				apply(&kv.ReapTombstones{UpTo: r.index - rng.Uint64N(r.index/4+1)}, &StartUndo{r.now})
			case n == 1:
				apply(put(randomKeys[rng.IntN(len(randomKeys))], strings.Repeat("L", 1000+rng.IntN(9))))
			case n > 4 || len(revision.Settings(r.DB().Read())) == 0:
				entry := randomEntry(rng, r)
				if _, rollback := entry[0].(*Rollback); !rollback { // its revision may be a deletion
					apply(entry...)
				}
			default:
				index := r.index - rng.Uint64N(min(r.index, 25))
				q := PlanRequest{Index: index, Limit: 1 + rng.IntN(4), Live: LiveInclude}
				if n == 2 {
					q.Index, q.Time = 0, times[index]+1
				}
				plan := r.wholePlan(q)
				apply(&StartUndo{r.now}, &Restore{Changes: plan.Changes})
				exact += checkRollback(t, plan, states[index], states[r.index])
			}
		}
	}
	if exact < 1000 {
		t.Errorf("only %d keys were rolled back", exact)
	}
}

// checkRollback returns the number of keys that the plan changed.
func checkRollback(t *testing.T, plan Plan, then, now *state.Tx) int {
	t.Helper()
	for _, key := range randomKeys {
		was, is := kv.Entries.Get(then, key), kv.Entries.Get(now, key)
		same := (was == nil) == (is == nil) && (was == nil || bytes.Equal(was.Value, is.Value))
		planned := slices.ContainsFunc(plan.Changes, func(c Change) bool { return c.Key == key })
		excused := slices.Contains(plan.Unreachable, key) || (plan.Incomplete && is == nil && !planned)
		if same && was != nil && revision.Bounded(then) {
			same = was.TTL == is.TTL
		}
		if !same && !excused {
			t.Fatalf("%q differs between %d (exists: %t) and %d (exists: %t) after %+v", key, then.Applied(), was != nil, now.Applied(), is != nil, plan)
		}
	}
	return len(plan.Changes)
}

func TestRevisionFromTheFutureDoesNotBlockRollbackToATime(t *testing.T) {
	r := newUndoReplica(t, 1<<20)
	start := r.now
	r.now = time.Now().AddDate(1, 0, 0).UnixNano()
	r.apply(put("other", "written while the clock was ahead"))
	for i, value := range []string{"good", "bad"} {
		r.now = start + int64(i+1)*int64(time.Minute)
		r.apply(put("a", value))
	}
	plan := r.wholePlan(PlanRequest{Time: start + int64(90*time.Second), Limit: 10})
	if len(plan.Changes) != 1 || plan.Changes[0].Action != ActionRevert || len(plan.Unreachable) != 0 {
		t.Errorf("got %+v, want a revert of one key", plan)
	}
}
