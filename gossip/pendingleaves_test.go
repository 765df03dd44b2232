package gossip

import (
	"context"
	"strconv"
	"testing"
	"time"
)

// formPool starts pools on the hosts 1 to n, and waits until their join intents have spread.
func (s *sim) formPool(n int, configure func(*Config)) {
	s.t.Helper()
	s.start(1, configure)
	for i := 2; i <= n; i++ {
		s.join(s.start(i, configure), 1)
	}
	// A member that misses a join learns of it in a push/pull, which a WAN pool does once a minute.
	s.until(5*time.Minute, "the pool has formed", all(s.pools, func(p *Pool) bool { return alive(p) == n }))
	time.Sleep(10 * time.Second)
}

// operatorForceLeave sends a request to the first pool, as the HTTP API does.
func (s *sim) operatorForceLeave(name string, prune bool) {
	s.t.Helper()
	s.pools[0].RememberForceLeave(name, prune)
	if err := s.pools[0].ForceLeave(context.Background(), name, prune); err != nil {
		s.t.Fatal(err)
	}
}

// expectSettled checks the status of a member in all pools, long after failure detection.
func (s *sim) expectSettled(name string, want Status) {
	s.t.Helper()
	time.Sleep(5 * time.Minute)
	for _, p := range s.pools {
		if got := statusOf(p, name); got != want {
			s.t.Errorf("%s lists %s as %v, want %v", p.cfg.NodeName, name, got, want)
		}
	}
}

func TestEarlyForceLeaveTakesEffectAfterTheFailure(t *testing.T) {
	for _, size := range []int{2, 3, 8} {
		for prune, want := range map[bool]Status{false: StatusLeft, true: StatusNone} {
			t.Run(strconv.Itoa(size)+"/"+want.String(), func(t *testing.T) {
				simulate(t, func(s *sim) {
					s.formPool(size, nil)
					s.kill(2)
					s.operatorForceLeave("node2", prune)
					s.operatorForceLeave("node2", false) // does not withdraw the prune
					s.expectSettled("node2", want)
				})
			})
		}
	}
}

func TestEarlyForceLeaveIsDropped(t *testing.T) {
	for _, c := range []struct {
		name string
		size int
		run  func(*sim)
	}{
		{"the node responds to a ping", 2, func(s *sim) {
			s.operatorForceLeave("node2", true)
			time.Sleep(time.Second)
			s.kill(2)
		}},
		{"the node refutes it", 3, func(s *sim) {
			s.net.BlockUDP(simHost(1), simHost(2))
			s.operatorForceLeave("node2", true)
			time.Sleep(3 * time.Second)
			s.kill(2)
		}},
		{"the node restarts", 2, func(s *sim) {
			s.kill(2)
			s.operatorForceLeave("node2", true)
			s.join(s.start(2, nil), 1)
			time.Sleep(3 * time.Second)
			s.kill(2)
		}},
		{"the node joins again after its failure", 2, func(s *sim) {
			s.kill(2)
			s.operatorForceLeave("node2", true)
			s.until(time.Minute, "the node has failed", func() bool { return statusOf(s.pools[0], "node2") == StatusFailed })
			s.join(s.start(2, nil), 1)
			s.until(time.Minute, "the node is alive", func() bool { return statusOf(s.pools[0], "node2") == StatusAlive })
			s.kill(2)
		}},
		{"the node outlasts failure detection", 2, func(s *sim) {
			s.net.BlockUDP(simHost(1), simHost(2)) // memberlist's own probes fall back to TCP
			s.operatorForceLeave("node2", true)
			time.Sleep(45 * time.Second)
			s.kill(2)
		}},
		{"the caller is not an operator", 2, func(s *sim) {
			s.kill(2)
			if err := s.pools[0].ForceLeave(context.Background(), "node2", true); err != nil {
				s.t.Fatal(err)
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(s *sim) {
				s.formPool(c.size, nil)
				c.run(s)
				s.expectSettled("node2", StatusFailed)
			})
		})
	}
}

func TestEarlyForceLeaveIsNotRememberedInTheWAN(t *testing.T) {
	simulate(t, func(s *sim) {
		s.formPool(2, wanServer("dc1", ""))
		s.kill(2)
		s.operatorForceLeave("node2.dc1", true)
		s.expectSettled("node2.dc1", StatusFailed)
	})
}

func TestPendingLeavesAreLimited(t *testing.T) {
	l := pendingLeaves{byName: map[string]*pendingLeave{}}
	for i := range maxPendingLeaves + 1 {
		if added := l.add(strconv.Itoa(i), &pendingLeave{}); added != (i < maxPendingLeaves) {
			t.Fatalf("request %d: added = %v", i, added)
		}
	}
	if !l.add("0", &pendingLeave{}) {
		t.Error("a full table refused a repeated request")
	}
}
