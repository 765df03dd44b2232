package gossip

import (
	"context"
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
