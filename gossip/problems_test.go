package gossip

import (
	"context"
	"encoding/base64"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/problem"
)

// tracked starts a pool with a problem tracker on host i.
func (s *sim) tracked(i int, change func(*Config)) *Pool {
	tracker := problem.NewTracker(slog.New(slog.DiscardHandler), problem.Kinds())
	s.t.Cleanup(tracker.Stop)
	return s.start(i, func(c *Config) {
		if c.Problems = tracker; change != nil {
			change(c)
		}
	})
}

func reports(p *Pool, code problem.Code, text string) bool {
	return slices.ContainsFunc(p.cfg.Problems.List(), func(q problem.Problem) bool { return q.Code == code && strings.Contains(q.Error, text) })
}

// requireNoProblems fails if one of the pools lists a problem within a duration.
func (s *sim) requireNoProblems(d time.Duration, pools ...*Pool) {
	s.t.Helper()
	for start := time.Now(); time.Since(start) < d; time.Sleep(time.Second / 2) {
		for _, p := range pools {
			if list := p.cfg.Problems.List(); len(list) > 0 {
				s.t.Fatalf("%s reports %+v", p.cfg.NodeName, list)
			}
		}
	}
}

func TestRefusalsAreReported(t *testing.T) {
	key := func(letter string) func(*Config) {
		return func(c *Config) {
			c.Encryption.Key = base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32)))
		}
	}
	for _, row := range []struct {
		listener, joiner func(*Config)
		want             string
	}{
		{key("a"), key("b"), "no installed keys"},
		{key("a"), nil, "remote state is not encrypted"},
		{nil, key("b"), "encryption is not configured"},
		{nil, func(c *Config) { c.Tags.Datacenter = "dc2" }, `part of datacenter "dc2"`},
		{server("one"), server("two"), "part of cluster two"},
		{nil, func(c *Config) { c.Tags.ID = "id-1" }, "is already used by"},
	} {
		simulate(t, func(s *sim) {
			listener := s.tracked(1, row.listener)
			if _, err := s.start(2, row.joiner).Join(context.Background(), []string{simAddr(1).String()}); err == nil {
				s.t.Fatalf("%s: joined", row.want)
			}
			s.until(time.Second, row.want, func() bool { return reports(listener, problem.GossipRefused, row.want) })
			time.Sleep(6 * time.Minute)
			s.requireNoProblems(time.Second, listener)
		})
	}
}

func TestBlockedUDPIsReported(t *testing.T) {
	simulate(t, func(s *sim) {
		a, b := s.tracked(1, nil), s.tracked(2, nil)
		s.join(b, 1)
		s.net.BlockUDP(simHost(1), simHost(2))
		s.requireNoProblems(2*time.Second, a, b)
		s.until(20*time.Second, "the report", func() bool { return reports(b, problem.GossipUDPFailed, "advertises 10.0.0.2:8301") })
		s.kill(1)
		time.Sleep(35 * time.Second)
		s.requireNoProblems(time.Minute, b)
	})
}

func TestUnreachableAdvertiseAddressIsReported(t *testing.T) {
	simulate(t, func(s *sim) {
		a, b := s.tracked(1, server("one")), s.tracked(2, func(c *Config) { c.AdvertiseAddr = "172.17.0.1" })
		client := s.tracked(3, nil)
		s.join(client, 1)
		s.join(b, 1)
		s.until(3*time.Minute, "the agent's report", func() bool { return reports(b, problem.AgentSuspected, "advertises 172.17.0.1:8301") })
		s.until(3*time.Minute, "the other's report", func() bool { return reports(a, problem.MemberFlapping, "172.17.0.1:8301") })
		s.requireNoProblems(3*time.Minute, client)
	})
}

// A client with a bad link suspects the healthy agents, and fails their probes.
func TestLossyClientCausesNoAlertAndIsNamed(t *testing.T) {
	simulate(t, func(s *sim) {
		p := s.tracked(1, server("one"))
		for range 10 {
			p.problems.observeLine("memberlist: Refuting a suspect message (from: lossy)")
			p.problems.observeLine("memberlist: Suspect lossy has failed, no acks received")
			time.Sleep(31 * time.Second)
		}
		counts := map[problem.Code]int{}
		p.cfg.Problems.Gauges(func(k problem.Kind, n int) {
			if counts[k.Code] = n; k.NeedsAction {
				t.Errorf("%s alerts on a healthy server", k.Code)
			}
		})
		if counts[problem.AgentSuspected] != 1 || counts[problem.MemberFlapping] != 1 {
			t.Errorf("the root causes are %v", counts)
		}
	})
}

func TestCloneThatJoinedIsReportedOnBothHosts(t *testing.T) {
	for stopped := range 2 {
		simulate(t, func(s *sim) {
			other, original := s.tracked(1, nil), s.tracked(2, nil)
			s.join(original, 1)
			s.net.Cut(simHost(2), simHost(3))
			clone := s.tracked(3, func(c *Config) { c.NodeName, c.Tags.ID = "node2", "id-2" })
			s.join(clone, 1)
			time.Sleep(time.Minute) // the clone's broadcasts are spent
			s.net.HealAll()
			both := func() bool {
				return reports(original, problem.DuplicateNode, "agent at 10.0.0.3:8301 both") && reports(clone, problem.DuplicateNode, "agent at 10.0.0.2:8301 both")
			}
			s.until(45*time.Second, "both report", both)
			if time.Sleep(10 * time.Minute); !both() || alive(other) != 2 || alive(clone) != 2 {
				s.t.Fatalf("reported: %t, members: %v", both(), other.Members())
			}
			s.kill(2 + stopped)
			s.until(15*time.Second, "the report ends", func() bool { return !reports([]*Pool{clone, original}[stopped], problem.DuplicateNode, "") })
		})
	}
}

// Pings carry gossip, so a check for a duplicate would let a refused agent into the pool.
func TestAgentWithATakenNameStaysAlone(t *testing.T) {
	simulate(t, func(s *sim) {
		s.tracked(1, nil)
		s.join(s.tracked(2, nil), 1)
		refused := s.tracked(3, func(c *Config) { c.NodeName = "node2" })
		if _, err := refused.Join(context.Background(), []string{simAddr(1).String()}); err == nil {
			s.t.Fatal("joined")
		}
		for host := 4; host < 10; host++ {
			s.join(s.start(host, nil), 2)
			if time.Sleep(2900 * time.Millisecond); len(refused.Members()) != 1 {
				s.t.Fatalf("the refused agent lists %d members", len(refused.Members()))
			}
		}
		if reports(refused, problem.DuplicateNode, "") {
			s.t.Error("the refused agent pings the member")
		}
	})
}

func TestRestartsAndFailuresAreNoProblem(t *testing.T) {
	for _, host := range []int{3, 9} { // the old address, and a new one
		for _, absent := range []time.Duration{0, 4 * time.Second, 14 * time.Second, 5 * time.Minute} {
			simulate(t, func(s *sim) {
				a, b := s.tracked(1, server("one")), s.tracked(2, nil)
				s.join(b, 1)
				s.join(s.start(3, nil), 1)
				s.requireNoProblems(10*time.Second, a, b)
				s.kill(3)
				s.requireNoProblems(absent, a, b)
				restarted := s.tracked(host, func(c *Config) { c.NodeName, c.Tags.ID = "node3", "id-3" })
				s.join(restarted, 1)
				s.requireNoProblems(2*time.Minute, a, b, restarted)
			})
		}
	}
}
