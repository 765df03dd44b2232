package gossip

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// server configures a server with the given cluster ID.
func server(cluster string) func(*Config) {
	return func(c *Config) {
		id := c.Tags.ID
		c.Tags = serverTags()
		c.Tags.ID, c.Tags.ClusterID = id, cluster
	}
}

func TestAgentsAdoptClusterID(t *testing.T) {
	simulate(t, func(s *sim) {
		leader, joining, client := s.start(1, server("one")), s.start(2, server("")), s.start(3, nil)
		if got := leader.ClusterID() + client.ClusterID(); got != "one" {
			t.Errorf("cluster IDs before the join: %q", got)
		}
		s.join(joining, 1)
		s.join(client, 2)
		s.until(10*time.Second, "all adopt the cluster ID", all(s.pools, func(p *Pool) bool { return p.ClusterID() == "one" }))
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

// Clients accept a rebuilt cluster without a restart.
func TestClientOutlivesItsCluster(t *testing.T) {
	simulate(t, func(s *sim) {
		first, client := s.start(1, server("one")), s.start(2, nil)
		s.join(client, 1)
		s.until(10*time.Second, "the client adopts the cluster ID", func() bool { return client.ClusterID() == "one" })
		first.Stop()
		s.until(time.Minute, "the client has no cluster ID", func() bool { return client.ClusterID() == "" })
		s.start(1, func(c *Config) {
			server("two")(c)
			c.Tags.ID = "id-new"
		})
		s.join(client, 1)
		s.until(time.Minute, "the client adopts the new cluster ID", func() bool { return client.ClusterID() == "two" && alive(client) == 2 })
	})
}

// Two servers join before either has bootstrapped, and then each bootstraps its own cluster.
func TestMembersOfDifferentClustersSeparate(t *testing.T) {
	simulate(t, func(s *sim) {
		a, b, client := s.start(1, server("")), s.start(2, server("")), s.start(3, nil)
		s.join(b, 1)
		s.join(client, 2)
		s.until(10*time.Second, "the pool has converged", all(s.pools, func(p *Pool) bool { return alive(p) == 3 }))
		for cluster, p := range map[string]*Pool{"one": a, "two": b} {
			tags := p.cfg.Tags
			tags.ClusterID = cluster
			if err := p.SetTags(context.Background(), tags); err != nil {
				t.Fatal(err)
			}
		}
		s.until(2*time.Minute, "the clusters separate", func() bool {
			return statusOf(a, "node2") == StatusFailed && statusOf(b, "node1") == StatusFailed && alive(client) == 2
		})
		time.Sleep(5 * time.Minute)
		if client.ClusterID() == "" || statusOf(a, "node2") != StatusFailed || statusOf(b, "node1") != StatusFailed {
			t.Errorf("client's cluster ID %q; %v; %v", client.ClusterID(), a.Members(), b.Members())
		}
	})
}

// wanServer configures the WAN pool of a server.
func wanServer(datacenter, cluster string) func(*Config) {
	return func(c *Config) {
		server(cluster)(c)
		c.Kind, c.Tags.Datacenter = WAN, datacenter
	}
}

// requireJoinRejected checks that joining host i fails with an error that contains each string in want.
func (s *sim) requireJoinRejected(p *Pool, i int, want ...string) {
	s.t.Helper()
	n, err := p.Join(context.Background(), []string{simAddr(i).String()})
	if n != 0 || err == nil {
		s.t.Fatalf("%s joined %d: %v", p.cfg.NodeName, n, err)
	}
	assertContains(s.t, err.Error(), want...)
}

func TestWANRejectsDuplicateDatacenterName(t *testing.T) {
	simulate(t, func(s *sim) {
		first, other := s.start(1, wanServer("dc1", "one")), s.start(2, wanServer("dc2", "three"))
		s.join(first, 2)
		older := s.start(3, wanServer("dc1", "")) // advertises no cluster ID
		s.join(older, 2)
		s.until(time.Minute, "the pool has converged", all(s.pools, func(p *Pool) bool { return alive(p) == 3 }))

		second, peerOfSecond := s.start(4, wanServer("dc1", "two")), s.start(5, wanServer("dc3", "four"))
		s.join(second, 5)
		for _, i := range []int{1, 2} {
			s.requireJoinRejected(second, i, "cluster one", `datacenter "dc1"`, "cluster two")
			s.requireJoinRejected(peerOfSecond, i, "cluster one", `datacenter "dc1"`, "cluster two")
		}
		s.requireJoinRejected(other, 4, "cluster one", `datacenter "dc1"`, "cluster two")
		time.Sleep(5 * time.Minute)
		if alive(first) != 3 || alive(other) != 3 || alive(second) != 2 || alive(peerOfSecond) != 2 {
			t.Errorf("members %v; %v; %v; %v", first.Members(), other.Members(), second.Members(), peerOfSecond.Members())
		}

		s.kill(1)
		s.until(5*time.Minute, "the first cluster is dead", func() bool { return statusOf(other, "node1.dc1") == StatusFailed })
		s.join(second, 2)
		s.until(5*time.Minute, "the second cluster is admitted", func() bool {
			return statusOf(other, "node4.dc1") == StatusAlive && statusOf(second, "node2.dc2") == StatusAlive
		})
	})
}

// A server joins the WAN and only then bootstraps a second cluster with the same datacenter name.
func TestWANIsolatesLateDuplicateDatacenter(t *testing.T) {
	simulate(t, func(s *sim) {
		first, other, second := s.start(1, wanServer("dc1", "one")), s.start(2, wanServer("dc2", "three")), s.start(3, wanServer("dc1", ""))
		s.join(first, 2)
		s.join(second, 2)
		s.until(time.Minute, "the pool has converged", all(s.pools, func(p *Pool) bool { return alive(p) == 3 }))
		tags := second.cfg.Tags
		tags.ClusterID = "two"
		if err := second.SetTags(context.Background(), tags); err != nil {
			t.Fatal(err)
		}
		separated := func() bool {
			return statusOf(first, "node3.dc1") == StatusFailed && statusOf(other, "node3.dc1") == StatusFailed &&
				statusOf(second, "node1.dc1") == StatusFailed
		}
		s.until(10*time.Minute, "the clusters separate", separated)
		time.Sleep(10 * time.Minute)
		if !separated() || alive(first) != 2 || alive(other) != 2 {
			t.Errorf("members %v; %v; %v", first.Members(), other.Members(), second.Members())
		}
	})
}

// All servers of a datacenter are wiped and restarted before other datacenters detect a failure.
func TestWANAdmitsRebuiltDatacenter(t *testing.T) {
	tier.Slow(t)
	simulate(t, func(s *sim) {
		other := s.start(9, wanServer("dc2", "three"))
		for i := range 3 {
			s.join(s.start(i, wanServer("dc1", "one")), 9)
		}
		s.until(time.Minute, "the pool has converged", all(s.pools, func(p *Pool) bool { return alive(p) == 4 }))
		for _, p := range s.pools[1:] {
			p.Stop()
		}
		var rebuilt []*Pool
		for i := range 3 {
			rebuilt = append(rebuilt, s.start(i, func(c *Config) {
				wanServer("dc1", "two")(c)
				c.Tags.ID += "-new"
			}))
		}
		s.until(10*time.Minute, "the rebuilt servers have rejoined", func() bool {
			for _, p := range rebuilt {
				if alive(p) < 4 {
					p.Join(context.Background(), []string{simAddr(9).String()})
				}
			}
			return alive(other) == 4 && all(rebuilt, func(p *Pool) bool { return alive(p) == 4 })()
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

func TestClusterIDSelection(t *testing.T) {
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
		g := newAdmission(&Config{Tags: Tags{ClusterID: c.own}}, slog.New(slog.DiscardHandler))
		g.cluster = c.before
		for i, p := range c.alive {
			g.alive[simHost(i)] = p
		}
		if g.updateClusters(); g.cluster != c.want {
			t.Errorf("%+v: %q", c, g.cluster)
		}
	}
}
