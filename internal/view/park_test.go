package view_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

func TestParkedResultOrdersStaleReads(t *testing.T) {
	eachStaleRead(t, func(t *testing.T, s *cluster, opts view.Options) {
		s.put(t, "a", "2")
		must(s.agentRead(t.Context(), "a", view.Options{}))
		old, n := s.addServer(t, "1")
		old.views.Log = restarted{old.log}
		s.link.switchTo(n)
		time.Sleep(time.Hour)
		if a, err := s.agentRead(t.Context(), "a", opts); value(a) != "2" || a.Result.Index() != 11 || a.LastContact < 59*time.Minute {
			t.Errorf("%q, %v", value(a), err)
		}
	})
}

func TestParkedResultServesOnlyCachedReadsInAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		opts   view.Options
		served bool
	}{
		"default": {}, "stale": {opts: stale}, "stale blocking": {opts: staleBlocking},
		"cached": {cached, true}, "stale cached": {staleCached, true}, "cached blocking": {view.Options{Cached: true, MinIndex: 1}, true},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
				must(s.agentRead(t.Context(), "a", view.Options{}))
				s.link.disconnect()
				time.Sleep(time.Hour)
				a, err := s.agentRead(t.Context(), "a", c.opts)
				if c.served && (err != nil || value(a) != "1") || !c.served && !errors.Is(err, errDisconnected) {
					t.Errorf("%q, %v", value(a), err)
				}
			})
		})
	}
}

func TestParkedResultServesUntilItsTokenExpires(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		tokens := &aclstore.RemoteResolver{TTL: time.Minute, Context: t.Context(), Fetch: func(context.Context, string) (*aclstore.Resolution, error) {
			return &aclstore.Resolution{Policies: []*aclstore.Policy{{Rules: `key "a" { policy = "read" }`}}, Left: time.Hour}, nil
		}}
		s.views.Resolve = tokens.Resolve
		must(s.agentRead(t.Context(), "a", view.Options{}))
		s.link.disconnect()
		time.Sleep(59 * time.Minute)
		if _, err := s.agentRead(t.Context(), "a", view.Options{}); !errors.Is(err, errDisconnected) { // parks it again
			t.Errorf("plain read: %v", err)
		}
		if _, err := s.agentRead(t.Context(), "a", view.Options{Header: rpc.Header{Token: "other"}, Cached: true}); !errors.Is(err, errDisconnected) {
			t.Errorf("another token: %v", err)
		}
		if a, err := s.agentRead(t.Context(), "a", cached); value(a) != "1" {
			t.Errorf("before token expiry: %q, %v", value(a), err)
		}
		time.Sleep(2 * time.Minute)
		if a, err := s.agentRead(t.Context(), "a", cached); !errors.Is(err, errDisconnected) {
			t.Errorf("after token expiry: %q, %v", value(a), err)
		}
	})
}

// Reads of equal size take each other's place, so an error in the count would add up.
func TestParkingRacesEviction(t *testing.T) {
	withCluster(t, view.Config{MaxEntries: 8}, func(t *testing.T, s *cluster) {
		var readers sync.WaitGroup
		for reader := range 8 {
			readers.Go(func() {
				for i := range 500 {
					h := rpc.Header{Token: fmt.Sprint(i % 3)}
					must(s.agentRead(t.Context(), fmt.Sprint((i+reader)%4), view.Options{Header: h}))
					time.Sleep(2 * time.Second)
				}
			})
		}
		readers.Wait()
		if n, bytes := s.agent.Size(); n < 1 || n > 16 || bytes < 1000*n || bytes > 2500*n {
			t.Errorf("%d results in %d bytes", n, bytes)
		}
	})
}
