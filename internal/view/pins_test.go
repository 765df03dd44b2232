package view_test

import (
	"crypto/rand"
	"sync"
	"testing"
	"time"

	"lictor/internal/view"
	"lictor/kv"
)

const smallCache = 8

// overfill reads many more new keys than a small cache holds.
func overfill(t *testing.T, v *view.Views, opts view.Options) {
	var reads sync.WaitGroup
	for range 4 * smallCache {
		reads.Go(func() { must(view.Read(t.Context(), v, kv.GetQuery, new(opts), kv.Get{Key: rand.Text()})) })
		time.Sleep(time.Millisecond)
	}
	reads.Wait()
}

func TestEntryIsPinnedOnlyDuringItsEvaluation(t *testing.T) {
	withQueue(t, view.Config{MaxEntries: smallCache}, func(t *testing.T, s queuedServer) {
		q := s.handleSlowScan()
		read := func(opts view.Options) *view.Result {
			return must(view.Read(t.Context(), s.views, q, &opts, kv.Get{})).Result
		}
		time.AfterFunc(time.Second, func() { overfill(t, s.views, view.Options{}) })
		first := read(view.Options{})
		if read(view.Options{MinIndex: 1, Wait: time.Second}) != first {
			t.Error("the entry was evicted during its evaluation")
		}
		time.Sleep(time.Hour) // a blocking query protects its entry for a while
		overfill(t, s.views, view.Options{})
		if read(view.Options{}) == first {
			t.Error("the entry stayed pinned after its readers had left")
		}
	})
}

// A DNS lookup can retain its result only once it has arrived.
func TestAgentsEntryIsPinnedOnlyUntilItsFirstResult(t *testing.T) {
	withCluster(t, view.Config{MaxEntries: smallCache}, func(t *testing.T, s *cluster) {
		s.link.latency = time.Second
		lookup := cached
		lookup.Agent = true
		time.AfterFunc(time.Second/2, func() { overfill(t, s.agent, view.Options{}) })
		first := must(s.agentRead(t.Context(), "a", lookup))
		if !first.Result.Fresh() {
			t.Error("the entry was evicted while a lookup waited for it")
		}
		overfill(t, s.agent, lookup)
		if first.Result.Fresh() {
			t.Error("the entry stayed pinned after the lookup")
		}
		time.Sleep(time.Minute) // the other reads finish
	})
}
