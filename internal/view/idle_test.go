package view_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/view"
	"lictor/kv"
)

// finishQueries runs n short blocking queries for distinct keys.
func (s *cluster) finishQueries(t *testing.T, n int, prefix string, cached bool) {
	for i := range n {
		must(s.agentRead(t.Context(), fmt.Sprint(prefix, i), view.Options{MinIndex: 1000, Wait: time.Millisecond, Cached: cached}))
	}
	synctest.Wait()
}

func TestIdleSubscriptionsAreBounded(t *testing.T) {
	for _, useCache := range []bool{false, true} {
		withCluster(t, view.Config{MaxIdleStreams: 20}, func(t *testing.T, s *cluster) {
			for range 2 {
				must(s.agentRead(t.Context(), "a", cached))
			}
			s.finishQueries(t, 2000, "job/", useCache)
			if n := s.link.streams.Load(); n > 20 {
				t.Errorf("%d streams remain", n)
			}
			time.Sleep(time.Second)
			subscribes := s.link.subscribes.Load()
			for _, key := range []string{"a", "new"} {
				if a, err := s.agentRead(t.Context(), key, cached); err != nil || !a.Result.Fresh() {
					t.Errorf("%s has no subscription: %v", key, err)
				}
			}
			if n := s.link.subscribes.Load() - subscribes; n != 1 {
				t.Errorf("%d new streams, want one for the new key", n)
			}
		})
	}
}

func TestFinishedBlockingQueriesWithLongKeys(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.finishQueries(t, 10, strings.Repeat("k", 100<<10), false)
		if n := s.link.streams.Load(); n != 0 {
			t.Errorf("%d streams remain", n)
		}
	})
}

func TestWaitersLeaveRoomForCachedReads(t *testing.T) {
	withCluster(t, view.Config{MaxIdleStreams: 5}, func(t *testing.T, s *cluster) {
		for i := range 10 {
			go s.agentRead(t.Context(), fmt.Sprint(i), blocking(time.Minute))
		}
		synctest.Wait()
		if a, err := s.agentRead(t.Context(), "a", cached); err != nil || !a.Result.Fresh() {
			t.Errorf("no subscription: %v", err)
		}
	})
}

// limitedLink refuses streams beyond a limit, as a server's connection does.
type limitedLink struct {
	*link
	maxStreams int64
}

func (l limitedLink) Subscribe(ctx context.Context, q *view.Request, deliver func(*view.Response) error) error {
	if l.streams.Load() >= l.maxStreams {
		return rpc.Errorf(rpc.Limited, "too many streams")
	}
	return l.link.Subscribe(ctx, q, deliver)
}

func TestIdleSubscriptionsCloseAtServerLimit(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.agent.Source = limitedLink{s.link, 5}
		s.finishQueries(t, 5, "job/", false)
		time.Sleep(2 * time.Second)
		started := time.Now()
		later(time.Second, func() { s.put(t, "a", "2") })
		if a, err := s.agentRead(t.Context(), "a", blocking(time.Minute)); value(a) != "2" {
			t.Errorf("%q, %v", value(a), err)
		}
		checkElapsed(t, started, time.Second, time.Second)
	})
}

func TestFinishedCrossDatacenterQueriesFreeTheRelay(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		relay := view.New(view.Config{Log: s.log, Source: s.link, Datacenter: "dc2", MaxIdleStreams: 5})
		defer relay.Stop()
		agent := view.New(view.Config{Source: newLink(relay), Datacenter: "dc2"})
		defer agent.Stop()
		view.Handle(relay, kv.GetQuery, (&kv.Service{}).Get)
		view.Handle(agent, kv.GetQuery, (&kv.Service{}).Get)
		opts := view.Options{Header: rpc.Header{Datacenter: "dc1"}, MinIndex: 1000, Wait: time.Millisecond}
		for i := range 50 {
			must(view.Read(t.Context(), agent, kv.GetQuery, &opts, kv.Get{Key: fmt.Sprint(i)}))
		}
		time.Sleep(3 * time.Second)
		if n := s.link.streams.Load(); n > 5 {
			t.Errorf("%d streams remain between the datacenters", n)
		}
	})
}

func TestIdleStreamOfEmptyPrefixCloses(t *testing.T) {
	type step = func(*testing.T, *cluster, kv.List)
	read := func(opts view.Options) step {
		return func(t *testing.T, s *cluster, q kv.List) { go view.Read(t.Context(), s.agent, kv.ListQuery, &opts, q) }
	}
	finished, waiting := read(view.Options{MinIndex: 1000, Wait: time.Millisecond}), read(view.Options{MinIndex: 1000})
	fill := func(t *testing.T, s *cluster, q kv.List) { s.put(t, q.Prefix+"a", "1") }
	drain := func(t *testing.T, s *cluster, q kv.List) {
		must(s.log.Apply(t.Context(), &kv.Delete{Key: q.Prefix + "a"}))
	}
	sibling := func(t *testing.T, s *cluster, _ kv.List) { s.put(t, "jobs/other", time.Now().String()) }
	siblings := slices.Repeat([]step{sibling}, 7)
	for name, row := range map[string]struct {
		prefix      string
		first, then []step // a second apart
		open        int64
	}{
		"empty":             {"jobs/1/", []step{finished}, siblings, 0},
		"emptied later":     {"jobs/1/", []step{fill, finished, drain}, siblings, 0},
		"past cached reads": {"jobs/1/", []step{read(cached), read(cached)}, siblings, 0},
		"only written":      {"jobs/1/", []step{finished}, slices.Repeat([]step{fill, drain}, 100), 0},
		"has keys":          {"jobs/1/", []step{fill, finished}, siblings, 1},
		"filled later":      {"jobs/1/", []step{finished, fill}, siblings, 1},
		"top level":         {"other/", []step{finished}, siblings, 1},
		"waiter":            {"jobs/1/", []step{finished, waiting}, siblings, 1},
		"cached reader":     {"jobs/1/", nil, slices.Repeat([]step{read(cached)}, 20), 1},
	} {
		withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
			for _, do := range slices.Concat(row.first, row.then) {
				do(t, s, kv.List{Prefix: row.prefix})
				time.Sleep(time.Second)
				synctest.Wait()
			}
			if open, total := s.link.streams.Load(), s.link.subscribes.Load(); open != row.open || total != 1 {
				t.Errorf("%s: %d of %d streams are open, want %d of 1", name, open, total, row.open)
			}
		})
	}
}
