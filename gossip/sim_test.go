package gossip

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"lictor/internal/test/kit/fakenet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// sim runs pools on a fake network in fake time.
type sim struct {
	t     *testing.T
	net   *fakenet.Network
	pools []*Pool
}

// simulate runs test in a synctest bubble and then stops its pools.
func simulate(t *testing.T, test func(*sim)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &sim{t: t, net: fakenet.New(1)}
		defer func() {
			for _, p := range s.pools {
				if err := p.Stop(); err != nil {
					t.Errorf("stop: %v", err)
				}
			}
			time.Sleep(2 * time.Minute) // let probes in flight time out before the fake clock stops
		}()
		test(s)
	})
}

func simAddr(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 8301)
}

func simHost(i int) string { return simAddr(i).Addr().String() }

func simConfig(i int) Config {
	return Config{
		NodeName: fmt.Sprintf("node%d", i),
		Tags:     Tags{Datacenter: "dc1", ID: fmt.Sprintf("id-%d", i), Build: "1.21.4:abc"},
		Logger:   slog.New(slog.DiscardHandler),
	}
}

// start starts a pool on host i.
func (s *sim) start(i int, change func(*Config)) *Pool {
	s.t.Helper()
	cfg := simConfig(i)
	cfg.Network = s.net.Host(simHost(i))
	cfg.BindAddr, cfg.BindPort = simHost(i), 8301
	if change != nil {
		change(&cfg)
	}
	p, err := New(cfg)
	if err != nil {
		s.t.Fatal(err)
	}
	if err := p.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.pools = append(s.pools, p)
	go func() { // as an agent's join loop does
		time.Sleep(2 * time.Second)
		for delay := 5 * time.Second; !p.Rejoin(); delay = min(2*delay, time.Minute) {
			time.Sleep(delay)
		}
	}()
	return p
}

// kill disconnects host i and stops its pool without a leave.
func (s *sim) kill(i int) {
	s.t.Helper()
	s.net.PowerOff(simHost(i))
	for at, p := range s.pools {
		if p.cfg.BindAddr == simHost(i) {
			if err := p.Stop(); err != nil {
				s.t.Error(err)
			}
			s.pools = slices.Delete(s.pools, at, at+1)
			return
		}
	}
	s.t.Fatalf("host %d runs no pool", i)
}

// join makes p join host i.
func (s *sim) join(p *Pool, i int) {
	s.t.Helper()
	if n, err := p.Join(context.Background(), []string{simAddr(i).String()}); n != 1 || err != nil {
		s.t.Fatalf("join: %d, %v", n, err)
	}
}

// until waits in fake time for a condition.
func (s *sim) until(limit time.Duration, desc string, cond func() bool) {
	s.t.Helper()
	for start := time.Now(); !cond(); {
		if time.Since(start) > limit {
			s.t.Fatalf("%s: not within %v", desc, limit)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// statusOf returns the status that p lists for a member.
func statusOf(p *Pool, name string) Status {
	for _, m := range p.Members() {
		if m.Name == name {
			return m.Status
		}
	}
	return StatusNone
}

func alive(p *Pool) int {
	n := 0
	for _, m := range p.Members() {
		if m.Status == StatusAlive {
			n++
		}
	}
	return n
}

func all(pools []*Pool, cond func(*Pool) bool) func() bool {
	return func() bool {
		for _, p := range pools {
			if !cond(p) {
				return false
			}
		}
		return true
	}
}
