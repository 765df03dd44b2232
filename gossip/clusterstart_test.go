package gossip

import (
	"testing"
	"time"
)

func TestStoredClusterIDAppliesToFirstRejoin(t *testing.T) {
	simulate(t, func(s *sim) {
		dir := s.t.TempDir()
		production := func(c *Config) {
			lictorServer(c)
			c.DataDir = dir
			c.ClusterID = func() string { return "production" }
		}
		server := s.start(1, production)
		client := s.start(2, nil)
		s.join(client, 1)
		time.Sleep(5 * time.Second)
		server.Stop()
		time.Sleep(time.Minute)
		other := s.start(3, func(c *Config) {
			lictorServer(c)
			c.Tags.ClusterID = "test"
		})
		s.join(client, 3)
		time.Sleep(5 * time.Second)
		server = s.start(1, production)
		time.Sleep(time.Minute)
		if server.NumMembers() != 1 || other.NumMembers() != 2 {
			s.t.Errorf("the pools merged: %d and %d members", server.NumMembers(), other.NumMembers())
		}
	})
}

func TestNoGossipToFailedServerOfFormerCluster(t *testing.T) {
	serverOf := func(cluster string) func(*Config) {
		return func(c *Config) {
			lictorServer(c)
			c.Tags.ClusterID = cluster
		}
	}
	simulate(t, func(s *sim) {
		server := s.start(1, serverOf("production"))
		client := s.start(2, nil)
		s.join(client, 1)
		time.Sleep(5 * time.Second)
		server.Stop()
		s.until(time.Minute, "the client has no cluster", func() bool { return client.ClusterID() == "" })
		s.start(3, serverOf("test"))
		s.join(client, 3)
		time.Sleep(3 * time.Second)
		server = s.start(1, serverOf("production"))
		s.join(s.start(4, nil), 2)
		time.Sleep(5 * time.Second)
		if n := server.NumMembers(); n != 1 {
			s.t.Errorf("the former server has %d members", n)
		}
		server.Stop()
		successor := s.start(1, func(c *Config) { c.NodeName = "successor" })
		s.join(successor, 2)
		s.until(time.Minute, "the address gets packets again", func() bool { return !client.admission.failed.isForeign(successor.Addr()) })
	})
}
