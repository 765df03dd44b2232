package history

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"lictor/internal/quota"
	"lictor/internal/state"
	"lictor/kv"
)

// applyFunc is a command that stands for one of another package.
type applyFunc struct {
	state.Command
	f func(*state.Tx)
}

func (a applyFunc) Apply(tx *state.Tx) (any, error) {
	a.f(tx)
	return nil, nil
}

func lock(key, value, session string) state.Command {
	return applyFunc{f: func(tx *state.Tx) { kv.Acquire(tx, &kv.Entry{Key: key, Value: []byte(value), Session: session}) }}
}

func unlock(key string) state.Command { return applyFunc{f: func(tx *state.Tx) { kv.Unlock(tx, key) }} }

func setQuota(a quota.Account) state.Command {
	return applyFunc{f: func(tx *state.Tx) { quota.Keys.Accounts.Insert(tx, &a) }}
}

// Until StartBounds, replicas of release 0.3.0 apply the same entries. The checksum comes from running this test on that release.
func TestStateEqualsThatOfRelease030BeforeStartBounds(t *testing.T) {
	const want = "fda87a6d0ad93bedfe95759e352c38e41e6ad2ac09b51941bb4118e0ad1cce75"
	rng, r, sum := rand.New(rand.NewPCG(1, 3)), newReplica(t), sha256.New()
	r.apply(enable("", 5, 4096), setQuota(quota.Account{Quota: "q", Prefix: "a", Limit: quota.Size{Count: 100}}))
	for step := range 1500 {
		r.now += int64(time.Duration(rng.IntN(10)) * time.Minute)
		key := randomKeys[rng.IntN(len(randomKeys))]
		switch h := read(r.DB().Read(), key); rng.IntN(12) {
		case 0:
			r.apply(lock(key, "locked", "session"))
		case 1:
			r.apply(unlock(key), &StartUndo{r.now})
		case 2:
			r.apply(&kv.ReapTombstones{UpTo: r.index - r.index/8})
		case 3:
			r.apply(&Restore{Changes: []Change{{Key: key, Action: ActionDelete, ModifyIndex: h.ModifyIndex}}})
		case 4, 5:
			for _, old := range h.Revisions[len(h.Revisions)/2:] {
				r.apply(&Restore{Changes: []Change{{Key: key, Action: ActionRevert, Revision: old.Index, ModifyIndex: h.ModifyIndex}}})
			}
		default:
			r.apply(randomEntry(rng, r)...)
		}
		if step%10 == 0 {
			sum.Write(r.snapshot())
		}
	}
	if got := fmt.Sprintf("%x", sum.Sum(nil)); got != want {
		t.Errorf("the snapshots have the checksum %s, want %s", got, want)
	}
}

// Replicas of release 0.13.0 apply the same entries. The checksum comes from running this test on that release.
func TestStateEqualsThatOfRelease0130(t *testing.T) {
	const want = "ed1f7c11f4d4ba2f9a99f00903bbac6ce8a412ab71de2509f8025c7604e4c40c"
	sum := sha256.New()
	for seed := range uint64(12) {
		rng, r := rand.New(rand.NewPCG(seed, 13)), newReplica(t)
		for step := range 500 {
			r.now += int64(time.Duration(rng.IntN(15)-4) * time.Minute)
			r.apply(randomEntryOfAnyRule(rng, r)...)
			if step%5 == 0 {
				sum.Write(r.snapshot())
			}
		}
	}
	if got := fmt.Sprintf("%x", sum.Sum(nil)); got != want {
		t.Errorf("the snapshots have the checksum %s, want %s", got, want)
	}
}

// randomEntryOfAnyRule is randomEntry with holds, locks, large values, and entries that change a key several times.
func randomEntryOfAnyRule(rng *rand.Rand, r *replica) []state.Command {
	key := randomKeys[rng.IntN(len(randomKeys))]
	switch rng.IntN(24) {
	case 0:
		return []state.Command{&StartUndo{r.now}, &StartBounds{}}[:1+rng.IntN(2)]
	case 1:
		return []state.Command{lock(key, "locked", "session")}
	case 2:
		return []state.Command{unlock(key)}
	case 3, 4:
		return []state.Command{put(key, strings.Repeat("L", 800+rng.IntN(500)))}
	case 5:
		return []state.Command{put(key, "first"), &kv.Delete{Key: "a", Recurse: true}, put(key, "second")}[rng.IntN(2) : 2+rng.IntN(2)]
	case 6:
		e := enable([]string{"", "a", "a/b"}[rng.IntN(3)], 2+rng.IntN(8), 1024<<rng.IntN(5))
		e.Setting.MaxAge, e.Time = "100h", r.now
		return []state.Command{e}
	case 7:
		return []state.Command{&Prune{r.now + int64(25*time.Hour), 1 + rng.IntN(4)}}
	}
	return randomEntry(rng, r)
}
