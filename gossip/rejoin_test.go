package gossip

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// After a simultaneous restart, four members first rejoin as two separate pairs.
func TestRejoinMergesSplitGroups(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()}
	simulate(t, func(s *sim) {
		start := func(i int) *Pool { return s.start(i, func(c *Config) { c.DataDir = dirs[i] }) }
		for i := range dirs {
			if p := start(i); i > 0 {
				s.join(p, 0)
			}
		}
		s.until(time.Minute, "the pool has converged", all(s.pools, func(p *Pool) bool { return alive(p) == 4 }))
		time.Sleep(time.Second)
		for i, p := range s.pools {
			s.net.PowerOff(simHost(i))
			p.Stop()
		}
		s.pools = nil
		s.net.Partition([]string{simHost(0), simHost(1)}, []string{simHost(2), simHost(3)})
		for i := range dirs {
			start(i)
		}
		s.until(time.Minute, "the pairs have formed", all(s.pools, func(p *Pool) bool { return alive(p) == 2 }))
		time.Sleep(30 * time.Second) // until serf's own rejoin has given up
		s.net.HealAll()
		s.until(5*time.Minute, "the pool has converged again", all(s.pools, func(p *Pool) bool { return alive(p) == 4 }))
	})
}

func TestReadMembers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "local.snapshot")
	if got, err := readMembers(path, false); err != nil || len(got) != 0 {
		t.Error(got, err)
	}
	text := "alive: gone 10.0.0.9:8301\nleave\nalive: a 10.0.0.1:8301\nclock: 5\nalive: b c [fd00::1]:8301\nalive: a 10.0.0.2:8301\nalive: d 10.0.0.3:8301\n" +
		"not-alive: d\n# no: member\nalive:\nalive: x\nalive: half 10.0."
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"a": "10.0.0.2:8301", "b c": "[fd00::1]:8301"}
	got, err := readMembers(path, false)
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
	want["gone"] = "10.0.0.9:8301"
	got, err = readMembers(path, true)
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
	if _, err := readMembers(t.TempDir(), false); err == nil {
		t.Error("a directory was read")
	}
}

// An agent killed in a quiet cluster rejoins even if serf never flushed its snapshot. An agent that left does not.
func TestRejoinWithoutSerfSnapshot(t *testing.T) {
	dir := t.TempDir()
	simulate(t, func(s *sim) {
		s.start(1, nil)
		start := func() *Pool { return s.start(2, func(c *Config) { c.DataDir = dir }) }
		s.join(start(), 1)
		time.Sleep(2 * rejoinWriteDelay)
		before, err := readMembers(filepath.Join(dir, "serf", "local.members"), false)
		if diff := cmp.Diff(map[string]string{"node1": simAddr(1).String(), "node2": simAddr(2).String()}, before); diff != "" || err != nil {
			t.Error(diff, err)
		}
		p := s.pools[len(s.pools)-1]
		s.net.PowerOff(simHost(2))
		p.Stop()
		if err := os.Remove(filepath.Join(dir, "serf", "local.snapshot")); err != nil { // undo the flush by Stop
			t.Fatal(err)
		}
		p = start()
		s.until(time.Minute, "the agent has rejoined", func() bool { return alive(p) == 2 })
		if err := p.Leave(context.Background()); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * rejoinWriteDelay)
		if before, err := p.cfg.previousMembers(); err != nil || len(before) != 0 {
			t.Error("previous members after a leave:", before, err)
		}
	})
}

// Failed and missing members stay in the rejoin list across restarts. The other member has no data directory.
func TestRejoinListKeepsUnreachableMembers(t *testing.T) {
	for name, setup := range map[string]func(s *sim, start func() *Pool){
		"restarted while the peer was down": func(s *sim, start func() *Pool) {
			s.kill(1)
			s.kill(2)
			start()
			time.Sleep(2 * rejoinWriteDelay)
		},
		"peer had failed": func(s *sim, start func() *Pool) {
			p := s.pools[1]
			s.kill(1)
			s.until(time.Minute, "the failure is detected", func() bool { return statusOf(p, "node1") == StatusFailed })
			time.Sleep(2 * rejoinWriteDelay)
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			simulate(t, func(s *sim) {
				s.start(1, nil)
				start := func() *Pool {
					return s.start(2, func(c *Config) { c.DataDir, c.ReconnectTimeout = dir, 2*time.Hour })
				}
				s.join(start(), 1)
				time.Sleep(2 * rejoinWriteDelay)
				setup(s, start)
				s.kill(2)
				p := start()
				time.Sleep(time.Hour)
				if !p.Missing()["node1"] {
					t.Error("the peer is not reported missing")
				}
				time.Sleep(time.Hour)
				if missing := p.Missing(); len(missing) > 0 { // although the lone agent keeps trying
					t.Errorf("still missing after the reconnect timeout: %v", missing)
				}
				other := s.start(1, nil)
				s.until(10*time.Minute, "the members have rejoined", func() bool { return alive(p) == 2 && alive(other) == 2 })
			})
		})
	}
}

// An agent that was force-left and pruned is alive after it rejoins, and its next failure counts as a failure.
func TestRejoinAfterPrune(t *testing.T) {
	dir := t.TempDir()
	simulate(t, func(s *sim) {
		a, b := s.start(1, nil), s.start(2, nil)
		start := func() *Pool { return s.start(3, func(c *Config) { c.DataDir = dir }) }
		s.join(b, 1)
		s.join(start(), 1)
		time.Sleep(2 * rejoinWriteDelay)
		s.kill(3)
		s.until(time.Minute, "both detect the failure", func() bool { // pruning a live member would block serf
			return statusOf(a, "node3") == StatusFailed && statusOf(b, "node3") == StatusFailed
		})
		if err := a.ForceLeave(context.Background(), "node3", true); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		start()
		time.Sleep(20 * time.Second)
		for _, p := range []*Pool{a, b} {
			if got := statusOf(p, "node3"); got != StatusAlive {
				t.Errorf("status after the rejoin = %v", got)
			}
		}
		s.kill(3)
		s.until(time.Minute, "the member has failed", func() bool { return statusOf(a, "node3") == StatusFailed })
	})
}

// Previous members that do not respond must not delay the rejoin of one that does.
func TestRejoinDoesNotWaitForSilentMembers(t *testing.T) {
	const members = 8
	dir := t.TempDir()
	simulate(t, func(s *sim) {
		start := func() *Pool { return s.start(0, func(c *Config) { c.DataDir = dir }) }
		p := start()
		for i := 1; i <= members; i++ {
			s.join(s.start(i, nil), 0)
		}
		s.until(time.Minute, "the pool has converged", func() bool { return alive(p) == members+1 })
		time.Sleep(2 * rejoinWriteDelay)
		for i := 2; i <= members; i++ {
			s.kill(i)
		}
		for range 5 { // the order of the attempts is random
			s.kill(0)
			s.kill(1)
			s.start(1, nil) // it knows nobody, so it cannot be the one that reconnects
			if err := os.Remove(filepath.Join(dir, "serf", "local.snapshot")); err != nil {
				t.Fatal(err)
			}
			p = start()
			s.until(3*time.Second, "the agent has rejoined", func() bool { return statusOf(p, "node1") == StatusAlive })
		}
	})
}
