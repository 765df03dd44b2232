package view_test

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/view"
	"lictor/kv"
)

func entries(v *view.Views) int64 {
	synctest.Wait()
	n, _ := v.Size()
	return n
}

func (f *memoryFixture) list(v *view.Views, token, prefix string) view.Answer[kv.Tree] {
	return succeed(view.Read(f.Context(), v, kv.ListQuery, &view.Options{Header: rpc.Header{Token: token}}, kv.List{Prefix: prefix}))
}

func TestServerReleasesSmallIdleResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemoryFixture(t)
		f.put("large/a", 200<<10)
		f.list(f.client, "", "app/")
		large := f.list(f.server, "", "large/")
		go view.Read(t.Context(), f.server, kv.GetQuery, &view.Options{MinIndex: 1 << 30, Wait: 10 * time.Minute}, kv.Get{Key: "app/1"})

		time.Sleep(10*time.Minute - time.Second)
		if n := entries(f.server); n != 3 {
			t.Fatalf("%d entries before ten minutes, want 3", n)
		}
		time.Sleep(5 * time.Minute)
		if n := entries(f.server); n != 2 {
			t.Fatalf("%d entries, want the large one and the one that was watched until recently", n)
		}
		time.Sleep(time.Hour)
		if n := entries(f.server); n != 1 || f.list(f.server, "", "large/").Result != large.Result {
			t.Errorf("%d entries, want only the large result", n)
		}
		if n := entries(f.client); n != 1 {
			t.Errorf("the client agent has %d entries, want 1", n)
		}
	})
}

func TestUnchangedResponseCountsAsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemoryFixture(t)
		local, remote := f.list(f.server, "", "app/"), f.list(f.client, "", "app/")
		for range 5 {
			time.Sleep(9 * time.Minute)
			if &succeed(f.list(f.client, "", "app/").Result.JSON())[0] != &succeed(remote.Result.JSON())[0] {
				t.Fatal("the client agent received a new version")
			}
		}
		if f.list(f.server, "", "app/").Result != local.Result {
			t.Error("the server evaluated the list again")
		}
	})
}

func TestServerReleasesOverwrittenValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemoryFixture(t)
		const lists, size = 100, 50 << 10
		write := func() {
			for i := range lists {
				f.put(fmt.Sprint(i, "/key"), size+int(f.log.DB().Applied()))
			}
		}
		write()
		_, before := f.usage()
		for i := range lists {
			f.list(f.server, "", fmt.Sprint(i, "/"))
		}
		write()
		time.Sleep(30 * time.Second)
		if counted, live := f.usage(); counted != 0 || live-before > lists*size/10 {
			t.Errorf("the cache counts %d bytes, and the heap has grown by %d", counted, live-before)
		}
		runtime.KeepAlive(f)
	})
}

func TestOutdatedResultStaysIfItSavesWork(t *testing.T) {
	health := func(f *memoryFixture, q catalog.ServiceHealth) {
		succeed(view.Read(f.Context(), f.server, catalog.ServiceHealthQuery, &view.Options{}, q))
	}
	for name, c := range map[string]struct {
		instances int
		pause     time.Duration
		query     catalog.ServiceHealth
	}{
		"large list":                {500, 9 * time.Minute, catalog.ServiceHealth{Service: "web"}},
		"few rows of a large list":  {500, 9 * time.Minute, catalog.ServiceHealth{Service: "web", Filter: `Service.ID == "web-0"`}},
		"long scan without a match": {1000, 9 * time.Minute, catalog.ServiceHealth{Service: "web", Tags: catalog.ListOf("canary")}},
		"frequent reads":            {10, 9 * time.Second, catalog.ServiceHealth{Service: "web"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemoryFixture(t)
				for i := range c.instances {
					f.register(i, "")
				}
				for i := range 5 {
					health(f, c.query)
					f.register(0, fmt.Sprint(i))
					if time.Sleep(c.pause); entries(f.server) != 1 {
						t.Fatal("the result was released")
					}
				}
			})
		})
	}
}
