package gossip

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"lictor/internal/test/kit/tier"
)

func TestKeyRotation(t *testing.T) {
	dirs := make([]string, 5)
	for i := range dirs {
		dirs[i] = t.TempDir()
	}
	simulate(t, func(s *sim) {
		i := 0
		s.cluster(5, func(c *Config) {
			encrypted(keyA, dirs[i])(c)
			i++
		})
		ctx, none := context.Background(), KeyOptions{}
		p := s.pools[1]
		s.net.Isolate(simHost(4))
		report, err := p.InstallKey(ctx, keyB, none)
		if err == nil || err.Error() != "4/5 nodes reported success" || report.NumResp != 4 {
			t.Errorf("with one member unreachable: %v, %+v", err, report)
		}
		s.net.HealAll()
		s.until(10*time.Minute, "the member is alive again", all(s.pools, func(p *Pool) bool { return alive(p) == 5 }))
		if report, err = p.ListKeys(ctx, none); err != nil {
			t.Error(err)
		}
		if diff := cmp.Diff(map[string]int{keyA: 5, keyB: 4}, report.Keys); diff != "" {
			t.Error(diff)
		}
		const notAll = "key is not installed on all members: install it first (4 of 5 members have it)"
		if report, err = p.UseKey(ctx, keyB, none); err == nil || err.Error() != notAll {
			t.Errorf("one member lacks the key: %v, %+v", err, report)
		}
		ring := s.pools[4].keys.ring
		if err := errors.Join(ring.AddKey(mustParseKey(keyB)), ring.UseKey(mustParseKey(keyB))); err != nil {
			t.Fatal(err)
		}
		const used = "key is still the primary key of some members: switch to another key first (1 of 5 members have it)"
		if report, err = p.RemoveKey(ctx, keyB, none); err == nil || err.Error() != used {
			t.Errorf("one member uses the key: %v, %+v", err, report)
		}
		for _, op := range []func(context.Context, string, KeyOptions) (KeyringReport, error){p.InstallKey, p.UseKey} {
			if report, err = op(ctx, keyB, none); err != nil {
				t.Fatalf("%v: %+v", err, report)
			}
		}
		if report, err = p.RemoveKey(ctx, keyA, none); err != nil {
			t.Fatalf("%v: %+v", err, report)
		}
		time.Sleep(5 * time.Minute)
		if !all(s.pools, func(p *Pool) bool { return alive(p) == 5 })() {
			t.Error("the pool split after the key rotation")
		}
	})
	for _, dir := range dirs {
		ring, err := readKeyring(filepath.Join(dir, "serf", "local.keyring"))
		if want, _ := ParseKey(keyB); err != nil || len(ring) != 1 || string(ring[0]) != string(want) {
			t.Error("the file does not hold only the new key:", len(ring), err)
		}
	}
}

// mustParseKey decodes a key or panics.
func mustParseKey(key string) []byte {
	b, err := ParseKey(key)
	if err != nil {
		panic(err)
	}
	return b
}

// An agent that accepts plaintext can join with any key, so a join does not verify it.
func TestPlaintextJoinDoesNotPersistKey(t *testing.T) {
	dir := t.TempDir()
	simulate(t, func(s *sim) {
		s.start(1, nil)
		b := s.start(2, func(c *Config) {
			encrypted(keyA, dir)(c)
			c.Encryption.AcceptPlaintext, c.Encryption.SendPlaintext = true, true
		})
		s.join(b, 1)
		time.Sleep(5 * time.Second)
	})
	if _, err := os.Stat(filepath.Join(dir, "serf", "local.keyring")); err == nil {
		t.Error("an unverified key was persisted")
	}
}

func TestAllowedCIDRs(t *testing.T) {
	allow := func(cidrs ...string) func(*Config) {
		return func(c *Config) {
			for _, text := range cidrs {
				c.AllowedCIDRs = append(c.AllowedCIDRs, netip.MustParsePrefix(text))
			}
		}
	}
	simulate(t, func(s *sim) {
		a := s.start(1, allow("10.0.0.0/30", "fd00::/8"))
		b, c := s.start(2, nil), s.start(7, nil)
		s.join(b, 1)
		s.until(10*time.Second, "the allowed member has joined", func() bool { return alive(a) == 2 })
		if n, _ := c.Join(context.Background(), []string{simAddr(2).String()}); n != 1 {
			t.Error("join through an unrestricted member failed")
		}
		time.Sleep(5 * time.Minute)
		if alive(a) != 2 || alive(b) != 3 {
			t.Errorf("%d and %d members", alive(a), alive(b))
		}
	})
	cfg := simConfig(1)
	allow("192.168.0.0/16")(&cfg)
	cfg.BindAddr = "127.0.0.1"
	p, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(); err == nil || !strings.Contains(err.Error(), "127.0.0.1") || !strings.Contains(err.Error(), "192.168.0.0/16") {
		t.Errorf("start with a disallowed address: %v", err)
	}
	if err := p.Stop(); err != nil {
		t.Error(err)
	}
}

func TestIPv6(t *testing.T) {
	simulate(t, func(s *sim) {
		var pools []*Pool
		for i, host := range []string{"fd00::1", "fd00::2", "fd00::3"} {
			p := s.start(i, func(c *Config) {
				c.Network, c.BindAddr = s.net.Host(host), host
				c.AllowedCIDRs = []netip.Prefix{netip.MustParsePrefix("fd00::/64")}
			})
			if i > 0 {
				if n, err := p.Join(context.Background(), []string{"fd00::1"}); n != 1 || err != nil {
					t.Fatal(n, err)
				}
			}
			pools = append(pools, p)
		}
		s.until(time.Minute, "the pool has converged", all(pools, func(p *Pool) bool { return alive(p) == 3 }))
		if got := s.address(pools[0], "node1"); got != netip.MustParseAddrPort("[fd00::2]:8301") {
			t.Errorf("address %v", got)
		}
		s.net.PowerOff("fd00::3")
		s.until(time.Minute, "the member has failed", all(pools[:2], func(p *Pool) bool { return statusOf(p, "node2") == StatusFailed }))
	})
}

// After a power loss, all members rejoin from their data directories.
func TestAllRestartAtOnce(t *testing.T) {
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
		for i := range dirs {
			start(i)
		}
		s.until(time.Minute, "the pool has converged again", all(s.pools, func(p *Pool) bool { return alive(p) == 4 }))
	})
}

// A probe whose packets are lost is repeated over TCP.
func TestMemberWithoutUDPStaysAlive(t *testing.T) {
	simulate(t, func(s *sim) {
		a, b := s.start(1, nil), s.start(2, nil)
		s.join(b, 1)
		s.net.BlockUDP(simHost(1), simHost(2))
		for range 120 {
			time.Sleep(time.Second)
			if alive(a) != 2 || alive(b) != 2 {
				s.t.Fatal("a member was declared failed")
			}
		}
	})
}

// A member with 30% packet loss in each direction for ten minutes is never declared failed.
func TestLossyMemberIsNotDeclaredFailed(t *testing.T) {
	tier.Long(t)
	for _, n := range []int{3, 10} {
		simulate(t, func(s *sim) {
			s.cluster(n, nil)
			failures := make(chan string, 100)
			for _, p := range s.pools {
				go func() {
					for e := range p.Events() {
						if e.Type == MemberFail {
							failures <- p.cfg.NodeName + " declared " + e.Member.Name + " failed"
						}
					}
				}()
			}
			s.net.Loss(simHost(1), 0.3)
			time.Sleep(10 * time.Minute)
			close(failures)
			for d := range failures {
				t.Errorf("pool of %d: %s", n, d)
			}
			if !all(s.pools, func(p *Pool) bool { return alive(p) == n })() {
				t.Error("the pool has not converged")
			}
		})
	}
}
