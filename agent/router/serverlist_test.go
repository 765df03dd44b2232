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
	return gossip.Member{Name: fmt.Sprintf("s%d", i), Addr: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), Status: gossip.StatusAlive, Ours: true,
		Meta: gossip.Tags{Server: true, ID: fmt.Sprintf("id-%d", i), Ports: gossip.Ports{Server: 8300}}}
}

func nowhere(string) time.Duration { return 0 }

func TestServerListFollowsServers(t *testing.T) {
	r := newServerList("me", nowhere)
	client := serverMember(9)
	client.Meta.Server = false
	foreign := serverMember(8)
	foreign.Ours = false
	r.Set([]gossip.Member{serverMember(1), client, foreign})
	if all := r.All(); len(all) != 1 || all[0] != (rpc.Target{ID: "id-1", Address: "10.0.0.1:8300"}) {
		t.Fatalf("%v", all)
	}
	changed := r.Changed()
	r.Update(gossip.Event{Type: gossip.MemberJoin, Member: serverMember(2)})
	select {
	case <-changed:
	default:
		t.Error("a new server wakes nobody")
	}
	moved := serverMember(1)
	moved.Addr = netip.AddrFrom4([4]byte{10, 0, 1, 1})
	if gone := r.Update(gossip.Event{Type: gossip.MemberUpdate, Member: moved}); len(gone) != 1 || gone[0].Address != "10.0.0.1:8300" {
		t.Errorf("the old address is not given up: %v", gone)
	}
	if gone := r.Update(gossip.Event{Type: gossip.MemberFail, Member: moved}); len(gone) != 1 || gone[0].Address != "10.0.1.1:8300" {
		t.Errorf("%v", gone)
	}
	if _, ok := r.Find("id-1"); ok {
		t.Error("a server that failed is still asked")
	}
	if _, ok := r.Find("id-2"); !ok {
		t.Error("the other server is not found")
	}
}

// Many agents spread over the servers, and few move when a server comes.
func TestServerListSpreads(t *testing.T) {
	const agents = 3000
	count, moved := map[string]int{}, 0
	for i := range agents {
		r := newServerList(fmt.Sprintf("agent-%d", i), nowhere)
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

func TestServerListPrefersTheNear(t *testing.T) {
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
		r := newServerList("me", nowhere)
		var asked atomic.Int64
		var alive atomic.Bool
		r.probeAlive = func(rpc.Target) bool { asked.Add(1); return alive.Load() }
		r.Set([]gossip.Member{serverMember(1), serverMember(2)})
		first, _ := r.Best()
		r.markUnreachable(first.ID)
		second, _ := r.Best()
		if second == first || !r.isUnreachable(first.ID) {
			t.Errorf("%v is asked again at once", first)
		}
		for i, delay := range []time.Duration{minReprobeDelay, 2 * minReprobeDelay, 4 * minReprobeDelay} {
			time.Sleep(delay - time.Millisecond)
			r.markUnreachable(first.ID) // by a call that began before
			if synctest.Wait(); asked.Load() != int64(i) {
				t.Errorf("asked %d times, the last time after less than %s", asked.Load(), delay)
			}
			time.Sleep(time.Millisecond)
			if synctest.Wait(); asked.Load() != int64(i+1) {
				t.Errorf("not asked after %s", delay)
			}
			if best, _ := r.Best(); best != second {
				t.Errorf("%v is preferred, which is not there", best)
			}
		}
		time.Sleep(time.Second)
		r.markUnreachable(second.ID)
		if best, ok := r.Best(); !ok || best != first {
			t.Errorf("of two that failed, %v is asked, and not the one that failed first", best)
		}
		alive.Store(true)
		time.Sleep(8 * minReprobeDelay)
		synctest.Wait()
		if best, _ := r.Best(); best != first || r.isUnreachable(first.ID) || r.isUnreachable(second.ID) {
			t.Errorf("%v is preferred after both have come back", best)
		}
		alive.Store(false)
		asked.Store(0)
		r.markUnreachable(first.ID)
		r.Set([]gossip.Member{serverMember(2)})
		time.Sleep(maxReprobeDelay)
		if synctest.Wait(); asked.Load() > 0 || r.isUnreachable(first.ID) {
			t.Errorf("a server that is gone is asked %d times", asked.Load())
		}
	})
}
