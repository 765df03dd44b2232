package view_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

// restarted is the log of a server that serves stale reads from its last snapshot and has never heard from a leader.
type restarted struct{ state.Log }

func (restarted) ReadBarrier(_ context.Context, opts state.ReadOptions) (state.ReadMeta, error) {
	if opts.Consistency != state.Stale {
		return state.ReadMeta{}, state.ErrNoLeader
	}
	return state.ReadMeta{}, nil
}

// addServer adds a server with a state of its own, in which key "a" was set to each of values. It returns the server's
// number for the link.
func (s *cluster) addServer(t *testing.T, values ...string) (*testServer, int) {
	b := start(t, view.Config{})
	t.Cleanup(b.views.Stop)
	for _, v := range values {
		b.put(t, "a", v)
	}
	s.link.servers = append(s.link.servers, b.views)
	return b, len(s.link.servers) - 1
}

// restore replaces the state as a snapshot restore at a Raft index does.
func (b *testServer) restore(t *testing.T, snapshot []byte, index uint64) {
	file := must(os.Create(filepath.Join(t.TempDir(), "state")))
	defer file.Close()
	must(file.Write(snapshot))
	must(state.Stamp(file, index, nil))
	must(file.Seek(0, io.SeekStart))
	if err := b.log.DB().Restore(file); err != nil {
		t.Error(err)
	}
}

var (
	staleCached   = view.Options{ReadOptions: stale.ReadOptions, Cached: true}
	staleBlocking = view.Options{ReadOptions: stale.ReadOptions, MinIndex: 100, Wait: 20 * time.Second}
)

// eachStaleRead runs a test for each kind of stale read, with current servers and with those that send no Raft index.
func eachStaleRead(t *testing.T, test func(t *testing.T, s *cluster, opts view.Options)) {
	for name, opts := range map[string]view.Options{"plain": stale, "cached": staleCached, "blocking": staleBlocking} {
		for _, legacy := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/legacy=%t", name, legacy), func(t *testing.T) {
				withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
					s.link.legacy.Store(legacy)
					test(t, s, opts)
				})
			})
		}
	}
}

func TestRestartedServerDoesNotRewind(t *testing.T) {
	eachStaleRead(t, func(t *testing.T, s *cluster, opts view.Options) {
		s.put(t, "a", "2")
		must(s.agentRead(t.Context(), "a", opts))
		old, n := s.addServer(t, "1")
		old.views.Log = restarted{old.log}
		s.link.disconnect()
		s.link.reconnect(n)
		for range 20 {
			time.Sleep(time.Minute)
			if a, err := s.agentRead(t.Context(), "a", opts); value(a) != "2" || a.Result.Index() != 11 || a.LastContact < 59*time.Second {
				t.Fatalf("%q at %d, last contact %v, %v", value(a), a.Result.Index(), a.LastContact, err)
			}
		}
		opts.MaxStale = time.Second
		if a, err := s.agentRead(t.Context(), "a", opts); !errors.Is(err, state.ErrNoLeader) {
			t.Errorf("with max_stale: %q, %v", value(a), err)
		}
	})
}

func TestRebuiltClusterBecomesVisible(t *testing.T) {
	eachStaleRead(t, func(t *testing.T, s *cluster, opts view.Options) {
		s.put(t, "a", "2")
		s.put(t, "a", "3")
		must(s.agentRead(t.Context(), "a", opts))
		rebuilt, n := s.addServer(t, "new")
		s.link.disconnect()
		s.link.reconnect(n)
		for i, want := range []string{"new", "newer"} {
			time.Sleep(time.Second)
			if a, err := s.agentRead(t.Context(), "a", opts); value(a) != want || a.Result.Index() != uint64(13+i) {
				t.Errorf("%q at %d, %v; want %q", value(a), a.Result.Index(), err, want)
			}
			rebuilt.put(t, "a", "newer")
		}
	})
}

func TestRevokedTokenStaysRevoked(t *testing.T) {
	eachStaleRead(t, func(t *testing.T, s *cluster, opts view.Options) {
		must(s.agentRead(t.Context(), "a", opts))
		s.second.Resolve = func(context.Context, string) (acl.Authorizer, error) { return nil, acl.ErrNotFound }
		old, n := s.addServer(t, "1")
		old.views.Log = restarted{old.log}
		for _, server := range []int{1, n, n} {
			s.link.disconnect()
			s.link.reconnect(server)
			time.Sleep(time.Minute)
			if a, err := s.agentRead(t.Context(), "a", opts); !errors.Is(err, acl.ErrNotFound) {
				t.Fatalf("server %d: %q, %v", server, value(a), err)
			}
		}
		s.link.switchTo(0) // a restore has brought the token back
		if a, err := s.agentRead(t.Context(), "a", opts); value(a) != "1" {
			t.Errorf("with a leader that accepts the token: %v", err)
		}
	})
}

// A policy change does not move the query's index, so that index cannot order the results before and after it.
func TestRemovedPermissionStaysRemoved(t *testing.T) {
	eachStaleRead(t, func(t *testing.T, s *cluster, opts view.Options) {
		s.put(t, "policy", "deny")
		s.views.Resolve = func(context.Context, string) (acl.Authorizer, error) { return listOnly{acl.AllowAll()}, nil }
		old, n := s.addServer(t, "1")
		old.views.Log = restarted{old.log}
		for _, server := range []int{0, n} {
			s.link.disconnect()
			s.link.reconnect(server)
			time.Sleep(time.Minute)
			if a, err := view.Read(t.Context(), s.agent, kv.ListQuery, &opts, kv.List{Prefix: "a"}); err != nil || a.Result.Len() != 0 {
				t.Fatalf("server %d reveals the key, or fails: %v", server, err)
			}
		}
	})
}

// A lagging server first agrees with the cached value, and then applies a write that has long been overwritten.
func TestLaggingServerReplaysOldWrites(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.put(t, "b", "1")
		must(s.log.Apply(t.Context(), &kv.Delete{Key: "b"}))
		must(s.agentRead(t.Context(), "b", view.Options{}))
		old, n := s.addServer(t, "1")
		old.views.Log = restarted{old.log}
		s.link.switchTo(n)
		must(s.agentRead(t.Context(), "b", stale))
		old.put(t, "b", "1")
		if a, err := s.agentRead(t.Context(), "b", stale); value(a) != "" || err != nil {
			t.Errorf("the deleted key is %q, %v", value(a), err)
		}
	})
}

func TestRestoreIsVisibleWithoutALeader(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		var snapshot bytes.Buffer
		must(s.log.DB().Snapshot().WriteTo(&snapshot))
		s.put(t, "a", "2")
		must(s.agentRead(t.Context(), "a", stale))
		s.restore(t, snapshot.Bytes(), 20)
		s.second.Log = restarted{s.log}
		s.link.switchTo(1)
		if a, err := s.agentRead(t.Context(), "a", stale); value(a) != "1" || a.Result.Index() != 20 {
			t.Errorf("%q at %d, %v", value(a), a.Result.Index(), err)
		}
	})
}

func TestRelayDoesNotRewind(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		relay := view.New(view.Config{Log: s.log, Source: s.link, Datacenter: "dc2"})
		defer relay.Stop()
		view.Handle(relay, kv.GetQuery, (&kv.Service{}).Get)
		opts := stale
		opts.Datacenter = "dc1"
		s.put(t, "a", "2")
		old, n := s.addServer(t, "1")
		old.views.Log = restarted{old.log}
		for _, server := range []int{0, n, n} {
			s.link.switchTo(server)
			agent := view.New(view.Config{Source: newLink(relay), Datacenter: "dc2"})
			defer agent.Stop()
			view.Handle(agent, kv.GetQuery, (&kv.Service{}).Get)
			if a, err := view.Read(t.Context(), agent, kv.GetQuery, &opts, kv.Get{Key: "a"}); value(a) != "2" {
				t.Errorf("server %d: %q, %v", server, value(a), err)
			}
			time.Sleep(time.Minute)
			synctest.Wait()
		}
	})
}
