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
	for delay := time.Millisecond; delay < 2*time.Second; delay *= 3 {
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
