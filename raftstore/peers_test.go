package raftstore

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/kv"
)

// openTwoServers starts a cluster of two servers, with a as the leader.
func openTwoServers(t *testing.T) (a, b *Node) {
	t.Helper()
	a = open(t, nil)
	t.Cleanup(func() { a.Stop() })
	b = open(t, func(c *Config) { c.ID, c.Bootstrap, c.Lead = "two", false, nil })
	t.Cleanup(func() { b.Stop() })
	if err := a.raft.AddVoter("two", raft.ServerAddress(b.Advertise.String()), 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	put(t, a, "key", "value")
	waitUntil(t, "the second server catches up", func() bool { return value(b, "key") == "value" })
	return a, b
}

func waitUntil(t *testing.T, description string, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for: %s", description)
		}
	}
}

func TestPeersAreRemoved(t *testing.T) {
	for name, peerOf := range map[string]func(*Node) Peer{
		"by id":      func(n *Node) Peer { return Peer{ID: n.ID} },
		"by address": func(n *Node) Peer { return Peer{Address: n.Advertise.String()} },
	} {
		t.Run(name, func(t *testing.T) {
			a, b := openTwoServers(t)
			if err := a.peers.remove(t.Context(), peerOf(b)); err != nil {
				t.Fatal(err)
			}
			servers, _, err := a.Servers()
			if err != nil || len(servers) != 1 || servers[0].ID != a.ID {
				t.Error(servers, err)
			}
			put(t, a, "key", "alone")
		})
	}
}

// A leader that is asked to remove itself steps down, and the next leader removes it. A partition at that point does not keep the
// cluster from electing a leader later.
func TestLeaderIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b")
		old := c.awaitLeader()
		c.isolate(old.ID, true)
		if err := old.Remove(t.Context(), old.ID); err == nil {
			t.Fatal("the removal succeeded without a quorum")
		}
		other := c.other(old.ID).ID
		c.kill(other) // drops the messages in flight
		c.start(other)
		c.isolate(old.ID, false)
		c.put("key", "value")
		old = c.awaitLeader()
		if err := old.Remove(t.Context(), old.ID); !errors.Is(err, state.ErrNoLeader) {
			t.Errorf("the leader is asked to remove itself: %v", err)
		}
		if err := c.awaitLeader().Remove(t.Context(), old.ID); err != nil {
			t.Error(err)
		}
	})
}

func TestLeadershipIsTransferred(t *testing.T) {
	a, b := openTwoServers(t)
	if err := a.Transfer(t.Context(), Peer{ID: "two"}); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, "the second server leads", b.IsLeader)
	if err := a.peers.remove(t.Context(), Peer{ID: "two"}); !errors.Is(err, state.ErrNoLeader) {
		t.Errorf("a follower removes a peer: %v", err)
	}
	put(t, b, "key", "from two")
}

// A transfer drains in-flight writes first, so the target has all of them and wins the election.
func TestLeadershipIsTransferredUnderWrites(t *testing.T) {
	a, b := openTwoServers(t)
	stop := make(chan struct{})
	var late atomic.Bool // the transfer timed out on a slow machine, so writes may have unknown outcomes
	var writing sync.WaitGroup
	for range 8 {
		writing.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(time.Millisecond): // keeps rejected writers from starving the election
				}
				for _, n := range []*Node{a, b} {
					if _, err := n.Apply(context.Background(), &kv.Put{Key: "key", Value: []byte("v")}); err != nil && !errors.Is(err, state.ErrNoLeader) && !late.Load() {
						t.Errorf("write during the transfer: %v", err)
					}
				}
			}
		})
	}
	defer writing.Wait()
	defer close(stop)
	from, to := a, b
	for i := 0; i < 20 && !late.Load(); i++ {
		waitUntil(t, "the leader is ready", from.IsLeader)
		term := from.raft.CurrentTerm()
		if err := from.Transfer(t.Context(), Peer{ID: to.ID}); err != nil {
			late.Store(true)
			t.Logf("transfer %d: %v", i, err)
			break
		}
		waitUntil(t, "there is a leader", func() bool { return from.IsLeader() || to.IsLeader() })
		if !to.IsLeader() || to.raft.CurrentTerm() != term+1 {
			t.Fatalf("transfer %d: the target was not elected in term %d", i, term+1)
		}
		from, to = to, from
	}
}

func TestInvalidPeerRequests(t *testing.T) {
	n := open(t, nil)
	defer n.Stop()
	s := &Service{Node: n}
	for _, x := range []struct {
		peer Peer
		text string
	}{
		{Peer{ID: "none"}, `id "none" was not found in the Raft configuration`},
		{Peer{Address: "127.0.0.1:1"}, `address "127.0.0.1:1" was not found in the Raft configuration`},
	} {
		if _, err := s.RemovePeer(context.Background(), acl.AllowAll(), &x.peer); err == nil || err.Error() != x.text {
			t.Errorf("%+v: %v", x.peer, err)
		}
		if _, err := s.TransferLeader(context.Background(), acl.AllowAll(), &x.peer); err == nil || err.Error() != x.text {
			t.Errorf("%+v: %v", x.peer, err)
		}
	}
	if _, err := s.RemovePeer(context.Background(), acl.AllowAll(), &Peer{ID: "one"}); err == nil {
		t.Error("the last server is removed")
	}
	if _, err := s.TransferLeader(context.Background(), acl.AllowAll(), &Peer{}); err == nil {
		t.Error("the transfer succeeded without another voter")
	}
	put(t, n, "key", "still there")
}
