package schema

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/quota"
	"lictor/internal/quota/manager"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/txn"
	"lictor/kv"
)

// quotaWorld applies commands as the FSM does: only an isolated command is rolled back.
type quotaWorld struct {
	*testing.T
	db    *state.DB
	index uint64
}

func newQuotaWorld(t *testing.T) *quotaWorld {
	db, err := state.Open(Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	return &quotaWorld{T: t, db: db}
}

func (w *quotaWorld) apply(cmd state.Command) error {
	w.index++
	tx := w.db.Write(w.index)
	defer tx.Abort()
	_, err := cascades().Apply(tx, cmd)
	if _, isolated := cmd.(state.Isolated); !isolated || err == nil {
		tx.Commit()
	}
	return err
}

func (w *quotaWorld) snapshot() []byte {
	var b bytes.Buffer
	if _, err := w.db.Snapshot().WriteTo(&b); err != nil {
		w.Fatal(err)
	}
	return b.Bytes()
}

// usage returns the recorded usage of each quota, after comparing it with a recount of the snapshot's rows.
func (w *quotaWorld) usage(snapshot []byte) map[string]*quota.Account {
	accounts, tx := map[string]*quota.Account{}, w.db.Read()
	var rows []state.Row
	collect := func(r state.Row) {
		switch r := r.(type) {
		case *kv.Entry:
			rows = append(rows, new(*r))
		case *catalog.Instance:
			rows = append(rows, new(*r))
		}
	}
	if err := state.VerifyRows(bytes.NewReader(snapshot), collect, Tables()...); err != nil {
		w.Fatal(err)
	}
	for q := range quota.Table.All(tx) {
		a, want := quota.Keys.Accounts.Get(tx, q.Name), quota.Size{}
		if q.LimitsServices() {
			a = quota.Instances.Accounts.Get(tx, q.Name)
		}
		for _, row := range rows {
			if e, ok := row.(*kv.Entry); ok && q.LimitsKeys() && strings.HasPrefix(e.Key, q.KeyPrefix) {
				want = quota.Size{Count: want.Count + 1, Bytes: want.Bytes + int64(len(e.Key)+len(e.Value))}
			}
			if i, ok := row.(*catalog.Instance); ok && q.LimitsServices() && strings.HasPrefix(strings.ToLower(i.Service), strings.ToLower(q.ServicePrefix)) {
				want.Count++
			}
		}
		if accounts[q.Name] = a; a.Used != want {
			w.Fatalf("index %d: quota %+v has usage %+v, but a recount gives %+v", w.index, q, a.Used, want)
		}
	}
	return accounts
}

func randomQuotaCommand(r *rand.Rand) state.Command {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	key := func() string { return pick("a/", "a/b/", "c") + pick("1", "2", "3") }
	value := func() []byte { return make([]byte, r.IntN(20)) }
	instance := func() catalog.Instance {
		return catalog.Instance{ID: pick("i", "I", "j", "k"), Service: pick("web", "Web-2", "db")}
	}
	node, id := pick("n1", "n2", "n3"), pick("s1", "s2")
	switch r.IntN(16) {
	case 0:
		q := quota.Quota{Name: pick("p", "q", "r"), Mode: pick(quota.Enforce, quota.Enforce, quota.Report)}
		if r.IntN(2) == 0 {
			q.KeyPrefix, q.MaxKeys, q.MaxBytes = pick("", "a/", "a/b/"), r.Int64N(5), 1+r.Int64N(80)
		} else {
			q.ServicePrefix, q.MaxInstances = pick("", "WEB", "web-"), 1+r.Int64N(3)
		}
		return &manager.Set{Quota: q}
	case 1:
		return &kv.Delete{Key: pick(key(), "a/b/"), Recurse: r.IntN(2) == 0}
	case 2:
		return &session.Create{Session: session.Session{ID: id, Node: node, Behavior: pick("delete", "release")}}
	case 3, 4:
		l := &session.Lock{Key: key(), Value: value(), Session: id, Release: r.IntN(3) == 0, Seen: 1 << 60}
		return l
	case 5, 6:
		return &catalog.Register{Node: node, ID: pick("", "", "x", "y"), Address: "a", SkipNodeUpdate: r.IntN(3) == 0, Service: new(instance())}
	case 7:
		return &catalog.Deregister{Node: pick(node, clusterreg.Node), ServiceID: pick("", "i", "j")}
	case 8:
		return &clusterreg.Register{Instance: instance()}
	case 9, 10, 11:
		a := &txn.Apply{Seen: 1 << 60}
		for range 1 + r.IntN(4) {
			op := txn.Op{Service: &txn.ServiceOp{Verb: pick(txn.Set, txn.Set, txn.Delete), Node: node, Service: instance()}}
			if r.IntN(3) > 0 {
				op = txn.Op{KV: &txn.KVOp{Verb: pick(txn.Set, txn.Set, txn.CAS, txn.Delete, txn.Lock, txn.Unlock), Key: key(), Value: value(), Session: id}}
			}
			a.Ops = append(a.Ops, op)
		}
		return a
	}
	return &kv.Put{Key: key(), Value: value(), CAS: r.IntN(4) == 0}
}

// exceeds reports whether usage has grown beyond the limit of the account.
func exceeds(a *quota.Account, now quota.Size) bool {
	return a.Limit.Count > 0 && now.Count > max(a.Limit.Count, a.Used.Count) || a.Limit.Bytes > 0 && now.Bytes > max(a.Limit.Bytes, a.Used.Bytes)
}

func TestQuotaUsageMatchesRecount(t *testing.T) {
	refusals := map[string]int{}
	for seed := range uint64(2) {
		w, r := newQuotaWorld(t), rand.New(rand.NewPCG(seed, 39))
		before := w.snapshot()
		old := w.usage(before)
		for step := range 400 {
			cmd := randomQuotaCommand(r)
			err := w.apply(cmd)
			after := w.snapshot()
			if err != nil && !bytes.Equal(before, after) {
				t.Fatalf("seed %d, step %d: %+v wrote before it failed: %v", seed, step, cmd, err)
			}
			if f, ok := errors.AsType[*txn.Failure](err); quota.IsSizeRefusal(err) || ok && strings.HasPrefix(f.Errors[0].What, "quota") {
				refusals[fmt.Sprintf("%T", cmd)]++
			}
			now := w.usage(after)
			if _, set := cmd.(*manager.Set); !set {
				for name, a := range old {
					if exceeds(a, now[name].Used) && now[name].Reported != a.Reported+1 {
						t.Fatalf("seed %d, step %d: %+v took %+v to %+v", seed, step, cmd, a, now[name])
					}
				}
			}
			if before, old = after, now; step%100 == 0 {
				if err := w.db.Restore(bytes.NewReader(after)); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	if len(refusals) != 5 {
		t.Errorf("some kinds of commands were never refused: %v", refusals)
	}
}

func TestFullQuotaAllowsWritesThatDoNotGrow(t *testing.T) {
	w := newQuotaWorld(t)
	web := &catalog.Instance{ID: "web", Service: "web"}
	big := make([]byte, 100)
	for i, cmd := range []state.Command{
		&catalog.Register{Node: "n", ID: "id", Service: web},
		&catalog.Register{Node: "other", Service: web},
		&session.Create{Session: session.Session{ID: "s", Node: "other"}},
		&kv.Put{Key: "a", Value: big},
		&kv.Put{Key: "b", Value: big},
		&manager.Set{Quota: quota.Quota{Name: "keys", MaxKeys: 1, MaxBytes: 10}},
		&manager.Set{Quota: quota.Quota{Name: "instances", MaxInstances: 1}},

		&kv.Put{Key: "a", Value: big[:50]},
		&kv.Put{Key: "a", Value: big, CAS: true}, // fails its check instead
		&session.Lock{Key: "a", Value: big[:50], Session: "s", Seen: 99},
		&session.Lock{Key: "a", Value: big[:50], Session: "s", Release: true},
		&txn.Apply{Seen: 99, Ops: txn.Ops{{KV: &txn.KVOp{Verb: txn.Lock, Key: "a", Session: "s"}}}},
		&txn.Apply{Ops: txn.Ops{{KV: &txn.KVOp{Verb: txn.Unlock, Key: "a", Session: "s"}}}},
		&txn.Apply{Ops: txn.Ops{{KV: &txn.KVOp{Verb: txn.Set, Key: "c", Value: big}}, {KV: &txn.KVOp{Verb: txn.Delete, Key: "b"}}}},
		&catalog.Register{Node: "n", ID: "id", Service: web, Checks: []*catalog.Check{{CheckID: "c", ServiceID: "web"}}},
		&catalog.Register{Node: "renamed", ID: "id", Service: web},
		&catalog.Register{Node: "server", Service: &catalog.Instance{ID: "consul", Service: "consul"}},
		&kv.Delete{Key: "c"},
	} {
		if err := w.apply(cmd); err != nil {
			t.Errorf("command %d, %T: %v", i, cmd, err)
		}
	}
	w.usage(w.snapshot())
}

func TestQuotaTableIsBounded(t *testing.T) {
	w := newQuotaWorld(t)
	for i := range manager.MaxQuotas + 2 {
		err := w.apply(&manager.Set{Quota: quota.Quota{Name: fmt.Sprint(i % (manager.MaxQuotas + 1)), MaxKeys: 1}})
		if (err != nil) != (i == manager.MaxQuotas) { // the last one replaces the first
			t.Errorf("quota %d: %v", i, err)
		}
	}
}
