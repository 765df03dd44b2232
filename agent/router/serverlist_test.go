package router

import (
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/gossip"
	"lictor/internal/rpc"
)

// serverMember returns the gossip member of a live server.
func serverMember(i int) gossip.Member {
	return gossip.Member{Name: fmt.Sprintf("s%d", i), Addr: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), Status: gossip.StatusAlive, Recognized: true,
		Meta: gossip.Tags{Server: true, ID: fmt.Sprintf("id-%d", i), Ports: gossip.Ports{Server: 8300}}}
}

func noDistance(string) time.Duration { return 0 }

func TestServerListFollowsServers(t *testing.T) {
	r := newServerList("me", noDistance)
	client := serverMember(9)
	client.Meta.Server = false
	foreign := serverMember(8)
	foreign.Recognized = false
	r.Set([]gossip.Member{serverMember(1), client, foreign})
	if all := r.All(); len(all) != 1 || all[0] != (rpc.Target{ID: "id-1", Address: "10.0.0.1:8300"}) {
		t.Fatalf("%v", all)
	}
	changed := r.Changed()
	r.Update(gossip.Event{Type: gossip.MemberJoin, Member: serverMember(2)})
	select {
	case <-changed:
	default:
		t.Error("a new server did not notify waiters")
	}
	moved := serverMember(1)
	moved.Addr = netip.AddrFrom4([4]byte{10, 0, 1, 1})
	if gone := r.Update(gossip.Event{Type: gossip.MemberUpdate, Member: moved}); len(gone) != 1 || gone[0].Address != "10.0.0.1:8300" {
		t.Errorf("the old address was not removed: %v", gone)
	}
	if gone := r.Update(gossip.Event{Type: gossip.MemberFail, Member: moved}); len(gone) != 1 || gone[0].Address != "10.0.1.1:8300" {
		t.Errorf("%v", gone)
	}
	if _, ok := r.Find("id-1"); ok {
		t.Error("a failed server is still listed")
	}
	if _, ok := r.Find("id-2"); !ok {
		t.Error("the other server is not found")
	}
}

// Agents spread evenly over the servers, and few move when a server joins.
func TestServerListSpreads(t *testing.T) {
	const agents = 3000
	count, moved := map[string]int{}, 0
	for i := range agents {
		r := newServerList(fmt.Sprintf("agent-%d", i), noDistance)
		r.Set([]gossip.Member{serverMember(1), serverMember(2), serverMember(3)})
		before, _ := r.Best()
		count[before.ID]++
		r.Update(gossip.Event{Type: gossip.MemberJoin, Member: serverMember(4)})
		if after, _ := r.Best(); after != before {
			moved++
		}
	}
	for id, n := range count {
		if n < agents/3*8/10 || n > agents/3*12/10 {
			t.Errorf("%s has %d of %d agents", id, n, agents)
		}
	}
	if moved < agents/4*8/10 || moved > agents/4*12/10 {
		t.Errorf("%d of %d agents move to a fourth server", moved, agents)
	}
}

func TestServerListPrefersNearest(t *testing.T) {
	r := newServerList("me", func(name string) time.Duration {
		if name == "s2" {
			return time.Millisecond
		}
		return 20 * time.Millisecond
	})
	r.Set([]gossip.Member{serverMember(1), serverMember(2), serverMember(3)})
	if best, _ := r.Best(); best.ID != "id-2" {
		t.Errorf("%v", best)
	}
}

// An unreachable server is deprioritized and probed with backoff until it recovers.
func TestServerListReprobes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newServerList("me", noDistance)
		var probes atomic.Int64
		var alive atomic.Bool
		r.probeAlive = func(rpc.Target) bool { probes.Add(1); return alive.Load() }
		r.Set([]gossip.Member{serverMember(1), serverMember(2)})
		first, _ := r.Best()
		r.markUnreachable(first.ID)
		second, _ := r.Best()
		if second == first || !r.isUnreachable(first.ID) {
			t.Errorf("unreachable server %v is still preferred", first)
		}
		for i, delay := range []time.Duration{minReprobeDelay, 2 * minReprobeDelay, 4 * minReprobeDelay} {
			time.Sleep(delay - time.Millisecond)
			r.markUnreachable(first.ID) // by an RPC that started earlier
			if synctest.Wait(); probes.Load() != int64(i) {
				t.Errorf("probed %d times before the delay of %s had passed", probes.Load(), delay)
			}
			time.Sleep(time.Millisecond)
			if synctest.Wait(); probes.Load() != int64(i+1) {
				t.Errorf("not probed after %s", delay)
			}
			if best, _ := r.Best(); best != second {
				t.Errorf("unreachable server %v is preferred", best)
			}
		}
		time.Sleep(time.Second)
		r.markUnreachable(second.ID)
		if best, ok := r.Best(); !ok || best != first {
			t.Errorf("chose %v, want the server with the oldest failure", best)
		}
		alive.Store(true)
		time.Sleep(8 * minReprobeDelay)
		synctest.Wait()
		if best, _ := r.Best(); best != first || r.isUnreachable(first.ID) || r.isUnreachable(second.ID) {
			t.Errorf("%v is preferred after both have come back", best)
		}
		alive.Store(false)
		probes.Store(0)
		r.markUnreachable(first.ID)
		r.Set([]gossip.Member{serverMember(2)})
		time.Sleep(maxReprobeDelay)
		if synctest.Wait(); probes.Load() > 0 || r.isUnreachable(first.ID) {
			t.Errorf("a removed server was probed %d times", probes.Load())
		}
	})
}

func TestBestUntriedPutsUnreachableServersLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newServerList("me", noDistance)
		r.probeAlive, r.probeLeader = func(rpc.Target) bool { return true }, func(rpc.Target) bool { return true }
		r.Set([]gossip.Member{serverMember(1), serverMember(2), serverMember(3)})
		r.markUnreachable("id-1")
		time.Sleep(time.Millisecond)
		r.MarkLeaderless("id-2")
		var tried []rpc.Target
		for _, want := range []string{"id-3", "id-2", "id-1", ""} {
			next, found := r.BestUntried(tried)
			if next.ID != want || found != (want != "") {
				t.Errorf("after %v: got %v, %t, want %q", tried, next, found, want)
			}
			tried = append(tried, next)
		}
	})
}
