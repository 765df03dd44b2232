package view_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// A gateway that read its routes before the server's gossip pool had started would otherwise never expose that server.
func TestChangeOutsideTheStateReachesSubscribers(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		var mu sync.Mutex // guards the variables below
		members, changed := "none", make(chan struct{})
		delivered := map[*view.Views]string{}

		query := rpc.Query[struct{}, string]{Name: "Test.Members"}
		evaluate := func(tx *state.Tx, _ acl.Authorizer, _ *struct{}) (string, uint64, error) {
			mu.Lock()
			defer mu.Unlock()
			tx.WatchChannel(changed)
			return members, 1, nil
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, views := range []*view.Views{s.views, s.second, s.agent} {
			view.Handle(views, query, evaluate)
		}
		agents := []*view.Views{s.views, s.agent}
		for _, views := range agents {
			go view.Subscribe(ctx, views, query, view.Options{}, struct{}{}, func(a view.Answer[string]) {
				mu.Lock()
				defer mu.Unlock()
				delivered[views] = a.Value()
			})
		}
		for _, next := range []string{"s1", "s1 s2", "s1"} {
			synctest.Wait()
			mu.Lock()
			members = next
			close(changed)
			changed = make(chan struct{})
			mu.Unlock()
			time.Sleep(time.Second)
			synctest.Wait()
			for i, views := range agents {
				if delivered[views] != next {
					t.Errorf("agent %d has %q, want %q", i, delivered[views], next)
				}
			}
		}
	})
}
