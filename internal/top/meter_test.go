package top

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/state"
	"lictor/kv"
)

func TestFloodOfNamesKeepsHeavyHitters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter("s1", nil)
		const flood = 100_000
		for i := range flood {
			m.Count(&Request{Source: fmt.Sprint("source-", i), Subject: KeySubject(fmt.Sprint(i, strings.Repeat("k", i%200)))}, 100)
			switch {
			case i > flood/2 && i%20 == 0: // starts when the sketch is full
				m.Count(&Request{Source: "reader"}, 1)
			case i == 1:
				m.Count(&Request{Source: "one large request"}, 1<<20)
			case i%10_000 == 2:
				m.Count(&Request{Source: "rare writer", Write: true}, 1)
			}
		}
		for d, s := range m.ring[0].sketches {
			if len(s.index) > sketchCapacity || cap(s.entries) > 2*sketchCapacity {
				t.Errorf("dimension %d has %d names and room for %d", d, len(s.index), cap(s.entries))
			}
			for name := range s.index {
				if len(name) > maxName {
					t.Errorf("name of %d bytes", len(name))
				}
			}
		}
		for order, want := range map[string]Row{
			"requests": {Name: "reader", Requests: 2499, Bytes: 2499},
			"bytes":    {Name: "one large request", Requests: 1, Bytes: 1 << 20},
			"writes":   {Name: "rare writer", Requests: 10, Writes: 10, Bytes: 10},
		} {
			report := m.read().report(sortOrders[order], 1)
			if got := report.Sources[0]; got != want || report.Total.Requests != flood+2510 {
				t.Errorf("by %s: %+v of %d requests, want %+v", order, got, report.Total.Requests, want)
			}
		}
	})
}

func TestConcurrentCountsAreExact(t *testing.T) {
	const callers, names, rounds = 2 * shardCount, 3 * shardCapacity, 5
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter("s1", nil)
		var running sync.WaitGroup
		for range callers {
			running.Go(func() {
				for range rounds {
					for n := range names {
						m.Count(&Request{Source: fmt.Sprint("source-", n), Write: true}, 2)
					}
					m.read()
					time.Sleep(slotLength / 2)
				}
			})
		}
		running.Wait()
		all := m.read()
		for n := range names {
			want := Row{Name: fmt.Sprint("source-", n), Requests: callers * rounds, Writes: callers * rounds, Bytes: 2 * callers * rounds}
			if got := all.rows[sources][want.Name]; got == nil || *got != want {
				t.Fatalf("got %+v, want %+v", got, want)
			}
		}
		if all.total.Requests != callers*names*rounds {
			t.Errorf("total: %+v", all.total)
		}
	})
}

// A shard that is rarely used may hold counts for a slot whose place in the ring has been taken since.
func TestIdleShardDoesNotReviveOldCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter("s1", nil)
		busy := m.lockAnyShard()
		m.Count(&Request{Source: "old"}, 1)
		busy.mu.Unlock()
		time.Sleep(window)
		m.Count(&Request{Source: "new"}, 1)
		if all := m.read(); all.total.Requests != 1 || len(all.rows[sources]) != 1 || all.rows[sources]["new"] == nil {
			t.Errorf("%d requests from %v", all.total.Requests, all.rows[sources])
		}
	})
}

func TestWindowSlides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter("s1", nil)
		for second := range 200 {
			m.Count(&Request{}, 1)
			if got := int(m.read().total.Requests); got < min(second+1, 56) || got > 60 {
				t.Fatalf("%d requests after %d s", got, second)
			}
			time.Sleep(time.Second)
		}
		time.Sleep(window)
		if got := m.read().total; got != (Row{}) {
			t.Errorf("after an idle minute: %+v", got)
		}
	})
}

func TestTokenChangesShowWithinOneSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		accessor := ""
		m := NewMeter("s1", func(string) (string, string) { return accessor, "" })
		m.Count(&Request{Token: "secret"}, 0)
		accessor = "created"
		m.Count(&Request{Token: "secret"}, 0)
		accessor = ""
		time.Sleep(slotLength)
		m.Count(&Request{Token: "secret"}, 0)
		if rows := m.read().rows[tokens]; len(rows) != 2 || rows["created"].Requests != 1 || rows[Unknown].Requests != 2 {
			t.Errorf("created: %+v, unknown: %+v", rows["created"], rows[Unknown])
		}
	})
}

func TestKeyPrefix(t *testing.T) {
	long := strings.Repeat("x", maxName)
	for key, want := range map[string]string{
		"": AllKeys, "flag": "flag", "a/": "a/", "a/b": "a/", "a/b/c/d/e": "a/b/c/", "/a": "/", "a/" + long + "/b": "a/",
	} {
		got := KeySubject(key)
		if got.KeyPrefix != want || SubjectOf(&kv.Put{Key: key}) != got {
			t.Errorf("prefix of %q is %q, want %q", key, got.KeyPrefix, want)
		}
	}
}

func TestStreamOutlivesWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter("s1", nil)
		trace := m.Start(t.Context(), "192.0.2.1", "")
		QueryTracer{}.Subscribe(trace, kv.GetQuery.Name, "", kv.Get{Key: "a/b"})
		time.Sleep(2 * window)
		trace.AddBytes(7)
		if got := *m.read().rows[keyPrefixes]["a/"]; got != (Row{Name: "a/", Bytes: 7, Blocking: 1}) {
			t.Errorf("open stream: %+v", got)
		}
		trace.End()
		QueryTracer{}.Subscribe(trace, kv.GetQuery.Name, "", kv.Get{Key: "late"})
		if open := m.read().total.Blocking; open != 0 {
			t.Errorf("%d streams are open after the request ended", open)
		}
	})
}

// BenchmarkAccounting measures what a KV read pays, including the lookup of its token and the copy of its http.Request.
func BenchmarkAccounting(b *testing.B) {
	local, err := state.NewLocal(1, aclstore.Tokens)
	if err != nil {
		b.Fatal(err)
	}
	tx := local.DB().Write(1)
	secrets := make([]string, 1000)
	for i := range secrets {
		secrets[i] = fmt.Sprintf("%08x-5555-4444-8888-123456789abc", uint32(i)*2654435761)
		aclstore.Tokens.Insert(tx, &aclstore.Token{AccessorID: "a" + secrets[i][1:], SecretID: secrets[i]})
	}
	tx.Commit()
	identify := func(secret string) (string, string) { return StoredToken(local.DB(), secret) }
	for _, names := range []struct{ prefixes, tokens int }{{1, 1}, {2000, 200}, {100_000, 1}} {
		keys := make([]string, names.prefixes)
		for i := range keys {
			keys[i] = fmt.Sprintf("app/%d/key", i)
		}
		b.Run(fmt.Sprintf("prefixes=%d/tokens=%d", names.prefixes, names.tokens), func(b *testing.B) {
			m := NewMeter("s1", identify)
			r := new(http.Request)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				trace := m.Start(context.Background(), "192.0.2.1", "")
				trace.AddBytes(20)
				r = r.WithContext(trace)
				QueryTracer{}.Read(r.Context(), kv.GetQuery.Name, secrets[i%names.tokens], kv.Get{Key: keys[i%len(keys)]}, false)
				trace.AddBytes(200)
				trace.End()
			}
		})
	}
}

// BenchmarkParallelCount measures lock contention. Run it with -cpu and -mutexprofile.
func BenchmarkParallelCount(b *testing.B) {
	m := NewMeter("s1", nil)
	b.RunParallel(func(pb *testing.PB) {
		r := &Request{Source: "192.0.2.1", Operation: kv.GetQuery.Name, Subject: KeySubject("app/key")}
		for pb.Next() {
			m.Count(r, 200)
		}
	})
}
