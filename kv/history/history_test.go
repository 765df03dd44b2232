package history

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/revision"
)

// A replica applies commands at a time that the test controls.
type replica struct {
	*state.Local
	t     *testing.T
	index uint64
	now   int64
}

func newReplica(t *testing.T) *replica {
	log, err := state.NewLocal(1, kv.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	return &replica{Local: log, t: t, now: 1e18}
}

// apply runs the commands as one log entry, like a transaction, and returns the result of the last one.
func (r *replica) apply(commands ...state.Command) (result any) {
	r.t.Helper()
	r.index++
	tx := r.DB().Write(r.index)
	defer tx.Commit()
	tx.SetOrigin(state.Origin{Time: r.now})
	for _, c := range commands {
		var err error
		if result, err = c.Apply(tx); err != nil {
			r.t.Fatal(err)
		}
	}
	return result
}

func (r *replica) snapshot() []byte {
	var b bytes.Buffer
	if _, err := r.DB().Snapshot().WriteTo(&b); err != nil {
		r.t.Fatal(err)
	}
	return b.Bytes()
}

func (r *replica) expect(key, want string) {
	r.t.Helper()
	var got []string
	for _, v := range read(r.DB().Read(), key).Revisions {
		got = append(got, v.Op+":"+string(v.Value))
	}
	if strings.Join(got, " ") != want {
		r.t.Errorf("history of %q is %q, want %q", key, got, want)
	}
}

func put(key, value string) *kv.Put { return &kv.Put{Key: key, Value: []byte(value)} }

func enable(prefix string, count int, size int64) *Enable {
	return &Enable{Setting: revision.Setting{Prefix: prefix, MaxRevisions: count, MaxAge: "1h", MaxBytes: size}}
}

func TestAgeCountsFromReplacement(t *testing.T) {
	r := newReplica(t)
	wait := func(d time.Duration) { r.now += int64(d); r.apply(&Prune{r.now, 100}) }
	r.apply(enable("", 5, 1<<20))
	r.apply(put("a", "1"), put("b", "1"))
	wait(59 * time.Minute)
	r.apply(put("a", "2"), &kv.Delete{Key: "b"})
	wait(59 * time.Minute)
	r.expect("a", "set:2 set:1")
	r.expect("b", "delete: set:1")
	wait(2 * time.Minute)
	r.expect("a", "initial:2")
	r.expect("b", "")
}

func TestRemovedValuesLeaveTheSnapshot(t *testing.T) {
	for _, remove := range []state.Command{&Disable{"a"}, &Purge{Key: "ab"}, &Purge{Key: "a", Recurse: true}, enable("ab", 2, 1024)} {
		r := newReplica(t)
		r.apply(put("ab", "secret"), put("b", "1"))
		r.apply(enable("a", 5, 1<<20), enable("b", 5, 1<<20))
		r.apply(put("ab", "1"), put("b", "2"))
		r.apply(put("ab", "2"))
		r.expect("ab", "set:2 set:1 initial:secret")
		r.apply(remove)
		r.expect("b", "set:2 initial:1")
		if bytes.Contains(r.snapshot(), []byte("secret")) {
			t.Errorf("the old value survived %+v", remove)
		}
	}
}

// unwritable fails the test on any write to the log.
type unwritable struct{ *replica }

func (l unwritable) Apply(_ context.Context, c state.Command) (any, error) {
	l.t.Errorf("wrote %T, which an older server cannot apply", c)
	return false, nil
}

func TestNothingIsWrittenWhileOff(t *testing.T) {
	r, tooOld := newReplica(t), errors.New("too old")
	r.apply(put("a", "1"), put("a", "2"), &kv.Delete{Key: "a"})
	if bytes.Contains(r.snapshot(), []byte("history")) {
		t.Error("the snapshot names a history table")
	}
	s := &Service{Log: unwritable{r}, RequireFeature: func(context.Context, string) error { return tooOld }}
	ctx, az := t.Context(), acl.AllowAll()
	_, enabled := s.Enable(ctx, az, &revision.Setting{})
	_, disabled := s.Disable(ctx, az, &Disable{})
	_, purged := s.Purge(ctx, az, &Purge{Key: "a"})
	_, rolledBack := s.Rollback(ctx, az, &Rollback{Key: "a", Revision: 1})
	if !errors.Is(enabled, tooOld) || rpc.CodeOf(disabled) != rpc.NotFound || purged != nil || rpc.CodeOf(rolledBack) != rpc.NotFound || s.prune(ctx, r.now) != nil {
		t.Errorf("enable: %v; disable: %v; purge: %v; rollback: %v", enabled, disabled, purged, rolledBack)
	}
	for _, bad := range []revision.Setting{{MaxAge: "30d"}, {MaxAge: "-1h"}, {MaxRevisions: 1}, {MaxRevisions: 1001}, {MaxBytes: -1}} {
		if _, err := s.Enable(ctx, az, &bad); rpc.CodeOf(err) != rpc.Invalid {
			t.Errorf("%+v: %v", bad, err)
		}
	}
}

var randomKeys = []string{"a", "a\x00", "a/b", "a/b/c", "a/c", "b"}

func randomEntry(rng *rand.Rand, r *replica) []state.Command {
	key, prefix := randomKeys[rng.IntN(len(randomKeys))], []string{"", "a", "a/b"}[rng.IntN(3)]
	write := put(key, strings.Repeat("v", rng.IntN(4)*100))
	switch rng.IntN(20) {
	case 0, 1:
		return []state.Command{enable(prefix, 2+rng.IntN(5), 1024<<rng.IntN(4))}
	case 2:
		return []state.Command{&Disable{prefix}}
	case 3:
		return []state.Command{&Purge{key, rng.IntN(2) == 0}}
	case 4:
		return []state.Command{&Prune{r.now, 1 + rng.IntN(10)}}
	case 5, 6:
		return []state.Command{&kv.Delete{Key: key, Recurse: rng.IntN(2) == 0}}
	case 7:
		return []state.Command{put(key, "uncommitted"), &kv.Delete{Key: key}, write}[:2+rng.IntN(2)]
	case 8, 9:
		if h := read(r.DB().Read(), key); len(h.Revisions) > 0 {
			return []state.Command{&Rollback{Key: key, Revision: h.Revisions[len(h.Revisions)-1].Index, CAS: h.ModifyIndex}}
		}
	case 10, 11:
		write.TTL = "1m"
	}
	return []state.Command{write}
}

// Under random commands and a clock that also goes back, each key's revisions describe its values since the oldest one
// without gaps, the limits hold, and a replica that restarts from snapshots stays identical.
func TestRandomCommands(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng, r, restarted := rand.New(rand.NewPCG(seed, 1)), newReplica(t), newReplica(t)
			states := []*state.Tx{nil} // by index
			for step := range 300 {
				r.now += int64(time.Duration(rng.IntN(15)-5) * time.Minute)
				restarted.now = r.now
				entry := randomEntry(rng, r)
				if seed%2 == 0 && step == 100 {
					entry = []state.Command{&StartBounds{}}
				}
				r.apply(entry...)
				restarted.apply(entry...)
				states = append(states, r.DB().Read().Unwatched())
				checkRevisions(t, states)
				if step%30 == 29 {
					saved := restarted.snapshot()
					if err := restarted.DB().Restore(bytes.NewReader(saved)); err != nil || !bytes.Equal(saved, r.snapshot()) {
						t.Fatalf("replicas differ at step %d: %v", step, err)
					}
				}
			}
		})
	}
}

func checkRevisions(t *testing.T, states []*state.Tx) {
	t.Helper()
	tx, used := states[len(states)-1], map[string]int64{}
	for _, key := range randomKeys {
		stored, s := revision.Of(tx, key), revision.SettingFor(tx, key)
		if len(stored) > 0 && (s == nil || len(stored) > s.MaxRevisions || stored[len(stored)-1].Deleted()) {
			t.Fatalf("%q has %d revisions under %+v, or starts with a deletion", key, len(stored), s)
		}
		until := uint64(len(states))
		for _, v := range stored {
			differs := func(then *state.Tx) bool {
				e := kv.Entries.Get(then, key)
				return (e == nil) != v.Deleted() || e != nil && !bytes.Equal(e.Value, v.Value)
			}
			if slices.ContainsFunc(states[v.Index:until], differs) {
				t.Fatalf("%+v was not the state of the key until %d", v, until)
			}
			until = v.Index
			if used[s.Prefix] += v.Size(); used[s.Prefix] > s.MaxBytes {
				t.Fatalf("%d bytes exceed %+v", used[s.Prefix], s)
			}
		}
	}
}
