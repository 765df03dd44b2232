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
