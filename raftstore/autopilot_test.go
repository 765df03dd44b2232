package raftstore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
)

// A fakeGossip is the gossip pool of a test cluster.
type fakeGossip struct {
	mu      sync.Mutex // guards members
	members map[string]Member
}

func (p *fakeGossip) setMember(id, address, status string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.members[id] = Member{ID: id, Name: "n-" + id, Address: address, Status: status}
}

func (p *fakeGossip) list() []Member {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []Member
	for _, m := range p.members {
		all = append(all, m)
	}
	return all
}

func (p *fakeGossip) address(id string) (string, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m, ok := p.members[id]
	return m.Address, ok
}

// newAutopilotCluster starts a single-server cluster whose leaders run autopilot.
func newAutopilotCluster(t *testing.T) (*cluster, *fakeGossip) {
	p := &fakeGossip{members: map[string]Member{}}
	p.setMember("a", "a:8300", "alive")
	c := newCluster(t, nil)
	c.configure = func(conf *Config) {
		id, forceLeave := conf.ID, c.forceLeave
		conf.Bootstrap = id == "a"
		conf.AddressOf = p.address
		conf.Lead = func(ctx context.Context, ready func()) {
			s := c.service(id)
			ready()
			fetch := func(ctx context.Context, m Member) (stats LogStats, err error) {
				err = c.call(ctx, s.Node.ID, m.ID, func(to *testServer) error {
					stats, err = to.service.LogStats(ctx, acl.AllowAll(), &struct{}{})
					return err
				})
				return stats, err
			}
			RunAutopilot(ctx, s.Node, AutopilotHooks{Members: p.list, FetchStats: fetch, ForceLeave: forceLeave})
		}
	}
	c.add("a")
	c.awaitLeader()
	return c, p
}

// members returns the sorted IDs of the Raft peers, with voters in upper case.
func (c *cluster) members() string {
	l := c.server(c.leader())
	if l == nil {
		return ""
	}
	servers, _, err := l.Servers()
	if err != nil {
		return err.Error()
	}
	var all []string
	for _, s := range servers {
		id := s.ID
		if s.Voter {
			id = strings.ToUpper(id)
		}
		all = append(all, id)
	}
	slices.Sort(all)
	return strings.Join(all, "")
}

func (c *cluster) awaitMembers(members string) time.Duration {
	c.t.Helper()
	start := time.Now()
	c.await("the members are "+members, func() bool { return c.members() == members })
	return time.Since(start)
}

func TestClusterGrowsAndShrinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := newAutopilotCluster(t)
		join := func(ids ...string) {
			for _, id := range ids {
				c.add(id)
				p.setMember(id, c.server(id).address, "alive")
			}
		}
		join("b", "c")
		if took := c.awaitMembers("ABC"); took > 5*time.Second {
			t.Errorf("forming the cluster took %s", took)
		}
		c.put("key", "1")
		time.Sleep(time.Minute)
		join("d", "e")
		if took := c.awaitMembers("ABCde"); took > time.Second {
			t.Errorf("servers were added after %s", took)
		}
		if took := c.awaitMembers("ABCDE"); took < 9*time.Second || took > 13*time.Second {
			t.Errorf("stable servers were promoted after %s", took)
		}
		for _, id := range []string{"a", "b"} { // one of them is the leader
			if err := c.server(id).StepDown(t.Context()); err != nil {
				t.Fatal(err)
			}
			p.setMember(id, c.server(id).address, "left")
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			isPeer := func(ctx context.Context) (member bool, err error) {
				err = c.call(ctx, id, c.leader(), func(l *testServer) error {
					servers, _, err := l.Servers()
					member = slices.ContainsFunc(servers, func(s Server) bool { return s.ID == id })
					return err
				})
				return member, err
			}
			if err := c.server(id).AwaitRemoval(ctx, isPeer); err != nil {
				t.Errorf("%s was not removed: %v", id, err)
			}
			cancel()
			c.kill(id)
			c.remove(id)
		}
		c.awaitMembers("CDE")
		c.put("key", "2")
		c.requireConverged()
	})
}

func TestDeadServerIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := newAutopilotCluster(t)
		forceLeft := make(chan string, 10)
		c.forceLeave = func(m Member) { forceLeft <- m.ID }
		for _, id := range []string{"b", "c"} {
			c.add(id)
			p.setMember(id, c.server(id).address, "alive")
		}
		c.awaitMembers("ABC")
		time.Sleep(time.Minute)
		dead := c.leader()
		c.kill(dead)
		p.setMember(dead, c.server(dead).address, "failed")
		c.put("key", "1")
		time.Sleep(time.Minute)
		if got := c.members(); got != "ABC" {
			t.Errorf("members are %s before there is a replacement", got)
		}
		c.add("d")
		p.setMember("d", "d:8300", "alive")
		c.awaitMembers(strings.Replace("ABCD", strings.ToUpper(dead), "", 1))
		if got := <-forceLeft; got != dead {
			t.Errorf("force-left %s instead of the dead server", got)
		}
		p.setMember(dead, c.server(dead).address, "alive") // the dead server returns
		c.start(dead)
		c.awaitMembers("ABCD")
		c.requireConverged()
	})
}

// Servers that all restart at new addresses find each other by ID.
func TestAllAddressesChange(t *testing.T) {
	if raceEnabled {
		t.Skip("raft reads a peer's id without a lock while its address is changed; the id stays the same")
	}
	synctest.Test(t, func(t *testing.T) {
		c, p := newAutopilotCluster(t)
		ids := []string{"a", "b", "c"}
		for _, id := range ids[1:] {
			c.add(id)
			p.setMember(id, c.server(id).address, "alive")
		}
		c.awaitMembers("ABC")
		c.put("key", "1")
		for _, id := range ids {
			c.kill(id)
		}
		for _, id := range ids {
			c.set(id, &testServer{memory: c.server(id).memory, address: id + "-new:8300"})
			p.setMember(id, c.server(id).address, "alive")
			c.start(id)
		}
		c.awaitLeader()
		c.put("key", "2")
		c.await("the configuration has the new addresses", func() bool {
			l := c.server(c.leader())
			if l == nil {
				return false
			}
			for _, s := range l.store.Membership().Servers {
				if string(s.Address) != string(s.ID)+"-new:8300" {
					return false
				}
			}
			return true
		})
		l := c.awaitLeader()
		if address, id := l.Leader(); id != l.ID || address != id+"-new:8300" {
			t.Errorf("the leader is %s at %s", id, address)
		}
		peers, err := c.other(l.ID).service.Peers(t.Context(), acl.AllowAll(), &struct{}{})
		if slices.Sort(peers); err != nil || fmt.Sprint(peers) != "[a-new:8300 b-new:8300 c-new:8300]" {
			t.Errorf("the peers are %v, %v", peers, err)
		}
		c.requireConverged()
	})
}
