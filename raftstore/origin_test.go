package raftstore

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
)

func TestOriginFollowsSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		start := func(id string) *Service {
			l := newCluster(t, nil, id).awaitLeader()
			l.Dir = t.TempDir() // where an archive is staged
			must(l.service.EnsureCluster(t.Context(), func() string { return id }))
			return l.service
		}
		restore := func(from, to *Service, want ...Ancestor) {
			t.Helper()
			var archive bytes.Buffer
			must(from.Node.Apply(t.Context(), &Begin{}))
			must(nil, from.Save(t.Context(), acl.AllowAll(), state.ReadOptions{}, &archive, func(uint64, state.ReadMeta) {}))
			must(to.Restore(t.Context(), acl.AllowAll(), &archive))
			time.Sleep(time.Minute)
			got := originOf(to.Node.DB().Read(), to.Node.ID)
			for i, a := range got.Ancestors {
				got.Ancestors[i].Age = min(a.Age, a.Age.Truncate(time.Minute))
			}
			if got.Cluster != to.Node.ID || !slices.Equal(got.Ancestors, want) {
				t.Errorf("the origin is %v, want the ancestors %v", got, want)
			}
		}
		z, b, c, used := start("z"), start("b"), start("c"), start("used")
		restore(z, b, Ancestor{"z", time.Minute, true})
		restore(z, b, Ancestor{"z", 2 * time.Minute, true}) // a refreshed copy keeps its age
		restore(b, b, Ancestor{"z", 3 * time.Minute, true})
		restore(b, c, Ancestor{"z", 4 * time.Minute, false}, Ancestor{"b", time.Minute, true})
		restore(used, used)
		restore(z, used, Ancestor{"z", -1, true}) // as after a restore by an older release
	})
}
