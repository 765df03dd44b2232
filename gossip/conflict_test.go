package gossip

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"lictor/internal/test/kit/gossipmsg"
)

// lockedBuffer is a buffer that is safe for concurrent use.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// logged makes a pool log to a buffer.
func logged(out *lockedBuffer) func(*Config) {
	return func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(out, nil)) }
}

// cluster starts the pools of hosts 0 to n-1 and joins them.
func (s *sim) cluster(n int, change func(*Config)) {
	s.t.Helper()
	for i := range n {
		s.start(i, change)
		if i > 0 {
			s.join(s.pools[i], 0)
		}
	}
	s.until(time.Minute, "the pool has converged", all(s.pools, func(p *Pool) bool { return alive(p) == n }))
}

// assertContains checks that text contains each string in want.
func assertContains(t *testing.T, text string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(text, w) {
			t.Errorf("missing %s in:\n%s", w, text)
		}
	}
}

func TestLiveMemberKeepsName(t *testing.T) {
	for n := 1; n < 5; n += 3 {
		simulate(t, func(s *sim) {
			var out lockedBuffer
			s.cluster(n, logged(&out))
			duplicate := s.start(9, func(c *Config) { c.NodeName = "node0" })
			var err error
			for i := range n {
				var joined int
				if joined, err = duplicate.Join(context.Background(), []string{simAddr(i).String()}); joined != 0 || err == nil {
					t.Fatalf("joined %d: %v", joined, err)
				}
				assertContains(t, err.Error(), "node0", "10.0.0.0:8301", "id-0", "10.0.0.9:8301", "id-9")
			}
			assertContains(t, out.String(), "node0", "10.0.0.0:8301", "id-0", "10.0.0.9:8301", "id-9")
			time.Sleep(5 * time.Minute)
			for i, p := range s.pools[:n] {
				if alive(p) != n || s.address(p, "node0") != simAddr(0) {
					t.Errorf("member %d sees %v", i, p.Members())
				}
			}
			if alive(duplicate) != 1 {
				t.Errorf("the newcomer sees %v", duplicate.Members())
			}
			if n == 1 {
				return
			}
			s.pools[0].Stop()
			s.until(time.Minute, "the duplicate takes over the failed member's name", func() bool {
				n, _ := duplicate.Join(context.Background(), []string{simAddr(1).String()})
				return n == 1
			})
			s.until(time.Minute, "all list the new address", all(s.pools[1:], func(p *Pool) bool {
				return alive(p) == n && s.address(p, "node0") == simAddr(9)
			}))
		})
	}
}

// address returns the address that p lists for a member.
func (s *sim) address(p *Pool, name string) netip.AddrPort {
	for _, m := range p.Members() {
		if m.Name == name {
			return m.AddrPort()
		}
	}
	return netip.AddrPort{}
}

func TestLiveMemberKeepsNodeID(t *testing.T) {
	simulate(t, func(s *sim) {
		s.cluster(3, nil)
		copied := s.start(9, func(c *Config) { c.Tags.ID = "id-1" })
		n, err := copied.Join(context.Background(), []string{simAddr(0).String()})
		if n != 0 || err == nil {
			t.Fatalf("joined %d: %v", n, err)
		}
		assertContains(t, err.Error(), "node1", "10.0.0.1:8301", "id-1", "node9", "10.0.0.9:8301")
		s.pools[1].Stop()
		s.until(time.Minute, "the original has failed", func() bool { return statusOf(s.pools[0], "node1") == StatusFailed })
		s.join(copied, 0)
		s.until(time.Minute, "the member has joined", all(s.pools[2:3], func(p *Pool) bool { return statusOf(p, "node9") == StatusAlive }))
	})
}

// The clone has the original's name and node ID.
func TestCloneIsRejectedWhileOriginalIsAlive(t *testing.T) {
	simulate(t, func(s *sim) {
		s.cluster(3, nil)
		time.Sleep(time.Minute) // drain the broadcasts, which would race with the clone check; see clonecheck.go
		var out lockedBuffer
		clone := s.start(9, func(c *Config) {
			logged(&out)(c)
			c.NodeName, c.Tags.ID = "node0", "id-0"
		})
		for i := range 3 {
			n, err := clone.Join(context.Background(), []string{simAddr(i).String()})
			if n != 0 || err == nil {
				t.Fatalf("joined %d: %v", n, err)
			}
			assertContains(t, err.Error(), "node0", "id-0", "10.0.0.9:8301", "10.0.0.0:8301")
		}
		time.Sleep(5 * time.Minute)
		for i, p := range s.pools[:3] {
			if alive(p) != 3 || s.address(p, "node0") != simAddr(0) {
				t.Errorf("member %d sees %v", i, p.Members())
			}
		}
		if lines := strings.Count(out.String(), "level=ERROR"); alive(clone) != 1 || lines > 10 {
			t.Errorf("the clone sees %v and has logged %d errors", clone.Members(), lines)
		}
		s.pools[0].Stop()
		s.join(clone, 1)
		s.until(time.Minute, "the clone takes over the failed member's name", all(s.pools[1:3], func(p *Pool) bool { return s.address(p, "node0") == simAddr(9) }))
	})
}

// A clone check of an unresponsive address does not delay other joins.
func TestCloneChecksDoNotQueue(t *testing.T) {
	simulate(t, func(s *sim) {
		p := s.start(1, nil)
		claim := func() error {
			return p.admission.NotifyMerge([]*memberlist.Node{{Name: "node1", Addr: []byte{10, 0, 0, 99}, Port: 8301, Meta: meta(p.cfg.Tags)}})
		}
		first := make(chan error, 1)
		go func() { first <- claim() }()
		synctest.Wait()
		start := time.Now()
		for range 100 {
			if err := claim(); !errors.Is(err, errCloneCheckBusy) {
				t.Fatal(err)
			}
		}
		s.join(s.start(2, nil), 1)
		if took := time.Since(start); took > 100*time.Millisecond {
			t.Errorf("other joins were delayed by %s", took)
		}
		if err := <-first; err != nil {
			t.Error(err)
		}
	})
}

// An agent that receives its own ping is not a clone: its host also has the old address.
func TestEchoDetector(t *testing.T) {
	for from, want := range map[string]bool{"10.0.0.1:8301": true, "10.0.0.2:8301": false} {
		e := &echoDetector{to: netip.MustParseAddrPort("10.0.0.1:8301")}
		e.recordSent(netip.MustParseAddrPort(from), []byte("ping"))
		e.recordReceived([]byte("pong"), nil)
		if e.detected() {
			t.Error("unrelated packet detected as an echo")
		}
		if e.recordReceived([]byte("ping"), nil); e.detected() != want {
			t.Errorf("sent to %s: %v", from, e.detected())
		}
	}
}

func TestReachesSelf(t *testing.T) {
	simulate(t, func(s *sim) {
		s.start(2, func(c *Config) { c.NodeName, c.Tags.ID = "node1", "id-1" }) // a clone
		s.start(3, nil)
		p := s.start(1, func(c *Config) { c.AdvertiseAddr = simHost(9) })
		for host, want := range map[int]bool{1: true, 2: false, 3: false, 4: false} {
			if got := p.ReachesSelf(simAddr(host).Addr()); got != want {
				t.Errorf("host %d: got %t, want %t", host, got, want)
			}
		}
	})
}

// Each side of a partition has a different member with the same name.
func TestPartitionHealsDespiteNameConflict(t *testing.T) {
	simulate(t, func(s *sim) {
		s.cluster(6, nil)
		half := []string{simHost(3), simHost(4), simHost(5), simHost(9)}
		s.net.Partition(half)
		s.until(time.Minute, "the pool is partitioned", all(s.pools, func(p *Pool) bool { return alive(p) == 3 }))
		duplicate := s.start(9, func(c *Config) { c.NodeName = "node1" })
		s.join(duplicate, 3)
		s.until(time.Minute, "the member has joined", all(s.pools[3:6], func(p *Pool) bool { return alive(p) == 4 }))
		s.net.HealAll()
		s.until(10*time.Minute, "the pool has merged", all(s.pools[:6], func(p *Pool) bool { return alive(p) == 6 }))
		for i, p := range s.pools[:6] {
			if want := simAddr(1 + 8*(i/3)); s.address(p, "node1") != want {
				t.Errorf("member %d finds node1 at %v, not %v", i, s.address(p, "node1"), want)
			}
		}
		duplicate.Stop()
		s.until(5*time.Minute, "the surviving member has the name", all(s.pools[:6], func(p *Pool) bool {
			return alive(p) == 6 && s.address(p, "node1") == simAddr(1)
		}))
	})
}

func TestImmediateRestartWithNewAddress(t *testing.T) {
	simulate(t, func(s *sim) {
		s.cluster(5, nil)
		s.pools[2].Stop()
		start := time.Now()
		moved := s.start(9, func(c *Config) { c.NodeName, c.Tags.ID = "node2", "id-2" })
		s.join(moved, 1)
		others := append(append([]*Pool{}, s.pools[:2]...), s.pools[3:]...)
		s.until(time.Minute, "all list the new address", all(others, func(p *Pool) bool {
			return alive(p) == 5 && s.address(p, "node2") == simAddr(9)
		}))
		if d := time.Since(start); d > 15*time.Second {
			t.Errorf("found at its new address after %v", d)
		}
	})
}

func TestReturnWithNewIDAtTheSameAddress(t *testing.T) {
	simulate(t, func(s *sim) {
		s.cluster(3, nil)
		s.pools[2].Stop()
		wiped := s.start(2, func(c *Config) { c.Tags.ID = "id-new" })
		s.join(wiped, 0)
		s.until(time.Minute, "all list the new node ID", all(s.pools[:2], func(p *Pool) bool {
			for _, m := range p.Members() {
				if m.Name == "node2" {
					return m.Meta.ID == "id-new" && m.Status == StatusAlive
				}
			}
			return false
		}))
	})
}

func TestAdmissionErrors(t *testing.T) {
	g := newAdmission(&Config{NodeName: "a", Tags: Tags{Datacenter: "dc1", ClusterID: "one"}}, slog.New(slog.DiscardHandler))
	node := func(change func(*memberlist.Node)) *memberlist.Node {
		n := &memberlist.Node{Name: "b", Addr: []byte{10, 0, 0, 2}, Port: 8301, State: memberlist.StateAlive,
			Meta: meta(Tags{Datacenter: "dc1", ID: "id-b"})}
		change(n)
		return n
	}
	for _, c := range []struct {
		reason string
		node   *memberlist.Node
	}{
		{"", node(func(*memberlist.Node) {})},
		{"", node(func(n *memberlist.Node) { n.Meta = nil })},
		{"", node(func(n *memberlist.Node) { n.Meta = []byte{255, 0xff} })},
		{`member "b" at 10.0.0.2:8301: part of datacenter "dc2", not "dc1"`, node(func(n *memberlist.Node) { n.Meta = meta(Tags{Datacenter: "dc2"}) })},
		{"part of cluster two, not one", node(func(n *memberlist.Node) { n.Meta = meta(Tags{Datacenter: "dc1", ClusterID: "two"}) })},
		{errBadName.Error(), node(func(n *memberlist.Node) { n.Name = "" })},
		{errBadName.Error(), node(func(n *memberlist.Node) { n.Name = strings.Repeat("x", MaxNodeName+1) })},
		{"address length of 3 bytes", node(func(n *memberlist.Node) { n.Addr = []byte{1, 2, 3} })},
		{"address length of 0 bytes", node(func(n *memberlist.Node) { n.Addr = nil })},
	} {
		for _, err := range []error{g.NotifyAlive(c.node), g.NotifyMerge([]*memberlist.Node{c.node})} {
			if (err == nil) != (c.reason == "") || err != nil && !strings.Contains(err.Error(), c.reason) {
				t.Errorf("%v, want %q", err, c.reason)
			}
		}
		c.node.State = memberlist.StateDead
		if err := g.NotifyMerge([]*memberlist.Node{c.node}); err != nil {
			t.Errorf("a dead member failed the merge: %v", err)
		}
	}
}

// meta encodes tags as serf does.
func meta(t Tags) []byte { return gossipmsg.Encode(255, t.Encode()) }
