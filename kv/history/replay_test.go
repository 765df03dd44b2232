package history

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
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
