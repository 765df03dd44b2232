package view_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

func TestStaleIfError(t *testing.T) {
	for name, row := range map[string]struct {
		limit, maxStale, outage time.Duration
		served                  bool
	}{
		"within the limit": {time.Hour, 0, time.Minute, true},
		"not requested":    {0, 0, time.Minute, false},
		"too old":          {time.Second, time.Hour, time.Minute, false},
		"beyond max_stale": {time.Hour, time.Second, time.Minute, false},
		"token expired":    {3 * time.Hour, 0, 2 * time.Hour, false},
	} {
		withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
			tokens := &aclstore.RemoteResolver{TTL: time.Minute, Context: t.Context(), Fetch: func(context.Context, string) (*aclstore.Resolution, error) {
				return &aclstore.Resolution{Policies: []*aclstore.Policy{{Rules: `key "a" { policy = "read" }`}}, Left: time.Hour}, nil
			}}
			s.views.Resolve = tokens.Resolve
			opts := view.Options{StaleIfError: row.limit, ReadOptions: state.ReadOptions{MaxStale: row.maxStale}}
			must(s.agentRead(t.Context(), "a", opts))
			s.link.disconnect()
			time.Sleep(row.outage)
			a, err := s.agentRead(t.Context(), "a", opts)
			if (err == nil) != row.served || (row.served && (value(a) != "1" || !a.Hit || a.LastContact.Round(time.Second) != row.outage)) {
				t.Errorf("%s: %q, %+v, %v", name, value(a), a.ReadMeta, err)
			}
			opts.Token = "other"
			if _, err := s.agentRead(t.Context(), "a", opts); !errors.Is(err, errDisconnected) {
				t.Errorf("%s, another token: %v", name, err)
			}
		})
	}
}

func TestStaleIfErrorAfterDenial(t *testing.T) {
	for _, mode := range []state.Consistency{state.Default, state.Stale} {
		for _, denial := range []error{acl.ErrNotFound, rpc.Errorf(rpc.PermissionDenied, "denied")} {
			withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
				opts := view.Options{StaleIfError: time.Hour, ReadOptions: state.ReadOptions{Consistency: mode}}
				s.second.Resolve = func(context.Context, string) (acl.Authorizer, error) { return nil, denial }
				for i, server := range []int{0, 1, 0} {
					s.link.reconnect(server)
					time.Sleep(time.Minute)
					_, before := s.agentRead(t.Context(), "a", opts)
					s.link.disconnect()
					time.Sleep(time.Minute)
					_, during := s.agentRead(t.Context(), "a", opts)
					if allowed := server == 0; (before == nil) != allowed || (during == nil) != allowed {
						t.Errorf("mode %v, %v, step %d: %v before the outage, %v during it", mode, denial, i, before, during)
					}
				}
			})
		}
	}
}

// Returning the caller's own result at once would make it repeat the query without a pause.
func TestStaleIfErrorKeepsBlocking(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		opts := view.Options{StaleIfError: time.Hour}
		opts.MinIndex = must(s.agentRead(t.Context(), "a", opts)).Result.Index()
		s.link.disconnect()
		s.put(t, "a", "2")
		later(time.Minute, func() { s.link.reconnect(0) })
		if a, err := s.agentRead(t.Context(), "a", opts); value(a) != "2" || a.Hit {
			t.Errorf("%q, %+v, %v", value(a), a.ReadMeta, err)
		}
	})
}

func TestStaleIfErrorOnServerWithoutLeader(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.views.Log = &leaderless{s.log, func() time.Duration { return time.Minute }}
		for limit, want := range map[time.Duration]error{0: state.ErrNoLeader, time.Second: state.ErrNoLeader, time.Hour: nil} {
			a, err := view.Read(t.Context(), s.views, kv.GetQuery, &view.Options{StaleIfError: limit}, kv.Get{Key: "a"})
			if !errors.Is(err, want) || (err == nil && (value(a) != "1" || !a.Hit || a.LastContact != time.Minute)) {
				t.Errorf("limit %s: %q, %+v, %v", limit, value(a), a.ReadMeta, err)
			}
		}
	})
}
