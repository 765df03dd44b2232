package replication

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/acl"
	"lictor/kv"
)

func TestKeysAreReplicated(t *testing.T) {
	withFederation(t, "dc1 dc2", func(w *federation) {
		a, b := w.datacenters["dc1"], w.datacenters["dc2"]
		a.put("g=0", "g/a=1", "g/b=2", "g/b/c=3", "g/tmp/x=4", "h=5")
		a.apply(&kv.Put{Key: "g/flags", Flags: 42, TTL: "30s"})
		b.put("copy/g/a=old", "copy/g/tmp/mine=6", "copy/g/zzz=extra", "copy/other=7")
		b.replicate(feedFrom("dc1", "g/>copy/g/ -g/tmp/"))
		b.waitForKeys("copy/g/a=1", "copy/g/b=2", "copy/g/b/c=3", "copy/g/flags=", "copy/g/tmp/mine=6", "copy/other=7")
		if e := kv.Entries.Get(b.log.DB().Read(), "copy/g/flags"); e.Flags != 42 || e.TTL != "" {
			t.Errorf("flags and TTL: %+v", e)
		}
		b.waitForSync()
		w.takeCounts()
		a.put("g/a=changed", "g/new=8", "g/tmp/y=9", "elsewhere=10")
		a.remove("g/flags", false)
		a.remove("g/b", true)
		b.waitForKeys("copy/g/a=changed", "copy/g/new=8", "copy/g/tmp/mine=6", "copy/other=7")
		if keys, full := w.takeCounts(); keys != 5 || full != 0 {
			t.Errorf("%d keys were sent for five changes, with %d full syncs", keys, full)
		}
		s := b.status()
		if s.State != Following || s.Written != 6 || s.Deleted != 4 || s.LastError != "" || s.Synced == nil {
			t.Errorf("status: %+v", s)
		}
		a.remove("", true)
		b.waitForKeys("copy/g/tmp/mine=6", "copy/other=7")
	})
}

// Keys that are already equal are not written, in the first full sync or in later ones.
func TestEqualKeysAreNotWritten(t *testing.T) {
	withFederation(t, "dc1 dc2", func(w *federation) {
		a, b := w.datacenters["dc1"], w.datacenters["dc2"]
		a.put("g/a=1", "g/b=2")
		b.put("g/a=1", "g/b=2")
		before := b.keysIndex()
		b.replicate(feedFrom("dc1", "g/>g/"))
		b.waitForSync()
		a.put("elsewhere=1")
		time.Sleep(5 * time.Hour)
		if got := b.keysIndex(); got != before {
			t.Errorf("keys were written at %d", got)
		}
		if _, full := w.takeCounts(); full != 3 {
			t.Errorf("%d full syncs in five hours", full)
		}
	})
}

// A local write under the destination lasts until the source changes that key or the next full sync.
func TestLocalWritesAreOverwritten(t *testing.T) {
	withFederation(t, "dc1 dc2", func(w *federation) {
		a, b := w.datacenters["dc1"], w.datacenters["dc2"]
		a.put("g/a=1", "g/b=2")
		b.replicate(feedFrom("dc1", "g/>g/"))
		b.waitForSync()
		b.put("g/a=mine", "g/mine=3")
		b.remove("g/b", false)
		a.put("g/a=4")
		b.waitForKeys("g/a=4", "g/mine=3")
		time.Sleep(2 * time.Hour)
		b.waitForKeys("g/a=4", "g/b=2")
		a.remove("g/b", false) // not this datacenter's decision
		b.waitForKeys("g/a=4")
		b.stop()
		if log := b.logged.String(); strings.Count(log, "deleted keys") != 1 || !strings.Contains(log, `count=1 reason="a full sync did not find them`) {
			t.Errorf("logged %s", log)
		}
	})
}

// A new leader resumes at the stored position, during the first full sync and after it, and misses no deletion.
func TestNewLeaderResumes(t *testing.T) {
	withFederation(t, "dc1 dc2", func(w *federation) {
		a, b := w.datacenters["dc1"], w.datacenters["dc2"]
		const many = 5000
		for i := range many {
			a.put(fmt.Sprintf("g/%05d=%d", i, i))
		}
		feed := feedFrom("dc1", "g/>g/")
		feed.MaxKeys = 1000
		b.replicate(feed)
		w.waitFor("a part is copied", func() bool { return b.status().Written >= 2000 })
		b.stop()
		part := strings.Count(b.dump(), "g/")
		w.takeCounts()
		a.remove("g/00000", false)
		a.remove("g/04999", false)
		a.put("g/00001=x", "g/04998=x")
		b.replicate(feed)
		w.waitFor("all is copied", func() bool { return a.dump() == b.dump() })
		if keys, full := w.takeCounts(); full != 0 || keys > many-part+pageKeys+10 {
			t.Errorf("after %d keys the next leader was sent %d, with %d full syncs", part, keys, full)
		}
		b.waitForSync()
		b.stop()
		w.takeCounts()
		a.put("g/00002=y")
		a.remove("g/00003", false)
		b.replicate(feed)
		w.waitFor("the change is copied", func() bool { return a.dump() == b.dump() })
		if keys, full := w.takeCounts(); keys != 2 || full != 0 {
			t.Errorf("the next leader was sent %d keys, with %d full syncs", keys, full)
		}
	})
}

// A full sync is needed after the source restores a snapshot, changes its cluster ID or reaps tombstones that the replica has not
// seen.
func TestFullSyncWhenIndexIsUnusable(t *testing.T) {
	for name, disrupt := range map[string]func(w *federation, a *datacenter, old []byte){
		"restored while connected": func(_ *federation, a *datacenter, old []byte) { a.setClusterID("restored"); a.restore(old) },
		"restored while disconnected": func(w *federation, a *datacenter, old []byte) {
			w.cut("dc2dc1", true)
			a.setClusterID("restored")
			a.restore(old)
			time.Sleep(time.Minute)
			w.cut("dc2dc1", false)
		},
		"tombstones reaped while disconnected": func(w *federation, a *datacenter, old []byte) {
			w.cut("dc2dc1", true)
			a.remove("g/new", false)
			a.put("g/a=1")
			a.apply(&kv.ReapTombstones{UpTo: a.keysIndex()})
			time.Sleep(time.Minute)
			w.cut("dc2dc1", false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFederation(t, "dc1 dc2", func(w *federation) {
				a, b := w.datacenters["dc1"], w.datacenters["dc2"]
				a.put("g/a=1")
				b.replicate(feedFrom("dc1", "g/>g/"))
				b.waitForKeys("g/a=1")
				old := a.snapshot()
				a.put("g/a=2", "g/new=3")
				b.waitForKeys("g/a=2", "g/new=3")
				w.takeCounts()
				disrupt(w, a, old)
				b.waitForKeys("g/a=1")
				if _, full := w.takeCounts(); full != 1 {
					t.Errorf("%d full syncs", full)
				}
				a.put("g/after=4")
				b.waitForKeys("g/a=1", "g/after=4")
			})
		})
	}
}

// Keys and rules that a local snapshot restore removes come back without any change at the source.
func TestLocalRestoreIsRepaired(t *testing.T) {
	for name, hasRule := range map[string]bool{"of a state before the rule": false, "of a state that has it": true} {
		t.Run(name, func(t *testing.T) {
			withFederation(t, "dc1 dc2", func(w *federation) {
				a, b := w.datacenters["dc1"], w.datacenters["dc2"]
				a.put("g/a=1")
				old := b.snapshot()
				b.replicate(feedFrom("dc1", "g/>g/"))
				b.waitForKeys("g/a=1")
				if b.waitForSync(); hasRule {
					old = b.snapshot()
				}
				a.put("g/b=2")
				b.waitForKeys("g/a=1", "g/b=2")
				b.restore(old)
				b.waitForKeys("g/a=1", "g/b=2")
			})
		})
	}
}

// An open stream finds deletions whose tombstones were reaped while it was stalled.
func TestStalledStreamMissesNoDeletion(t *testing.T) {
	withFederation(t, "dc1 dc2", func(w *federation) {
		a, b := w.datacenters["dc1"], w.datacenters["dc2"]
		a.put("g/a=1", "g/b=2")
		b.replicate(feedFrom("dc1", "g/>g/"))
		b.waitForSync()
		a.put("g/c=3")
		b.waitForKeys("g/a=1", "g/b=2", "g/c=3")
		a.put("g/b=4")
		synctest.Wait() // the page is sent, and the stream pauses
		w.takeCounts()
		a.remove("g/a", false)
		a.apply(&kv.ReapTombstones{UpTo: a.keysIndex()})
		b.waitForKeys("g/b=4", "g/c=3")
		if _, full := w.takeCounts(); full != 0 {
			t.Errorf("%d full syncs", full)
		}
	})
}

// An unreadable key is not treated as deleted, and an unwritable key stops the rule. The status reports both.
func TestMissingPermissionsAreReported(t *testing.T) {
	withFederation(t, "dc1 dc2", func(w *federation) {
		a, b := w.datacenters["dc1"], w.datacenters["dc2"]
		a.put("g/a=1", "g/secret=2")
		b.put("g/secret=old")
		a.allow(func(_ acl.Access, key string) bool { return key != "g/secret" })
		b.replicate(feedFrom("dc1", "g/>g/"))
		w.waitFor("the error is reported", func() bool { return b.status().State == Failing })
		if s := b.status(); !strings.HasPrefix(s.LastError, `token: Permission denied: the anonymous token may not read all keys under "g/"`) || strings.Contains(s.LastError, "secret") {
			t.Errorf("status: %+v", s)
		}
		if got := b.dump(); got != "g/secret=old" {
			t.Errorf("keys are %s", got)
		}
		a.allow(allowAll)
		b.allow(func(_ acl.Access, key string) bool { return key != "g/secret" })
		w.waitFor("the other denial is reported", func() bool { return strings.Contains(b.status().LastError, `'key:write' on "g/secret"`) })
		b.allow(allowAll)
		b.waitForKeys("g/a=1", "g/secret=2")
		b.waitForSync()
		a.allow(func(access acl.Access, _ string) bool { return access != acl.List })
		w.cut("dc2dc1", true)
		w.cut("dc2dc1", false)
		w.waitFor("the missing list permission is reported", func() bool { return strings.Contains(b.status().LastError, `'key:list' on "g/"`) })
	})
}

// Excluded keys from a faulty source are ignored, and a false array length causes no large allocation.
func TestFaultySource(t *testing.T) {
	withFederation(t, "dc1 dc2", func(w *federation) {
		a, b := w.datacenters["dc1"], w.datacenters["dc2"]
		a.put("g/a=1")
		b.put("g/b=2", "g/mine/b=old", "g/mine/c=old")
		w.setTamper(func(body []byte) []byte {
			p := new(Page)
			if _, err := p.UnmarshalMsg(body); err != nil {
				w.Error(err)
			}
			if p.Full {
				p.Items = append(p.Items, Item{Key: "mine/b", Value: []byte("theirs")}, Item{Key: "mine/d", Value: []byte("theirs")})
			}
			p.Items, p.Deleted = append(p.Items, Item{Key: "mine/e"}), []string{"mine/c"}
			body, err := p.MarshalMsg(nil)
			if err != nil {
				w.Error(err)
			}
			return body
		})
		b.replicate(feedFrom("dc1", "g/>g/ -g/mine/"))
		b.waitForSync()
		a.put("g/a=2")
		b.waitForKeys("g/a=2", "g/mine/b=old", "g/mine/c=old")
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		w.setTamper(func([]byte) []byte { return append(msgp.AppendString([]byte{0x81}, "Items"), 0xdd, 1, 0, 0, 0) })
		a.put("g/a=3")
		w.waitFor("the error is reported", func() bool { return strings.Contains(b.status().LastError, "decode replication page") })
		if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > 64<<20 {
			t.Errorf("%d MiB were allocated", (after.TotalAlloc-before.TotalAlloc)>>20)
		}
	})
}

// Replication resumes soon after an unreachable source returns, and retries are limited in the meantime.
func TestUnreachableSource(t *testing.T) {
	withFederation(t, "dc1 dc2", func(w *federation) {
		a, b := w.datacenters["dc1"], w.datacenters["dc2"]
		a.put("g/a=1")
		b.replicate(feedFrom("dc1", "g/>g/"))
		b.waitForSync()
		w.cut("dc2dc1", true)
		w.mu.Lock()
		w.opened = 0
		w.mu.Unlock()
		a.put("g/a=2")
		time.Sleep(time.Hour)
		w.mu.Lock()
		opened := w.opened
		w.mu.Unlock()
		if opened > 1000 {
			t.Errorf("%d attempts in an hour", opened)
		}
		s := b.status()
		if behind, err := time.ParseDuration(s.Behind); err != nil || behind < time.Hour || s.State != Failing || s.LastError != "No path to datacenter" {
			t.Errorf("status: %+v", s)
		}
		w.takeCounts()
		w.cut("dc2dc1", false)
		back := time.Now()
		b.waitForKeys("g/a=2")
		if took := time.Since(back); took > retryUnreachable+time.Second {
			t.Errorf("replication resumed after %s", took)
		}
		if keys, full := w.takeCounts(); keys != 1 || full != 0 {
			t.Errorf("%d keys were sent, with %d full syncs", keys, full)
		}
	})
}

// Cycles of two or three datacenters are reported and change no keys.
func TestCyclesAreDetected(t *testing.T) {
	withFederation(t, "dc1 dc2 dc3", func(w *federation) {
		a, b, c := w.datacenters["dc1"], w.datacenters["dc2"], w.datacenters["dc3"]
		a.put("g/a=1")
		b.replicate(feedFrom("dc1", "g/>g/"))
		b.waitForKeys("g/a=1")
		b.put("g/b=mine")
		a.replicate(feedFrom("dc2", "g/>g/"))
		inCycle := func(s *datacenter) func() bool {
			return func() bool {
				return strings.HasPrefix(s.status().LastError, "replication cycle: ") && s.status().State == Failing
			}
		}
		w.waitFor("both report the cycle", func() bool { return inCycle(a)() && inCycle(b)() })
		a.put("g/c=3")
		time.Sleep(time.Hour)
		if a.dump() != "g/a=1 g/c=3" || b.dump() != "g/a=1 g/b=mine" {
			t.Errorf("keys are %s, and %s", a.dump(), b.dump())
		}
		a.replicate() // breaks the cycle, so that dc2 resumes
		b.waitForKeys("g/a=1", "g/b=mine", "g/c=3")
		c.replicate(feedFrom("dc2", "g/>far/"))
		c.waitForKeys("far/a=1", "far/b=mine", "far/c=3")
		c.waitFor("the upstream is recorded", func() bool { return len(c.status().Upstream) == 1 })
		a.replicate(feedFrom("dc3", "far/a>g/a"))
		w.waitFor("the cycle of three is reported", inCycle(a))
		if a.dump() != "g/a=1 g/c=3" {
			t.Errorf("keys are %s", a.dump())
		}
		a.replicate(feedFrom("dc3", "far/>back/")) // no cycle: no rule reads back/
		a.waitForKeys("back/a=1", "back/b=mine", "back/c=3", "g/a=1", "g/c=3")
	})
}

// Three datacenters that start a cycle simultaneously eventually stop writing.
func TestSimultaneousCycleStops(t *testing.T) {
	withFederation(t, "dc1 dc2 dc3", func(w *federation) {
		for i, name := range []string{"dc1", "dc2", "dc3"} {
			s := w.datacenters[name]
			s.put(fmt.Sprintf("g/a=%d", i), fmt.Sprintf("g/%s=x", name))
			s.replicate(feedFrom(fmt.Sprintf("dc%d", (i+1)%3+1), "g/>g/"))
		}
		time.Sleep(10 * time.Minute)
		before := map[string]uint64{}
		for name, s := range w.datacenters {
			if got := s.status(); !strings.HasPrefix(got.LastError, "replication cycle: ") {
				t.Errorf("%s: %+v", name, got)
			}
			s.put("g/later=" + name)
			before[name] = s.keysIndex()
		}
		time.Sleep(time.Hour)
		for name, s := range w.datacenters {
			if s.keysIndex() != before[name] {
				t.Errorf("%s still writes: %s", name, s.dump())
			}
		}
	})
}

// The replica converges under random writes, leader changes, partitions and tombstone reaping.
func TestReplicaConverges(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withFederation(t, "dc1 dc2", func(w *federation) {
				a, b := w.datacenters["dc1"], w.datacenters["dc2"]
				r := rand.New(rand.NewPCG(seed, 0))
				feed := feedFrom("dc1", ">copy/ -b/x")
				feed.MaxKeys = 2000
				b.replicate(feed)
				for range 60 {
					key := string("abc"[r.IntN(3)]) + "/" + string("xyz"[r.IntN(3)]) + fmt.Sprint(r.IntN(20))
					switch r.IntN(12) {
					case 0:
						a.remove(key[:r.IntN(4)], true)
					case 1, 2:
						a.remove(key, false)
					case 3:
						b.replicate(feed)
					case 4:
						w.cut("dc2dc1", r.IntN(2) == 0)
					case 5:
						a.apply(&kv.ReapTombstones{UpTo: a.keysIndex()})
					case 6:
						time.Sleep(time.Duration(r.IntN(20000)) * time.Millisecond)
					case 7:
						for i := range 1100 {
							a.put(fmt.Sprintf("%s/%04d=%d", key, i, r.IntN(3)))
						}
					default:
						a.put(key + "=" + fmt.Sprint(r.IntN(100)))
					}
				}
				w.cut("dc2dc1", false)
				var want []string
				for e := range kv.Entries.All(a.log.DB().Read()) {
					if !strings.HasPrefix(e.Key, "b/x") {
						want = append(want, "copy/"+e.Key+"="+string(e.Value))
					}
				}
				w.waitFor("the replica equals the source", func() bool { return b.dump() == strings.Join(want, " ") })
			})
		})
	}
}

// A batch from a former leader, or for a rule that has changed, is rejected.
func TestStaleBatchIsRejected(t *testing.T) {
	w := newFederation(t, "dc2")
	b := w.datacenters["dc2"]
	rule := feedFrom("dc1", "g/>g/").Rules[0]
	b.apply(&Configure{Rules: []Rule{rule}})
	row := *rules.Get(b.log.DB().Read(), rule.key())
	batch := func(seen, index uint64, key string) uint64 {
		next := row
		next.Index = index
		result, err := b.log.Apply(t.Context(), &Batch{Seen: seen, Next: next, Ops: []Op{{Key: key}}})
		if err != nil {
			t.Fatal(err)
		}
		return result.(uint64)
	}
	first := batch(row.ModifyIndex, 7, "g/a")
	if first == 0 || batch(row.ModifyIndex, 8, "g/late") != 0 {
		t.Error("a stale batch was accepted, or the first one was rejected")
	}
	if got := b.dump(); got != "g/a=" {
		t.Errorf("keys are %s", got)
	}
	b.apply(&Configure{Rules: []Rule{rule, {Datacenter: "dc3"}}})
	if p := rules.Get(b.log.DB().Read(), rule.key()); p.Index != 7 || p.ModifyIndex != first {
		t.Errorf("the progress is %+v", p)
	}
	saved := b.snapshot()
	rule.Exclude = []string{"g/x"}
	b.apply(&Configure{Rules: []Rule{rule}})
	if p := rules.Get(b.log.DB().Read(), rule.key()); p.Index != 0 || batch(first, 9, "g/late") != 0 {
		t.Errorf("another rule has the progress %+v", p)
	}
	b.restore(saved)
	if p := rules.Get(b.log.DB().Read(), rule.key()); p.Index != 7 || p.ModifyIndex != first || len(p.Exclude) != 0 {
		t.Errorf("a snapshot brings back %+v", p)
	}
}

func TestCollide(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{"a>x/", "a>x/", true}, {"a>x/", "b>x/y", true}, {"a>x", "b>x/y", true}, {"a>", "b>z", true}, {"a>x/", "b>y/", false}, {"a>xa", "b>xb", false},
		{"a/>x/ -a/own/", "b>x/own/", false}, {"a/>x/ -a/own/", "b>x/own/more", false}, {"a/>x/ -a/own/", "b>x/o", true}, {"b>x/own/", "a/>x/ -a/own/", false},
		{"a/>x/ -a/own/", "b>x/", true},
	} {
		f := feedFrom("dc1", c.a, c.b)
		if got := Collide(&f.Rules[0], &f.Rules[1]); got != c.want {
			t.Errorf("%s and %s collide: %t", c.a, c.b, got)
		}
	}
}

// BenchmarkCopy replicates 100-byte values to an empty destination, with an in-memory log.
func BenchmarkCopy(b *testing.B) {
	w := newFederation(b, "dc1 dc2")
	src, dst := w.datacenters["dc1"], w.datacenters["dc2"]
	for i := range b.N {
		if _, err := src.log.Apply(b.Context(), &kv.Put{Key: fmt.Sprintf("g/%09d", i), Value: make([]byte, 100)}); err != nil {
			b.Fatal(err)
		}
	}
	b.ResetTimer()
	dst.replicate(feedFrom("dc1", "g/>g/"))
	for all := dst.manager.Statuses(); len(all) == 0 || all[0].State != Following; all = dst.manager.Statuses() {
		time.Sleep(time.Millisecond)
	}
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "keys/s")
	dst.stop()
}
