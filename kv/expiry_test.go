package kv_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/kv"
)

// A leader is a KV service whose Expiry is running.
type leader struct {
	*kv.Service
	t    *testing.T
	log  *state.Local
	stop func()
}

func startLeader(t *testing.T, log *state.Local) *leader {
	e := kv.NewExpiry(log, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); e.Run(ctx) }()
	synctest.Wait()
	return &leader{&kv.Service{Log: log, Expiry: e}, t, log, func() { cancel(); <-done }}
}

func (k *leader) put(p kv.Put) bool {
	k.t.Helper()
	done, err := k.Put(k.t.Context(), acl.AllowAll(), &p)
	if err != nil {
		k.t.Fatal(err)
	}
	return done
}

// keysAfter sleeps for d and returns the remaining keys.
func (k *leader) keysAfter(d time.Duration) string {
	time.Sleep(d)
	synctest.Wait()
	var keys []string
	for e := range kv.Entries.All(k.log.DB().Read()) {
		keys = append(keys, e.Key)
	}
	return strings.Join(keys, " ")
}

func TestKeysExpireOnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newLog(t)
		k := startLeader(t, log)
		defer k.stop()
		k.put(kv.Put{Key: "ever"})
		k.put(kv.Put{Key: "freed", TTL: "10s"})
		k.put(kv.Put{Key: "kept", TTL: "10s"})
		k.put(kv.Put{Key: "lost", TTL: "10s"})
		tx := log.DB().Read()
		if found, _, err := k.Get(tx, acl.AllowAll(), &kv.Get{Key: "lost"}); err != nil || len(found) != 1 || found[0].TTL != "10s" {
			t.Fatalf("%+v, %v", found, err)
		}
		time.Sleep(8 * time.Second)
		k.put(kv.Put{Key: "freed"})            // removes the TTL
		k.put(kv.Put{Key: "kept", TTL: "10s"}) // an identical write restarts the TTL
		if k.put(kv.Put{Key: "lost", TTL: "10s", CAS: true, Index: 1}) {
			t.Fatal("check-and-set succeeded with a wrong index")
		}
		if got := k.keysAfter(2*time.Second - 1); got != "ever freed kept lost" || tx.Watch().Fired() {
			t.Errorf("before the deadline: %s", got)
		}
		if got := k.keysAfter(1); got != "ever freed kept" {
			t.Errorf("after the deadline: %s", got)
		}
		if !tx.Watch().Fired() || kv.Tombstones.Get(log.DB().Read(), "lost") == nil {
			t.Error("expiry fired no watch or left no tombstone")
		}
		if got := k.keysAfter(8*time.Second - 1); got != "ever freed kept" {
			t.Errorf("before the restarted deadline: %s", got)
		}
		if got := k.keysAfter(time.Hour); got != "ever freed" {
			t.Errorf("at the end: %s", got)
		}
	})
}

// A new leader and a snapshot restore both restart every TTL.
func TestNewLeaderRestartsTTLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newLog(t)
		k := startLeader(t, log)
		k.put(kv.Put{Key: "a", TTL: "30s"})
		time.Sleep(29 * time.Second)
		k.stop()
		k = startLeader(t, log)
		if got := k.keysAfter(30*time.Second - 1); got != "a" {
			t.Errorf("too early: %q", got)
		}
		var snapshot bytes.Buffer
		if _, err := log.DB().Snapshot().WriteTo(&snapshot); err != nil {
			t.Fatal(err)
		}
		if got := k.keysAfter(1); got != "" {
			t.Errorf("too late: %q", got)
		}
		if err := log.DB().Restore(&snapshot); err != nil {
			t.Fatal(err)
		}
		if got := k.keysAfter(29 * time.Second); got != "a" {
			t.Errorf("too early after a restore: %q", got)
		}
		if got := k.keysAfter(15 * time.Second); got != "" {
			t.Errorf("too late after a restore: %q", got)
		}
		k.stop()
	})
}

// A key that is written between its deadline and the Expire command is not deleted.
func TestExpireSkipsModifiedKeys(t *testing.T) {
	log := newLog(t)
	apply(t, log, &kv.Put{Key: "a", TTL: "1s"})
	apply(t, log, &kv.Put{Key: "a", TTL: "1s"})
	apply(t, log, &kv.Put{Key: "b"})
	expire := &kv.Expire{Keys: []kv.Expired{{Key: "a", Index: 10}, {Key: "b", Index: 12}, {Key: "c", Index: 1}}}
	if _, err := log.Apply(t.Context(), expire); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"a", "b"} {
		if e, _ := get(t, log, key); e == nil {
			t.Errorf("%s is gone", key)
		}
	}
}

func TestCheckTTL(t *testing.T) {
	for text, valid := range map[string]bool{"": true, "1s": true, "24h": true, "999ms": false, "24h1ns": false, "-5s": false, "5": false, "x": false} {
		err := kv.CheckTTL(text)
		if (err == nil) != valid || err != nil && !strings.Contains(err.Error(), "ttl") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func BenchmarkPut(b *testing.B) {
	log := newLog(b)
	value := make([]byte, 64)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		value[0], value[1] = byte(i), byte(i>>8)
		if _, err := log.Apply(context.Background(), &kv.Put{Key: "bench/key", Value: value}); err != nil {
			b.Fatal(err)
		}
	}
}
