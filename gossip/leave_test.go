package gossip

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/serf/serf"
)

// A state sync that overtakes the leave intent makes serf discard the intent.
func TestLeaveSurvivesConcurrentStateSync(t *testing.T) {
	for size := 2; size <= 3; size++ {
		simulate(t, func(s *sim) {
			for i := range size {
				s.start(i, nil)
				if i > 0 {
					s.join(s.pools[i], 0)
				}
			}
			time.Sleep(10*time.Second + time.Millisecond)
			left := make(chan error)
			go func() { left <- s.pools[0].Leave(context.Background()) }()
			for s.pools[0].instance.Load().serf.State() == serf.SerfAlive {
				time.Sleep(time.Microsecond)
			}
			s.join(s.pools[1], 0)
			if err := <-left; err != nil {
				t.Fatal(err)
			}
			if err := s.pools[0].Stop(); err != nil {
				t.Fatal(err)
			}
			s.until(2*time.Minute, "the others see it left", all(s.pools[1:], func(p *Pool) bool { return statusOf(p, "node0") == StatusLeft }))
		})
	}
}

// A join ends by broadcasting a join intent, which cancels an earlier leave intent.
func TestLeaveSurvivesJoinInFlight(t *testing.T) {
	var delays []time.Duration
	for delay := time.Millisecond; delay < 2*time.Second; delay *= 3 {
		delays = append(delays, delay)
	}
	for delay := 205 * time.Millisecond; delay < 245*time.Millisecond; delay += time.Millisecond {
		delays = append(delays, delay) // the join may end when only the agent itself lists it as left
	}
	for _, delay := range delays {
		for _, size := range []int{2, 4} {
			simulate(t, func(s *sim) {
				leaving := s.start(0, nil)
				for i := 1; i < size; i++ {
					if s.start(i, nil); i > 1 {
						s.join(s.pools[i], 1)
					}
				}
				time.Sleep(10 * time.Second)
				s.net.Latency(delay)
				go func() { _, _ = leaving.Join(s.t.Context(), []string{simAddr(1).String(), simAddr(size - 1).String()}) }()
				for alive(leaving) == 1 {
					time.Sleep(time.Millisecond)
				}
				if err := errors.Join(leaving.Leave(s.t.Context()), leaving.Stop()); err != nil {
					s.t.Fatal(err)
				}
				s.until(2*time.Minute, fmt.Sprintf("%d others see it left, at a latency of %s", size-1, delay),
					all(s.pools[1:], func(p *Pool) bool { return statusOf(p, "node0") == StatusLeft }))
			})
		}
	}
}

// Serf refutes no intent during a leave, so a prune erases the agent from its own member list.
func TestLeaveSurvivesPrune(t *testing.T) {
	simulate(t, func(s *sim) {
		leaving := s.start(0, nil)
		s.join(s.start(1, nil), 0)
		time.Sleep(10 * time.Second)
		left := make(chan error)
		go func() { left <- leaving.Leave(s.t.Context()) }()
		// To prune a member that is still leaving, serf sleeps with a lock held, which stops fake time.
		s.until(time.Minute, "both list it as left", all(s.pools, func(p *Pool) bool { return statusOf(p, "node0") == StatusLeft }))
		if err := errors.Join(leaving.ForceLeave(s.t.Context(), "node0", true), <-left); err != nil {
			s.t.Fatal(err)
		}
		if m, ok := leaving.Local(); ok {
			s.t.Errorf("the pruned agent is %s", m.Status)
		}
	})
}
