package view_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/retry"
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

func TestStaleIfErrorWithSilentServers(t *testing.T) {
	const latency = 5 * time.Second
	for name, row := range map[string]struct {
		opts view.Options
		want string
		took time.Duration
	}{
		"fallback":       {view.Options{StaleIfError: time.Hour}, "1", 2 * time.Second},
		"too old":        {view.Options{StaleIfError: time.Second}, "2", 2 * latency},
		"blocking query": {view.Options{StaleIfError: time.Hour, MinIndex: 1}, "2", 2 * latency},
	} {
		withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
			must(s.agentRead(t.Context(), "a", view.Options{}))
			s.put(t, "a", "2")
			time.Sleep(time.Minute)
			s.link.latency = latency
			start := time.Now()
			if a, err := s.agentRead(t.Context(), "a", row.opts); value(a) != row.want || time.Since(start) != row.took {
				t.Errorf("%s: %q after %s, %v", name, value(a), time.Since(start), err)
			}
			time.Sleep(3 * latency)
			s.link.disconnect()
			if a, err := s.agentRead(t.Context(), "a", view.Options{StaleIfError: time.Hour}); value(a) != "2" {
				t.Errorf("%s: the fetch did not continue: %q, %v", name, value(a), err)
			}
		})
	}
}

// A slowSource delays each fetch that needs an evaluation.
type slowSource struct {
	view.Source
	delay time.Duration
}

func (s slowSource) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	if !q.BarrierOnly {
		if err := retry.Sleep(ctx, s.delay); err != nil {
			return nil, err
		}
	}
	return s.Source.Fetch(ctx, q)
}

func TestStaleIfErrorWaitsForSlowRead(t *testing.T) {
	for _, datacenter := range []string{"", "dc1"} {
		withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
			slow := slowSource{newLink(s.views), 9 * time.Second}
			if datacenter == "" {
				s.agent.Source = slow
			} else { // through a server of another datacenter
				s.second.Datacenter, s.second.Source, s.agent.Datacenter = "dc2", slow, "dc2"
				s.link.switchTo(1)
			}
			opts := view.Options{Header: rpc.Header{Datacenter: datacenter}, StaleIfError: time.Hour}
			must(s.agentRead(t.Context(), "a", opts))
			s.put(t, "a", "2")
			if a, err := s.agentRead(t.Context(), "a", opts); value(a) != "2" || a.Hit {
				t.Errorf("datacenter %q: %q, %+v, %v", datacenter, value(a), a.ReadMeta, err)
			}
		})
	}
}

func TestFallbacksLeaveOneFetch(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		opts := view.Options{StaleIfError: time.Hour}
		must(s.agentRead(t.Context(), "a", opts))
		s.link.latency = time.Minute
		for range 10 {
			must(s.agentRead(t.Context(), "a", opts))
		}
		before := s.link.contents.Load()
		s.put(t, "a", "2")
		time.Sleep(5 * time.Minute)
		if n := s.link.contents.Load() - before; n != 1 {
			t.Errorf("%d fetches continued", n)
		}
	})
}

func TestLastKnownOnServerWithoutLeader(t *testing.T) {
	lastKnown := view.Options{Cached: true, LastKnown: true}
	with := func(mode state.ReadOptions, token string) view.Options {
		return view.Options{Cached: true, LastKnown: true, ReadOptions: mode, Header: rpc.Header{Token: token}}
	}
	for name, row := range map[string]struct {
		policy          string
		opts            view.Options
		stalled, served bool
	}{
		"without ACLs":      {opts: lastKnown, served: true},
		"extend-cache":      {policy: "extend-cache", opts: lastKnown, served: true},
		"deny":              {policy: acl.DownDeny, opts: lastKnown},
		"new token":         {policy: acl.DownAllow, opts: with(state.ReadOptions{}, "new")},
		"not over HTTP":     {opts: cached},
		"consistent":        {opts: with(state.ReadOptions{Consistency: state.Consistent}, "")},
		"beyond max_stale":  {opts: with(state.ReadOptions{Consistency: state.Stale, MaxStale: time.Second}, "")},
		"forwards its read": {opts: lastKnown, stalled: true},
	} {
		withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
			s.views.DownPolicy, s.views.Source = row.policy, s.link
			must(view.Read(t.Context(), s.views, kv.GetQuery, &lastKnown, kv.Get{Key: "a"}))
			s.views.Log = &leaderless{s.log, func() time.Duration { return time.Minute }}
			s.link.disconnect()
			s.views.SetStalled(row.stalled)
			a, err := view.Read(t.Context(), s.views, kv.GetQuery, &row.opts, kv.Get{Key: "a"})
			if (err == nil) != row.served || (row.served && (value(a) != "1" || !a.Hit || a.LastContact != time.Minute)) {
				t.Errorf("%s: %q, %+v, %v", name, value(a), a.ReadMeta, err)
			}
		})
	}
}
