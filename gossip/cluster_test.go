package gossip

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

// server makes a pool that of a server of a cluster.
func server(cluster string) func(*Config) {
	return func(c *Config) {
		id := c.Tags.ID
		c.Tags = serverTags()
		c.Tags.ID, c.Tags.ClusterID = id, cluster
	}
}

func TestAgentsLearnTheirCluster(t *testing.T) {
	simulate(t, func(s *sim) {
		leader, joining, client := s.start(1, server("one")), s.start(2, server("")), s.start(3, nil)
		if got := leader.ClusterID() + client.ClusterID(); got != "one" {
			t.Errorf("before they join: %q", got)
		}
		s.join(joining, 1)
		s.join(client, 2)
		s.until(10*time.Second, "all know it", all(s.pools, func(p *Pool) bool { return p.ClusterID() == "one" }))
		other := s.start(4, server("two"))
		for _, p := range []*Pool{joining, client} {
			n, err := p.Join(context.Background(), []string{simAddr(4).String()})
			if n != 0 || err == nil || !strings.Contains(err.Error(), "part of cluster two, not one") {
				t.Errorf("joined %d of another cluster: %v", n, err)
			}
		}
		if n, err := other.Join(context.Background(), []string{simAddr(3).String()}); n != 0 || err == nil {
			t.Errorf("the other cluster joins %d: %v", n, err)
		}
		time.Sleep(2 * time.Minute)
		for _, p := range s.pools[:3] {
			if alive(p) != 3 {
				t.Errorf("members %v", p.Members())
			}
		}
		if alive(other) != 1 {
			t.Errorf("members %v", other.Members())
		}
	})
}

// The servers are gone for good, and new ones found a cluster of their own: their clients need no restart.
func TestClientOutlivesItsCluster(t *testing.T) {
	simulate(t, func(s *sim) {
		first, client := s.start(1, server("one")), s.start(2, nil)
		s.join(client, 1)
		s.until(10*time.Second, "it learns", func() bool { return client.ClusterID() == "one" })
		first.Stop()
		s.until(time.Minute, "it is of no cluster", func() bool { return client.ClusterID() == "" })
		s.start(1, func(c *Config) {
			server("two")(c)
			c.Tags.ID = "id-new"
		})
		s.join(client, 1)
		s.until(time.Minute, "it is of the new one", func() bool { return client.ClusterID() == "two" && alive(client) == 2 })
	})
}

// Two servers met before either had founded a cluster, and then each of them founds one.
func TestMembersPartWhenTheirClustersDiffer(t *testing.T) {
	simulate(t, func(s *sim) {
		a, b, client := s.start(1, server("")), s.start(2, server("")), s.start(3, nil)
		s.join(b, 1)
		s.join(client, 2)
		s.until(10*time.Second, "all know all", all(s.pools, func(p *Pool) bool { return alive(p) == 3 }))
		for cluster, p := range map[string]*Pool{"one": a, "two": b} {
			tags := p.cfg.Tags
			tags.ClusterID = cluster
			if err := p.SetTags(context.Background(), tags); err != nil {
				t.Fatal(err)
			}
		}
		s.until(2*time.Minute, "they part", func() bool {
			return statusOf(a, "node2") == StatusFailed && statusOf(b, "node1") == StatusFailed && alive(client) == 2
		})
		time.Sleep(5 * time.Minute)
		if client.ClusterID() == "" || statusOf(a, "node2") != StatusFailed || statusOf(b, "node1") != StatusFailed {
			t.Errorf("client of %q; %v; %v", client.ClusterID(), a.Members(), b.Members())
		}
	})
}

// far makes a pool the WAN pool of a server.
func far(datacenter, cluster string) func(*Config) {
	return func(c *Config) {
		server(cluster)(c)
		c.Kind, c.Tags.Datacenter = WAN, datacenter
	}
}

// refused expects a join of host i to fail, with an error that names all of these.
func (s *sim) refused(p *Pool, i int, want ...string) {
	s.t.Helper()
	n, err := p.Join(context.Background(), []string{simAddr(i).String()})
	if n != 0 || err == nil {
		s.t.Fatalf("%s joined %d: %v", p.cfg.NodeName, n, err)
	}
	names(s.t, err.Error(), want...)
}

func TestDatacenterOfAWANIsOneCluster(t *testing.T) {
	simulate(t, func(s *sim) {
		first, other := s.start(1, far("dc1", "one")), s.start(2, far("dc2", "three"))
		s.join(first, 2)
		older := s.start(3, far("dc1", "")) // one that does not tell its cluster
		s.join(older, 2)
		s.until(time.Minute, "all know all", all(s.pools, func(p *Pool) bool { return alive(p) == 3 }))

		second, friend := s.start(4, far("dc1", "two")), s.start(5, far("dc3", "four"))
		s.join(second, 5)
		for _, i := range []int{1, 2} {
			s.refused(second, i, "cluster one", `datacenter "dc1"`, "cluster two")
			s.refused(friend, i, "cluster one", `datacenter "dc1"`, "cluster two")
		}
		s.refused(other, 4, "cluster one", `datacenter "dc1"`, "cluster two")
		time.Sleep(5 * time.Minute)
		if alive(first) != 3 || alive(other) != 3 || alive(second) != 2 || alive(friend) != 2 {
			t.Errorf("members %v; %v; %v; %v", first.Members(), other.Members(), second.Members(), friend.Members())
		}

		s.end(1)
		s.until(5*time.Minute, "the first cluster is dead", func() bool { return statusOf(other, "node1.dc1") == StatusFailed })
		s.join(second, 2)
		s.until(5*time.Minute, "the second one is there in its place", func() bool {
			return statusOf(other, "node4.dc1") == StatusAlive && statusOf(second, "node2.dc2") == StatusAlive
		})
	})
}

// A server of a new cluster meets the others before it has founded that.
func TestClusterFoundedInAWANHasToPart(t *testing.T) {
	simulate(t, func(s *sim) {
		first, other, second := s.start(1, far("dc1", "one")), s.start(2, far("dc2", "three")), s.start(3, far("dc1", ""))
		s.join(first, 2)
		s.join(second, 2)
		s.until(time.Minute, "all know all", all(s.pools, func(p *Pool) bool { return alive(p) == 3 }))
		tags := second.cfg.Tags
		tags.ClusterID = "two"
		if err := second.SetTags(context.Background(), tags); err != nil {
			t.Fatal(err)
		}
		parted := func() bool {
			return statusOf(first, "node3.dc1") == StatusFailed && statusOf(other, "node3.dc1") == StatusFailed &&
				statusOf(second, "node1.dc1") == StatusFailed
		}
		s.until(10*time.Minute, "they part", parted)
		time.Sleep(10 * time.Minute)
		if !parted() || alive(first) != 2 || alive(other) != 2 {
			t.Errorf("members %v; %v; %v", first.Members(), other.Members(), second.Members())
		}
	})
}

// All servers of a datacenter are wiped so quickly that the other datacenters have not noticed.
func TestDatacenterMadeAnewInItsPlace(t *testing.T) {
	simulate(t, func(s *sim) {
		other := s.start(9, far("dc2", "three"))
		for i := range 3 {
			s.join(s.start(i, far("dc1", "one")), 9)
		}
		s.until(time.Minute, "all know all", all(s.pools, func(p *Pool) bool { return alive(p) == 4 }))
		for _, p := range s.pools[1:] {
			p.Stop()
		}
		var anew []*Pool
		for i := range 3 {
			anew = append(anew, s.start(i, func(c *Config) {
				far("dc1", "two")(c)
				c.Tags.ID += "-new"
			}))
		}
		s.until(10*time.Minute, "all have found their way back", func() bool {
			for _, p := range anew {
				if alive(p) < 4 {
					p.Join(context.Background(), []string{simAddr(9).String()})
				}
			}
			return alive(other) == 4 && all(anew, func(p *Pool) bool { return alive(p) == 4 })()
		})
		// A member that was never declared dead refutes its old tags only in a push/pull with the other datacenter. Each side
		// picks a random peer once a minute, so five minutes pass without one in about 2% of cases.
		s.until(30*time.Minute, "the old tags are replaced", func() bool {
			return !slices.ContainsFunc(other.Members(), func(m Member) bool { return m.Meta.ClusterID == "one" })
		})
		time.Sleep(5 * time.Minute)
		for _, m := range other.Members() {
			if m.Status != StatusAlive || m.Meta.Datacenter == "dc1" && m.Meta.ClusterID != "two" {
				t.Errorf("member %+v", m)
			}
		}
	})
}

func TestElection(t *testing.T) {
	of := func(server bool, id string) peer { return peer{server: server, cluster: id} }
	for _, c := range []struct {
		own, before string
		alive       []peer
		want        string
	}{
		{"", "", nil, ""},
		{"own", "", []peer{of(true, "a"), of(true, "a")}, "own"},
		{"", "", []peer{of(true, ""), of(true, "b")}, "b"},
		{"", "", []peer{of(true, "b"), of(true, "a"), of(true, "b")}, "b"},
		{"", "", []peer{of(true, "b"), of(true, "a")}, "a"},
		{"", "b", []peer{of(true, "b"), of(true, "a")}, "b"},
		{"", "c", []peer{of(true, "b"), of(true, "a")}, "a"},
		{"", "c", []peer{of(false, "a")}, ""},
	} {
		g := newGuard(&Config{Tags: Tags{ClusterID: c.own}}, slog.New(slog.DiscardHandler))
		g.cluster = c.before
		for i, p := range c.alive {
			g.alive[simHost(i)] = p
		}
		if g.elect(); g.cluster != c.want {
			t.Errorf("%+v: %q", c, g.cluster)
		}
	}
}
