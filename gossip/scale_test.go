//go:build e2e

package gossip

import (
	"context"
	"flag"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"lictor/gossip/broadcast"
)

var simMembers = flag.Int("members", 1000, "members of the pool in TestScale")

// joinPause is the time between two joins while the pool grows.
const joinPause = 50 * time.Millisecond

// eventRecorder records when each pool receives selected member events.
type eventRecorder struct {
	*sim
	mu         sync.Mutex             // guards the fields below
	received   map[string][]time.Time // by watched "event member" key
	watchStart time.Time
}

// record consumes p's events until the pool stops.
func (c *eventRecorder) record(p *Pool) {
	for e := range p.Events() {
		if e.Member.Name == p.cfg.memberName() {
			continue
		}
		key := e.Type.String() + " " + e.Member.Name
		c.mu.Lock()
		if times, ok := c.received[key]; ok {
			c.received[key] = append(times, time.Now())
		}
		c.mu.Unlock()
	}
}

// watch starts recording the event with the given key.
func (c *eventRecorder) watch(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.received[key], c.watchStart = nil, time.Now()
}

// times returns the sorted times at which pools received an event.
func (c *eventRecorder) times(key string) []time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	times := slices.Clone(c.received[key])
	slices.SortFunc(times, time.Time.Compare)
	return times
}

// spread waits until n pools have received an event. It returns the first, median and last delay since watch.
func (c *eventRecorder) spread(key string, n int, limit time.Duration) (first, middle, last time.Duration) {
	c.t.Helper()
	c.until(limit, key, func() bool { return len(c.times(key)) >= n })
	times := c.times(key)
	return times[0].Sub(c.watchStart), times[n/2].Sub(c.watchStart), times[n-1].Sub(c.watchStart)
}

// TestScale measures how long a join and a failure take to reach 1,000 members, and logs the results next to the SWIM and Lifeguard
// model. The pool grows with a retransmit multiplier of 1 and relies on push/pull for the rest, which saves most of the
// quadratic work. The measurements use the default, and include a user event that is sent right after the join.
func TestScale(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(150))
	wall := time.Now()
	var heap runtime.MemStats
	n := *simMembers
	simulate(t, func(s *sim) {
		c := &eventRecorder{sim: s, received: map[string][]time.Time{}}
		startPool := func(i, retransmitMult int) *Pool {
			p := s.start(i, func(cfg *Config) { cfg.Tuning.RetransmitMult = retransmitMult })
			go c.record(p)
			return p
		}
		start := time.Now()
		for i := range n {
			p := startPool(i, 1)
			if i > 0 {
				s.join(p, i/2)
			}
			time.Sleep(joinPause)
		}
		s.until(10*time.Minute, "the pool has converged", all(s.pools, func(p *Pool) bool { return p.NumMembers() == n }))
		t.Logf("%d members joining %v apart converged %.1f s after the last join",
			n, joinPause, time.Since(start).Seconds()-(joinPause*time.Duration(n)).Seconds())
		time.Sleep(2 * time.Minute) // let pending broadcasts drain
		runtime.GC()
		runtime.ReadMemStats(&heap)

		tuning := DefaultTuning(LAN)
		for _, p := range s.pools {
			queues, _ := broadcast.QueuesOf(p.instance.Load().serf)
			queues.SetRetransmitMult(broadcast.RetransmitMultFor(n))
		}
		rounds := math.Log(float64(n)) / math.Log(float64(tuning.GossipNodes+1))
		newcomer := simConfig(n).NodeName
		c.watch("join " + newcomer)
		p := startPool(n, 0)
		if joined, err := p.Join(context.Background(), []string{simAddr(n / 2).String()}); joined != 1 {
			t.Fatal(err)
		}
		if err := p.UserEvent("deploy", make([]byte, 400)); err != nil {
			t.Fatal(err)
		}
		first, middle, last := c.spread("join "+newcomer, n, time.Minute)
		t.Logf("a join: known to the first after %.2f s, to half after %.2f s, to all after %.2f s; model: log%d n = %.1f rounds of %v, %.2f s",
			first.Seconds(), middle.Seconds(), last.Seconds(), tuning.GossipNodes+1, rounds, tuning.GossipInterval,
			rounds*tuning.GossipInterval.Seconds())

		time.Sleep(5 * time.Second)
		for _, member := range s.pools {
			select {
			case <-member.UserEvents():
			default:
				t.Errorf("%s has not received the new member's user event", member.cfg.NodeName)
			}
		}

		victim := simConfig(n / 3).NodeName
		c.watch("fail " + victim)
		s.net.PowerOff(simHost(n / 3))
		first, middle, last = c.spread("fail "+victim, n, 5*time.Minute)
		probe := tuning.ProbeInterval.Seconds() * math.E / (math.E - 1)
		suspicion := float64(tuning.SuspicionMult) * math.Max(1, math.Log10(float64(n))) * tuning.ProbeInterval.Seconds()
		t.Logf("a failure: known to the first after %.2f s, to half after %.2f s, to all after %.2f s; model: probe %.2f s + ack %.2f s + suspicion %.2f s + broadcast %.2f s = %.2f s",
			first.Seconds(), middle.Seconds(), last.Seconds(), probe, tuning.ProbeInterval.Seconds(), suspicion,
			rounds*tuning.GossipInterval.Seconds(),
			probe+tuning.ProbeInterval.Seconds()+suspicion+rounds*tuning.GossipInterval.Seconds())
		if got := len(c.times("fail " + victim)); got != n {
			t.Errorf("%d members saw the failure, want %d", got, n)
		}
	})
	var use syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &use); err != nil {
		t.Fatal(err)
	}
	t.Logf("heap %d MiB (%d KiB a member), at most %d MiB resident; %.0f s of wall time, %.0f s of CPU; pid %d",
		heap.HeapAlloc>>20, int(heap.HeapAlloc>>10)/n, use.Maxrss>>10, time.Since(wall).Seconds(), cpu().Seconds(), os.Getpid())
}
