package view_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

// withKeys is withSummaries with all KV queries.
func withKeys(t *testing.T, test func(d *deployment)) {
	withSummaries(t, func(d *deployment) {
		for _, v := range d.agents {
			view.Handle(v, kv.GetQuery, new(kv.Service).Get)
			view.HandleList(v, kv.ListQuery, new(kv.Service).List())
		}
		test(d)
	})
}

func TestEmptyPrefixFollowsParentFolder(t *testing.T) {
	withKeys(t, func(d *deployment) {
		d.apply(keyWith("config/db/a", "1"), keyWith("config/vault/secret", "1"), keyWith("config/gone/a", "1"), &kv.Delete{Key: "config/gone/a"})
		watchers := map[string]func(string, bool){"key": blockEverywhere(d, kv.GetQuery, "key", kv.Get{Key: "config/web"})}
		watchers["names"] = blockEverywhere(d, kv.KeysQuery, "key", kv.Keys{Prefix: "config/none/"})
		for name, prefix := range map[string]string{
			"folder": "config/web/", "file": "config/web.yml", "deleted": "config/gone/", "nested": "config/db/x/",
			"rows": "config/db/", "hidden": "config/vault/", "top": "web/", "short": "web",
		} {
			watchers[name] = blockEverywhere(d, kv.ListQuery, "key", kv.List{Prefix: prefix})
		}
		for _, step := range []struct {
			name    string
			command state.Command
			woken   string
		}{
			{"new sibling", keyWith("config/api/a", "1"), "folder file"},
			{"changed sibling", keyWith("config/api/a", "2"), "folder file"},
			{"same value", keyWith("config/api/a", "2"), ""},
			{"deleted sibling", &kv.Delete{Key: "config/api/a"}, "folder file"},
			{"hidden sibling", keyWith("config/vault/secret", "2"), "folder file"},
			{"key in a deeper parent", keyWith("config/db/a", "2"), "folder file nested rows"},
			{"other folder", keyWith("configs/a", "1"), ""},
			{"top-level key", keyWith("config", "1"), ""},
			{"tombstones reaped", &kv.ReapTombstones{UpTo: 1000}, "deleted"},
			{"first key", keyWith("config/web/a", "1"), "folder file deleted"},
			{"sibling of a list with rows", keyWith("config/api/a", "3"), "file deleted"},
			{"last key deleted", &kv.Delete{Key: "config/web/a"}, "folder file deleted"},
			{"sibling of an emptied list", keyWith("config/api/a", "4"), "file deleted"},
			{"no tombstone due", &kv.ReapTombstones{UpTo: 1}, ""},
			{"key in an emptied list", keyWith("config/web/b", "1"), "folder file deleted"},
			{"emptied again", &kv.Delete{Key: "config/web/b"}, "folder file deleted"},
			{"its tombstones reaped", &kv.ReapTombstones{UpTo: 1000}, "folder"},
			{"sibling after reaping", keyWith("config/api/a", "5"), "folder file deleted"},
		} {
			d.apply(step.command)
			for name, expect := range watchers {
				expect(step.name, slices.Contains(strings.Fields(step.woken), name))
			}
		}
	})
}

func TestEmptyPrefixSurvivesFailover(t *testing.T) {
	withKeys(t, func(d *deployment) {
		d.apply(keyWith("config/db/a", "0"))
		expect := blockEverywhere(d, kv.ListQuery, "", kv.List{Prefix: "config/web/"})
		for server, changed := range []bool{true, false, true} {
			for _, l := range d.links {
				l.disconnect()
			}
			synctest.Wait()
			if changed {
				d.apply(keyWith("config/db/a", fmt.Sprint(server+1)))
			}
			for _, l := range d.links {
				l.reconnect(server % 2)
			}
			time.Sleep(4 * time.Second) // streams reconnect
			expect(fmt.Sprint("failover ", server), changed)
		}
	})
}

func TestSubscribersAndOlderAgentsIgnoreSiblingsOfEmptyPrefix(t *testing.T) {
	withKeys(t, func(d *deployment) {
		args := kv.List{Prefix: "config/web/"}
		var deliveries, messages atomic.Int64
		for _, v := range d.agents {
			go view.Subscribe(d.t.Context(), v, kv.ListQuery, inDC1(""), args, func(view.Answer[kv.Tree]) { deliveries.Add(1) })
			if v.Log != nil {
				older := &view.Request{Query: kv.ListQuery.Name, Args: succeed(rpc.Append(nil, &args)), Deltas: true}
				go v.Stream(d.t.Context(), inDC1("").Header, older, func(*view.Response) error { messages.Add(1); return nil })
			}
		}
		synctest.Wait()
		for i, step := range []struct {
			command state.Command
			changes int64
		}{
			{keyWith("config/db/a", "1"), 0},
			{keyWith("config/web/a", "1"), 1},
			{&kv.Delete{Key: "config/web/a"}, 1},
			{keyWith("config/db/a", "2"), 0},
		} {
			deliveries.Store(0)
			messages.Store(0)
			d.apply(step.command)
			if deliveries.Load() != 5*step.changes || messages.Load() != 3*step.changes {
				t.Errorf("step %d: %d changes caused %d deliveries on 5 agents, and %d messages from 3 servers",
					i, step.changes, deliveries.Load(), messages.Load())
			}
		}
	})
}

// Consul servers send whole results, and no applied index.
func TestClientFollowsConsulIndexOnlyForEmptyPrefix(t *testing.T) {
	for _, row := range []struct {
		prefix string
		tree   kv.Tree
		want   bool
	}{
		{"config/web/", kv.Tree{}, true},
		{"config/", kv.Tree{}, false},
		{"config/web/", kv.Tree{Filtered: true}, false},
		{"config/web/", kv.Tree{Entries: []*kv.Entry{{Key: "config/web/a"}}}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			source := &fixedSource{Body: succeed(rpc.Append(nil, &row.tree)), Index: 5, Version: view.Version{Server: 1}}
			agent := view.New(view.Config{Source: source, Datacenter: "dc1"})
			defer agent.Stop()
			view.HandleList(agent, kv.ListQuery, new(kv.Service).List())
			args := kv.List{Prefix: row.prefix}
			var woken atomic.Bool
			go func() {
				_, err := view.Read(t.Context(), agent, kv.ListQuery, &view.Options{MinIndex: 5}, args)
				woken.Store(err == nil)
			}()
			synctest.Wait()
			source.Index, source.Version.Server = 6, 2
			succeed(view.Read(t.Context(), agent, kv.ListQuery, &view.Options{}, args))
			synctest.Wait()
			if woken.Load() != row.want {
				t.Errorf("%+v: woken = %t", row, woken.Load())
			}
		})
	}
}

// BenchmarkEmptyPrefix writes one of the siblings and then reads the prefix, so each read evaluates it.
func BenchmarkEmptyPrefix(b *testing.B) {
	for _, siblings := range []int{100, 100_000} {
		b.Run(fmt.Sprint("siblings=", siblings), func(b *testing.B) {
			s := start(b, view.Config{})
			defer s.views.Stop()
			for i := range siblings {
				s.put(b, fmt.Sprintf("config/app%d/key", i), "1")
			}
			for i := 0; b.Loop(); i++ {
				s.put(b, "config/app0/key", fmt.Sprint(i))
				if a := succeed(view.Read(b.Context(), s.views, kv.ListQuery, &view.Options{}, kv.List{Prefix: "config/app0,default/"})); a.Result.Len() > 0 {
					b.Fatal("the prefix has keys")
				}
			}
		})
	}
}

// BenchmarkEmptyPrefixWatchers measures a write below the parent folder of 1,000 empty prefixes, until all their blocking queries have
// returned.
func BenchmarkEmptyPrefixWatchers(b *testing.B) {
	const watchers = 1000
	s := start(b, view.Config{})
	defer s.views.Stop()
	var returned sync.WaitGroup
	returned.Add(watchers)
	for i := range watchers {
		go func() {
			var opts view.Options
			for {
				a, err := view.Read(b.Context(), s.views, kv.ListQuery, &opts, kv.List{Prefix: fmt.Sprintf("config/app%d/", i)})
				if err != nil {
					return
				}
				opts.MinIndex = a.Result.Index()
				returned.Done()
			}
		}()
	}
	returned.Wait()
	for i := 0; b.Loop(); i++ {
		returned.Add(watchers)
		s.put(b, "config/busy/key", fmt.Sprint(i))
		returned.Wait()
	}
}
