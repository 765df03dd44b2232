package history

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/quota"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/revision"
)

const mib = 1 << 20

func newBoundedReplica(t *testing.T, size int64) *replica {
	r := newUndoReplica(t, size)
	r.apply(&StartBounds{})
	return r
}

// fill writes keys that share one value, and returns the index after them.
func (r *replica) fill(prefix string, keys int, value []byte) uint64 {
	r.now += int64(time.Second)
	for i := range keys {
		r.apply(&kv.Put{Key: fmt.Sprint(prefix, i), Value: value})
	}
	return r.index
}

func (r *replica) expectChanges(prefix string, index uint64, want int) {
	r.t.Helper()
	if plan := r.wholePlan(PlanRequest{Prefix: prefix, Index: index, Limit: MaxChanges}); len(plan.Changes) != want {
		r.t.Errorf("%d keys under %s can be rolled back, want %d", len(plan.Changes), prefix, want)
	}
}

// try applies a command that may fail.
func (r *replica) try(c state.Command) error {
	r.index++
	tx := r.DB().Write(r.index)
	defer tx.Abort()
	_, err := c.Apply(tx)
	if err == nil {
		tx.Commit()
	}
	return err
}

func TestDeleteElsewhereEndsNoHold(t *testing.T) {
	r, value := newBoundedReplica(t, mib), make([]byte, 2*mib)
	a := r.fill("a/", 140, value)
	r.apply(&kv.Delete{Key: "a/", Recurse: true})
	b := r.fill("b/", 10, value)
	r.apply(&kv.Delete{Key: "empty/", Recurse: true})
	r.apply(&kv.Delete{Key: "b/", Recurse: true})
	r.expectChanges("a/", a, 140)
	r.expectChanges("b/", b, 10)

	again := r.fill("a/again/", 10, value)
	r.apply(&kv.Delete{Key: "a/", Recurse: true})
	r.expectChanges("a/", again, 10)
	r.expectChanges("b/", b, 10)
	if held := r.usage().HeldBytes; held > 41*mib {
		t.Errorf("%d bytes are held after a later delete of the same prefix", held)
	}
}

func TestEveryWayToHoldIsBounded(t *testing.T) {
	value := make([]byte, 4*mib)
	deleteTree := func(r *replica, key string) { r.apply(&kv.Delete{Key: key, Recurse: true}) }
	for name, c := range map[string]struct {
		quotaPrefix string
		replace     func(r *replica, key string)
		limit       int64
	}{
		"overwrites": {"", func(r *replica, key string) { r.apply(put(key, "")) }, 128 * mib},
		"rollbacks": {"", func(r *replica, key string) {
			r.apply(&Restore{Changes: []Change{{Key: key, Action: ActionDelete, ModifyIndex: r.index}}})
		}, 256 * mib},
		"deletes under a quota": {"t/", deleteTree, 256 * mib},
		"deletes":               {"", deleteTree, 512 * mib},
	} {
		r := newBoundedReplica(t, 16*mib)
		r.apply(setQuota(quota.Account{Quota: "q", Prefix: c.quotaPrefix}))
		var most int64
		for i := range 140 {
			r.fill(fmt.Sprint("t/", i, "/"), 1, value)
			c.replace(r, fmt.Sprint("t/", i, "/0"))
			most = max(most, r.usage().HeldBytes)
		}
		if most < c.limit-5*mib || most > c.limit+5*mib {
			t.Errorf("%s: up to %d MiB were held, want about %d", name, most/mib, c.limit/mib)
		}
	}
}

func TestBulkOverwriteIsHeld(t *testing.T) {
	r := newBoundedReplica(t, 8<<10)
	r.fill("app/", 200, []byte("older"))
	good := r.fill("app/", 200, []byte("good"))
	r.fill("app/", 250, []byte("bad"))
	r.fill("other/", 200, []byte("more than fills the history"))
	plan := r.wholePlan(PlanRequest{Prefix: "app/", Index: good, Limit: 64})
	if len(plan.Changes) != 250 {
		t.Fatalf("%d changes and %d unreachable keys", len(plan.Changes), len(plan.Unreachable))
	}
	r.expect("app/0", "set:bad set:good")
	r.apply(&Restore{Changes: plan.Changes})
	if rest := r.wholePlan(PlanRequest{Prefix: "app/", Index: good, Limit: 64}); len(rest.Changes)+len(rest.Unreachable) > 0 {
		t.Errorf("after the rollback: %+v", rest)
	}
	r.now += int64(revision.HoldTime) + 1
	r.apply(&Prune{r.now, 10_000})
	if u := r.usage(); u.HeldBytes != 0 || u.Bytes > 8<<10 {
		t.Errorf("after the hold: %+v", u)
	}
}

// The plan after a rollback must confirm it, although the rollback's deletions hide the evidence that the first plan used.
func TestSecondPlanKnowsTheKeysThatTheRollbackDeleted(t *testing.T) {
	r := newBoundedReplica(t, mib)
	q := PlanRequest{Prefix: "app/", Index: r.index, Limit: 9}
	r.apply(put("app/later", "1"), put("other", "1"))
	r.apply(&kv.Delete{Key: "other"})
	r.apply(&Purge{Recurse: true})
	r.expectChanges(q.Prefix, q.Index, 1)
	r.apply(&Restore{Changes: r.wholePlan(q).Changes})
	if rest := r.wholePlan(q); len(rest.Changes)+len(rest.Unreachable) > 0 {
		t.Errorf("after the rollback: %+v", rest)
	}
}

func TestStartBoundsRecountsHeldRevisions(t *testing.T) {
	r := newUndoReplica(t, mib)
	r.fill("app/", 10, nil)
	r.apply(&kv.Delete{Recurse: true})
	r.apply(&StartBounds{}, &StartBounds{})
	r.apply(&Purge{Recurse: true})
	if u := r.usage(); u.HeldBytes != 0 || u.Bytes != 0 {
		t.Errorf("without revisions: %+v", u)
	}
}

func temporary(key, value string) *kv.Put { return &kv.Put{Key: key, Value: []byte(value), TTL: "1h"} }

func TestLiveKeysAreSkippedOrKeepTheirTTL(t *testing.T) {
	r := newBoundedReplica(t, mib)
	r.apply(put("config", "1"), lock("leader", "db-1", "s1"), put("released", "1"), lock("same", "1", "s1"),
		temporary("expired", "1"), temporary("renewed", "1"), temporary("made-permanent", "1"))
	target := r.index
	r.apply(put("config", "2"), unlock("leader"), lock("leader", "db-2", "s2"), lock("released", "1", "s1"), temporary("renewed", "2"),
		put("made-permanent", "1"), &kv.Expire{Keys: []kv.Expired{{Key: "expired", Index: target}}}, &kv.Put{Key: "sem", Flags: semaphoreFlags})
	r.apply(unlock("released"), put("released", "2")) // resets LockIndex

	q := PlanRequest{Index: target, Limit: 2, Live: LiveSkip}
	plan := r.wholePlan(q)
	want := "[{expired ttl} {leader locked} {made-permanent ttl} {released was-locked} {renewed ttl} {sem semaphore}]"
	if fmt.Sprint(plan.Skipped) != want || len(plan.Changes) != 1 {
		t.Errorf("got %+v", plan)
	}
	q.Live = ""
	if plan := r.wholePlan(q); len(plan.Unreachable) != 6 || len(plan.Changes) != 1 {
		t.Errorf("an old client gets %+v", plan)
	}
	q.Live = LiveInclude
	r.apply(&Restore{Changes: r.wholePlan(q).Changes})
	for _, key := range []string{"expired", "renewed", "made-permanent"} {
		if e := kv.Entries.Get(r.DB().Read(), key); string(e.Value) != "1" || e.TTL != "1h" {
			t.Errorf("got %+v", e)
		}
	}
	if rest := r.wholePlan(q); len(rest.Changes)+len(rest.Unreachable) > 0 {
		t.Errorf("after the rollback: %+v", rest)
	}
}

func TestUnrecordedTTLIsNotLost(t *testing.T) {
	r := newUndoReplica(t, mib)
	r.apply(temporary("deleted", "1"), temporary("expired", "1"), temporary("renewed", "1"))
	q := PlanRequest{Index: r.index, Limit: 9, Live: LiveInclude}
	r.apply(temporary("renewed", "2"), &kv.Expire{Keys: []kv.Expired{{Key: "expired", Index: q.Index}}})
	if plan := r.wholePlan(q); len(plan.Changes) > 0 || len(plan.Unreachable) != 2 {
		t.Errorf("before StartBounds: %+v", plan)
	}
	r.apply(&StartBounds{})
	r.apply(&kv.Delete{Key: "deleted"})
	plan := r.wholePlan(q)
	if len(plan.Changes) != 2 || !slices.Equal(plan.Unreachable, []string{"expired"}) {
		t.Errorf("after StartBounds: %+v", plan)
	}
	r.apply(&Restore{Changes: plan.Changes})
	for e := range kv.Entries.All(r.DB().Read()) {
		if e.TTL == "" {
			t.Errorf("%s is permanent", e.Key)
		}
	}
}

func TestPlanNamesKeysThatMayHaveBeenTemporary(t *testing.T) {
	r := newUndoReplica(t, mib)
	r.apply(temporary("deleted-early", "1"), put("deleted-late", "1"), put("changed", "1"))
	q := PlanRequest{Index: r.index, Limit: 1, Live: LiveSkip}
	r.apply(&kv.Delete{Key: "deleted-early"}, put("changed", "2"))
	r.apply(&StartBounds{})
	r.apply(&kv.Delete{Key: "deleted-late"})
	if plan := r.wholePlan(q); len(plan.Changes) != 3 || !slices.Equal(plan.UnknownTTL, []string{"deleted-early"}) {
		t.Errorf("got %+v", plan)
	}
}

// tenant has every permission but that to write operator settings and the key "read-only".
type tenant struct{ acl.Authorizer }

func (tenant) Allow(resource acl.Resource, name string, access acl.Access) bool {
	return access != acl.Write || (resource != acl.Operator && name != "read-only")
}

func TestPlanNamesKeysThatTheTokenMayNotWrite(t *testing.T) {
	r := newBoundedReplica(t, mib)
	q := PlanRequest{Index: r.index, Limit: 9, Live: LiveSkip}
	r.apply(put("read-only", "1"), put("writable", "1"))
	plan, err := q.plan(r.DB().Read(), tenant{acl.AllowAll()})
	if err != nil || len(plan.Changes) != 1 || !slices.Equal(plan.Denied, []string{"read-only"}) {
		t.Errorf("got %+v, %v", plan, err)
	}
}

// replicaLog applies commands through a replica.
type replicaLog struct{ *replica }

func (l replicaLog) Apply(_ context.Context, c state.Command) (any, error) {
	if _, restores := c.(*Restore); restores {
		return Restored{}, l.try(c)
	}
	if _, enables := c.(*Enable); enables {
		return l.apply(c), nil
	}
	return true, l.try(c)
}

func TestRollbacksAtMostDoubleAQuota(t *testing.T) {
	r := newBoundedReplica(t, mib)
	s := &Service{Log: replicaLog{r}, RequireFeature: func(context.Context, string) error { return nil }}
	r.apply(setQuota(quota.Account{Quota: "q", Limit: quota.Size{Count: 2}}))
	var changes []Change
	for i := range 6 {
		r.apply(put(fmt.Sprint(i), "v"))
		changes = append(changes, Change{Key: fmt.Sprint(i), Action: ActionRestore, Revision: r.index})
		r.apply(&kv.Delete{Recurse: true})
	}
	expect := func(err error, refused bool, keys int) {
		t.Helper()
		if n := kv.Entries.Count(r.DB().Read(), ""); quota.IsSizeRefusal(err) != refused || n != keys {
			t.Errorf("got %v and %d keys, want %d", err, n, keys)
		}
	}
	az := tenant{acl.AllowAll()}
	_, err := s.Restore(t.Context(), az, &Restore{Changes: changes, NoQuota: true})
	expect(err, true, 0)
	_, err = s.Restore(t.Context(), az, &Restore{Changes: changes[:4]})
	expect(err, false, 4)
	_, err = s.Rollback(t.Context(), az, &Rollback{Key: "4", Revision: changes[4].Revision, NoQuota: true})
	expect(err, true, 4)
	_, err = s.Restore(t.Context(), acl.AllowAll(), &Restore{Changes: changes[4:]})
	expect(err, false, 6)
}

func TestTombstonesCountAgainstAQuota(t *testing.T) {
	r, long := newReplica(t), "t/"+strings.Repeat("k", 1000)
	account := func() quota.Account { return *quota.Keys.Accounts.Get(r.DB().Read(), "q") }
	r.apply(setQuota(quota.Account{Quota: "q", Prefix: "t/"}), put("t/live", ""))
	r.apply(put(long, ""), &kv.Delete{Key: long})
	r.apply(&StartBounds{})
	for range 2 {
		r.apply(put("t/reused", ""), put("other", ""), &kv.Delete{Key: "t/reused"}, &kv.Delete{Key: "other"})
	}
	full := account()
	if want := quota.TombstoneSize(long) + quota.TombstoneSize("t/reused"); full.Tombstones != want {
		t.Fatalf("counted %d bytes, want %d", full.Tombstones, want)
	}
	full.Tombstones = 128 * mib // as if there were many more
	r.apply(setQuota(full))
	if err := r.try(put("t/new", "")); !quota.IsSizeRefusal(err) {
		t.Errorf("a new name got %v", err)
	}
	r.apply(put("t/live", "1"), put("t/reused", ""), put("elsewhere", ""), &kv.Delete{Key: "t/live"})
	r.apply(&kv.ReapTombstones{UpTo: r.index}, put("t/new", ""))
	if want := 128*mib - quota.TombstoneSize(long) - quota.TombstoneSize("t/reused"); account().Tombstones != want {
		t.Errorf("after reaping: %+v, want %d", account(), want)
	}
}
