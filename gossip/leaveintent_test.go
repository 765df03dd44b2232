package gossip

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/serf/serf"

	"lictor/gossip/validate"
	"lictor/internal/test/kit/fakenet"
	"lictor/internal/test/kit/gossipmsg"
	"lictor/internal/test/kit/tier"
)

// A leaveScenario lets members of a pool leave in turn, each with 30% packet loss in both directions.
type leaveScenario struct {
	kind         Kind
	size         int
	runs, leaves int // leaves is per run
}

// A leaveResult holds what the remaining members saw.
type leaveResult struct {
	mu       sync.Mutex // guards the fields below
	started  map[string]time.Time
	delays   []time.Duration // from the start of a leave until a member listed it as left
	failures int             // times that a member listed it as failed
}

func (r *leaveResult) observe(p *Pool) {
	for e := range p.Events() {
		r.mu.Lock()
		if start, leaving := r.started[e.Member.Name]; leaving && e.Member.Name != p.cfg.memberName() {
			switch e.Type {
			case MemberLeave:
				r.delays = append(r.delays, time.Since(start))
			case MemberFail:
				r.failures++
			}
		}
		r.mu.Unlock()
	}
}

func (r *leaveResult) median() time.Duration {
	slices.Sort(r.delays)
	return r.delays[len(r.delays)/2]
}

func (c leaveScenario) formPool(s *sim) {
	var configure func(*Config)
	if c.kind == WAN {
		configure = wanServer("dc1", "")
		s.net.Latency(40 * time.Millisecond)
	}
	for i := range c.size {
		p := s.start(i, configure)
		if i > 0 {
			s.join(p, 0)
		}
	}
	s.until(10*time.Minute, "the pool has converged", all(s.pools, func(p *Pool) bool { return p.table.Counts().Live == c.size }))
	time.Sleep(time.Duration(3+c.size/4) * time.Second) // for the broadcasts about the joins
}

func (c leaveScenario) run(t *testing.T, leave func(*Pool) error) *leaveResult {
	result := &leaveResult{}
	for seed := range uint64(c.runs) {
		result.started = map[string]time.Time{}
		simulate(t, func(s *sim) {
			s.net = fakenet.New(seed)
			c.formPool(s)
			for _, p := range s.pools {
				go result.observe(p)
			}
			for i := c.size - 1; i >= c.size-c.leaves; i-- {
				time.Sleep(time.Duration(seed*37) * time.Millisecond % time.Second) // out of step with gossip
				leaving := s.pools[i]
				name := leaving.cfg.memberName()
				s.net.Loss(simHost(i), 0.3)
				result.mu.Lock()
				result.started[name] = time.Now()
				result.mu.Unlock()
				if err := leave(leaving); err != nil {
					s.t.Fatal(err)
				}
				s.kill(i)
				s.until(5*time.Minute, "all list it as left", all(s.pools, func(p *Pool) bool {
					m, _ := p.Member(name)
					return m.Status == StatusLeft
				}))
			}
		})
	}
	return result
}

func TestLeaveIsQuickAndNoFailureDespiteLoss(t *testing.T) {
	tier.Long(t)
	for _, c := range []struct {
		leaveScenario
		limit       time.Duration
		maxFailures int
	}{
		{leaveScenario{LAN, 3, 20, 1}, 600 * time.Millisecond, 0},
		{leaveScenario{LAN, 12, 10, 2}, 800 * time.Millisecond, 0},
		{leaveScenario{LAN, 40, 1, 10}, time.Second, 0},
		// One round of WAN gossip sends all copies of the intent, so the departure can precede most of the direct packets.
		{leaveScenario{WAN, 9, 10, 2}, 1500 * time.Millisecond, 2},
	} {
		t.Run(fmt.Sprint(c.kind, "/", c.size), func(t *testing.T) {
			got := c.run(t, func(p *Pool) error { return p.Leave(context.Background()) })
			if got.failures > c.maxFailures || got.median() > c.limit {
				t.Errorf("%d failures, and a median of %s until a member knew; want at most %d and %s", got.failures, got.median(), c.maxFailures, c.limit)
			}
		})
	}
}

func TestLeaveIntentPrecedesGossip(t *testing.T) {
	simulate(t, func(s *sim) {
		s.cluster(6, nil)
		time.Sleep(5 * time.Second)
		left := make(chan error, 1)
		go func() { left <- s.pools[0].Leave(s.t.Context()) }()
		time.Sleep(10 * time.Millisecond)
		if !all(s.pools, func(p *Pool) bool { return statusOf(p, "node0") == StatusLeaving })() {
			s.t.Error("not all members have the intent")
		}
		if err := <-left; err != nil {
			s.t.Error(err)
		}
	})
}

// Among thousands of members, only gossip brings the intent to all of them, so the departure must wait for it.
func TestDepartureWaitsForGossipInLargePool(t *testing.T) {
	for members, hastened := range map[int]bool{1000: true, 2000: false} {
		simulate(t, func(s *sim) {
			p := s.start(1, nil)
			standIns := serveStandIns(s.t, s.net.Host(simHost(2)), members, func(int) netip.AddrPort { return simAddr(3) })
			if _, err := p.Join(s.t.Context(), standIns); err != nil {
				s.t.Fatal(err)
			}
			p.instance.Load().queues.Load().Members.Reset() // the join's backlog would cause extra rounds
			time.Sleep(2 * time.Second)
			left := make(chan error, 1)
			go func() { left <- p.Leave(s.t.Context()) }()
			time.Sleep(500 * time.Millisecond)
			if got := statusOf(p, "node1"); (got == StatusLeft) != hastened {
				s.t.Errorf("%d members: the agent is %s after 500 ms", members, got)
			}
			if err := <-left; err != nil {
				s.t.Error(err)
			}
		})
	}
}

func TestForceLeaveIsQuick(t *testing.T) {
	simulate(t, func(s *sim) {
		s.cluster(12, nil)
		s.kill(11)
		everywhere := func(want Status) func() bool {
			return all(s.pools, func(p *Pool) bool { return statusOf(p, "node11") == want })
		}
		s.until(time.Minute, "the member has failed", everywhere(StatusFailed))
		start := time.Now()
		if err := s.pools[0].ForceLeave(s.t.Context(), "node11", false); err != nil {
			s.t.Fatal(err)
		}
		if elapsed := time.Since(start); elapsed > 400*time.Millisecond {
			s.t.Errorf("force-leave took %s", elapsed)
		}
		s.until(2*time.Second, "the member has left", everywhere(StatusLeft))
	})
}

// A member that is down can still be listed as alive, and must not get all copies of an intent.
func TestForceLeaveSpreadsBesideUndetectedFailure(t *testing.T) {
	for range 30 { // the choice of targets is random
		simulate(t, func(s *sim) {
			s.formPool(3, nil)
			s.kill(2)
			s.operatorForceLeave("node2", false)
			s.until(time.Second, "the other member has the intent", func() bool { return statusOf(s.pools[1], "node2") == StatusLeaving })
		})
	}
}

func TestStateSyncDoesNotCancelLeaveIntent(t *testing.T) {
	simulate(t, func(s *sim) {
		s.cluster(3, nil)
		time.Sleep(10 * time.Second)
		intent, err := nextLeaveIntent(s.pools[2].instance.Load().serf, "node2")
		if err != nil {
			s.t.Fatal(err)
		}
		early, late := s.pools[0].instance.Load().conf.MemberlistConfig.Delegate, s.pools[1].instance.Load().conf.MemberlistConfig.Delegate
		early.NotifyMsg(intent)
		late.MergeRemoteState(early.LocalState(false), false)
		late.NotifyMsg(intent)
		if got := statusOf(s.pools[1], "node2"); got != StatusLeaving {
			s.t.Errorf("the member is %s, want leaving", got)
		}
	})
}

func TestWithoutLeavingRetainsTheRestOfTheState(t *testing.T) {
	type pushPull struct {
		LTime        uint64
		StatusLTimes map[string]uint64
		LeftMembers  []string
	}
	for _, size := range []int{2, 16, 17, 300} { // msgpack's header of a map grows at 16 entries
		times := map[string]uint64{}
		var members []serf.Member
		for i := range size {
			name := fmt.Sprintf("%0*d", 1+i%40, i) // that of a string grows at 32 bytes
			times[name] = uint64(i * i)
			members = append(members, serf.Member{Name: name, Status: []serf.MemberStatus{serf.StatusLeaving, serf.StatusAlive, serf.StatusLeft}[i%3]})
		}
		state := gossipmsg.Encode(2, pushPull{7, times, []string{"gone"}})
		for i := 0; i < size; i += 3 {
			delete(times, members[i].Name)
		}
		var got pushPull
		if err := validate.Decode(withoutLeaving(state, members)[1:], &got); err != nil {
			t.Fatal(err)
		}
		if got.LTime != 7 || !maps.Equal(got.StatusLTimes, times) || !slices.Equal(got.LeftMembers, []string{"gone"}) {
			t.Errorf("%d members: got %+v, want the times %v", size, got, times)
		}
	}
}
