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

// A pool is what gossip knows, in tests: who of a cluster's servers is there, and how.
type pool struct {
	mu      sync.Mutex // guards members
	members map[string]Member
}

func (p *pool) say(id, address, status string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.members[id] = Member{ID: id, Name: "n-" + id, Address: address, Status: status}
}

func (p *pool) list() []Member {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []Member
	for _, m := range p.members {
		all = append(all, m)
	}
	return all
}

func (p *pool) address(id string) (string, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m, ok := p.members[id]
	return m.Address, ok
}

// overseen starts a cluster of one server, whose leaders look after the others.
func overseen(t *testing.T) (*cluster, *pool) {
	p := &pool{members: map[string]Member{}}
	p.say("a", "a:8300", "alive")
	c := newCluster(t, nil)
	c.change = func(conf *Config) {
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
	c.elected()
	return c, p
}

// members lists who is a member: voters in capitals.
func (c *cluster) members() string {
	l := c.at(c.leader())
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

func (c *cluster) become(members string) time.Duration {
	c.t.Helper()
	begin := time.Now()
	c.await("the members are "+members, func() bool { return c.members() == members })
	return time.Since(begin)
}

func TestClusterGrowsAndShrinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := overseen(t)
		join := func(ids ...string) {
			for _, id := range ids {
				c.add(id)
				p.say(id, c.at(id).address, "alive")
			}
		}
		join("b", "c")
		if took := c.become("ABC"); took > 5*time.Second {
			t.Errorf("a new cluster takes %s", took)
		}
		c.put("key", "1")
		time.Sleep(time.Minute)
		join("d", "e")
		if took := c.become("ABCde"); took > time.Second {
			t.Errorf("servers are taken in after %s", took)
		}
		if took := c.become("ABCDE"); took < 9*time.Second || took > 13*time.Second {
			t.Errorf("stable servers are given a vote after %s", took)
		}
		for _, id := range []string{"a", "b"} { // one of them leads
			if err := c.at(id).Handover(t.Context()); err != nil {
				t.Fatal(err)
			}
			p.say(id, c.at(id).address, "left")
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			ask := func(ctx context.Context) (member bool, err error) {
				err = c.call(ctx, id, c.leader(), func(l *testServer) error {
					servers, _, err := l.Servers()
					member = slices.ContainsFunc(servers, func(s Server) bool { return s.ID == id })
					return err
				})
				return member, err
			}
			if err := c.at(id).Removed(ctx, ask); err != nil {
				t.Errorf("%s waits in vain for its removal: %v", id, err)
			}
			cancel()
			c.kill(id)
			c.forget(id)
		}
		c.become("CDE")
		c.put("key", "2")
		c.equal()
	})
}

func TestDeadServerIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := overseen(t)
		forgotten := make(chan string, 10)
		c.forceLeave = func(m Member) { forgotten <- m.ID }
		for _, id := range []string{"b", "c"} {
			c.add(id)
			p.say(id, c.at(id).address, "alive")
		}
		c.become("ABC")
		time.Sleep(time.Minute)
		dead := c.leader()
		c.kill(dead)
		p.say(dead, c.at(dead).address, "failed")
		c.put("key", "1")
		time.Sleep(time.Minute)
		if got := c.members(); got != "ABC" {
			t.Errorf("members are %s before there is a replacement", got)
		}
		c.add("d")
		p.say("d", "d:8300", "alive")
		c.become(strings.Replace("ABCD", strings.ToUpper(dead), "", 1))
		if got := <-forgotten; got != dead {
			t.Errorf("gossip forgets %s", got)
		}
		p.say(dead, c.at(dead).address, "alive") // and it comes back
		c.start(dead)
		c.become("ABCD")
		c.equal()
	})
}

// Servers that come back with other addresses, all at once, find one another by their ids.
func TestAllAddressesChange(t *testing.T) {
	if racing {
		t.Skip("raft reads a peer's id without a lock while its address is changed; the id stays the same")
	}
	synctest.Test(t, func(t *testing.T) {
		c, p := overseen(t)
		ids := []string{"a", "b", "c"}
		for _, id := range ids[1:] {
			c.add(id)
			p.say(id, c.at(id).address, "alive")
		}
		c.become("ABC")
		c.put("key", "1")
		for _, id := range ids {
			c.kill(id)
		}
		for _, id := range ids {
			c.set(id, &testServer{memory: c.at(id).memory, address: id + "-new:8300"})
			p.say(id, c.at(id).address, "alive")
			c.start(id)
		}
		c.elected()
		c.put("key", "2")
		c.await("the configuration has the new addresses", func() bool {
			l := c.at(c.leader())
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
		l := c.elected()
		if address, id := l.Leader(); id != l.ID || address != id+"-new:8300" {
			t.Errorf("the leader is %s at %s", id, address)
		}
		peers, err := c.other(l.ID).service.Peers(t.Context(), acl.AllowAll(), &struct{}{})
		if slices.Sort(peers); err != nil || fmt.Sprint(peers) != "[a-new:8300 b-new:8300 c-new:8300]" {
			t.Errorf("the peers are %v, %v", peers, err)
		}
		c.equal()
	})
}
