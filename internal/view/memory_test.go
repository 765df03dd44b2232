package view_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/test/kit/liveheap"
	"lictor/internal/test/kit/tier"
	"lictor/internal/view"
	"lictor/internal/view/rowset"
	"lictor/kv"
)

// A memoryFixture is a server and a client agent whose caches never evict.
type memoryFixture struct {
	log            *state.Local
	server, client *view.Views
	reader         *view.Views // one of the two
	*testing.T
}

func newMemoryFixture(t *testing.T) *memoryFixture {
	f := &memoryFixture{T: t, log: succeed(state.NewLocal(10, append(kv.Tables(), catalog.Tables()...)...))}
	f.server = view.New(view.Config{Log: f.log, Datacenter: "dc1", MaxBytes: 1 << 40})
	f.client = view.New(view.Config{Source: newLink(f.server), Datacenter: "dc1", MaxBytes: 1 << 40})
	for _, v := range []*view.Views{f.server, f.client} {
		t.Cleanup(v.Stop)
		keys, services := &kv.Service{}, &catalog.Service{}
		view.Handle(v, kv.GetQuery, keys.Get)
		view.Handle(v, kv.KeysQuery, keys.Keys)
		view.HandleList(v, kv.ListQuery, keys.List())
		view.Handle(v, catalog.NodeServicesQuery, services.NodeServices)
		view.HandleList(v, catalog.ServiceHealthQuery, services.ServiceHealth())
		view.HandleList(v, catalog.ServiceNodesQuery, services.ServiceNodes())
	}
	for i := range 100 {
		f.put(fmt.Sprint("app/", i), 20)
	}
	for i := range 10 {
		f.register(i, "")
	}
	return f
}

func (f *memoryFixture) put(key string, size int) {
	succeed(f.log.Apply(f.Context(), &kv.Put{Key: key, Value: make([]byte, size)}))
}

func (f *memoryFixture) register(instance int, output string) {
	id := fmt.Sprint("web-", instance)
	succeed(f.log.Apply(f.Context(), &catalog.Register{
		Node:    "n",
		Address: "10.0.0.1",
		Service: &catalog.Instance{ID: id, Service: "web", Meta: map[string]string{"version": "1"}},
		Checks:  []*catalog.Check{{Node: "n", CheckID: id, ServiceID: id, Status: catalog.Passing, Output: output}},
	}))
}

// serve reads a query and uses its result in one of the three ways: as JSON, compressed, or as a Go value.
func serve[A comparable, R any](f *memoryFixture, q rpc.Query[A, R], token string, args A, i int) {
	answer := succeed(view.Read(f.Context(), f.reader, q, &view.Options{Header: rpc.Header{Token: token}}, args))
	if i%3 == 2 {
		answer.Value()
	} else if err := answer.Result.Send(f.Context(), fairqueue.Caller{}, view.Format{Gzip: i%3 == 1}, func(rowset.Part) error { return nil }); err != nil {
		f.Fatal(err)
	}
	synctest.Wait() // for the link's goroutine. If they pile up, the runtime keeps their descriptors on the heap
}

// usage returns the bytes that both caches count, and the live heap.
func (f *memoryFixture) usage() (counted, live int64) {
	synctest.Wait()
	live = liveheap.Bytes()
	_, server := f.server.Size()
	_, client := f.client.Size()
	return server + client, live
}

func TestCacheCountsWhatItHolds(t *testing.T) {
	tier.Slow(t)
	notID := func(i int) string { return fmt.Sprintf(`Service.ID != "%d"`, i) }
	health := func(f *memoryFixture, filter string, i int) {
		serve(f, catalog.ServiceHealthQuery, "", catalog.ServiceHealth{Service: "web", Filter: filter}, i)
	}
	for name, read := range map[string]func(f *memoryFixture, i int){
		"missing keys": func(f *memoryFixture, i int) { serve(f, kv.GetQuery, "", kv.Get{Key: fmt.Sprint(i)}, i) },
		"empty lists":  func(f *memoryFixture, i int) { serve(f, kv.ListQuery, "", kv.List{Prefix: fmt.Sprint(i)}, i) },
		"key names": func(f *memoryFixture, i int) {
			serve(f, kv.KeysQuery, "", kv.Keys{Prefix: "app/", Separator: fmt.Sprint("-", i)}, i)
		},
		"key and token from a long URL": func(f *memoryFixture, i int) {
			url := fmt.Sprintf("%08d%s", i, strings.Repeat("x", 20_000))
			serve(f, kv.GetQuery, url[:8], kv.Get{Key: url[:8]}, i)
		},
		"health filters":      func(f *memoryFixture, i int) { health(f, notID(i), i) },
		"regular expressions": func(f *memoryFixture, i int) { health(f, fmt.Sprintf(`Service.ID matches "^[a-z]{1,200}%d"`, i), i) },
		"reduced lists": func(f *memoryFixture, i int) {
			args := catalog.ServiceHealth{Service: "web", Filter: notID(i)}
			answer := succeed(view.Read(f.Context(), f.reader, catalog.ServiceHealthQuery, &view.Options{}, args))
			view.Reduce(answer, func(l catalog.Listing[*catalog.Entry]) []*catalog.Entry { return slices.Clone(l.Rows[:5]) })
			synctest.Wait()
		},
		"catalog filters": func(f *memoryFixture, i int) {
			serve(f, catalog.ServiceNodesQuery, "", catalog.ServiceNodes{Service: "web", Filter: fmt.Sprintf(`ServiceID != "%d"`, i)}, i)
		},
		"node filters": func(f *memoryFixture, i int) {
			serve(f, catalog.NodeServicesQuery, "", catalog.OnNode{Node: "n", Filter: fmt.Sprintf(`ID != "%d"`, i)}, i)
		},
		"tokens": func(f *memoryFixture, i int) { // a server shares one result among them, so the key varies too
			serve(f, kv.ListQuery, fmt.Sprint(i), kv.List{Prefix: "app/"}, i)
			serve(f, kv.GetQuery, fmt.Sprint(i), kv.Get{Key: fmt.Sprint(i)}, i)
		},
		"outdated lists": func(f *memoryFixture, i int) {
			f.register(0, strings.Repeat(fmt.Sprint(i%10), rowset.LargeSize)) // a small list would be released
			time.Sleep(time.Minute)
			health(f, notID(i), i)
		},
		"delta history": func(f *memoryFixture, i int) {
			f.register(0, fmt.Sprint(i))
			health(f, notID(i/5), 0)
			serve(&memoryFixture{T: f.T, reader: f.server}, catalog.ServiceHealthQuery, "", catalog.ServiceHealth{Service: "web", Filter: notID(i / 5)}, 0)
		},
	} {
		for _, agent := range []string{"server", "client"} {
			t.Run(name+" on a "+agent, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newMemoryFixture(t)
					f.reader = f.server
					if agent == "client" {
						f.reader = f.client
					}
					const warmUp, reads = 15, 150
					for i := range warmUp {
						read(f, i)
					}
					countedBefore, liveBefore := f.usage()
					for i := range reads {
						read(f, warmUp+i)
					}
					counted, live := f.usage()
					counted, live = (counted-countedBefore)/reads, (live-liveBefore)/reads
					t.Logf("per read: %d bytes counted, %d live", counted, live)
					// The count may be well above the heap: it assumes the largest form of a regular expression.
					if live > counted*9/8 || counted > 5*live {
						t.Errorf("each read adds %d bytes to the heap and %d to the cache size", live, counted)
					}
				})
			})
		}
	}
}

func TestFilteredResultDoesNotHoldTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemoryFixture(t)
		f.reader = f.server
		const instances, reads = 500, 50
		for i := range instances {
			f.register(i, "")
		}
		read := func(i int) {
			f.register(i, "changed") // outdates the earlier results
			time.Sleep(time.Minute)
			serve(f, catalog.ServiceHealthQuery, "", catalog.ServiceHealth{Service: "web", Filter: fmt.Sprintf(`Service.ID == "web-%d"`, i)}, 0)
		}
		read(reads)
		countedBefore, liveBefore := f.usage()
		for i := range reads {
			read(i)
		}
		counted, live := f.usage()
		if counted, live = (counted-countedBefore)/reads, (live-liveBefore)/reads; max(counted, live) > 16<<10 {
			t.Errorf("a result of one row adds %d bytes to the heap and %d to the cache size", live, counted)
		}
	})
}
