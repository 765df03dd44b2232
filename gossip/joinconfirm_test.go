package gossip

import (
	"fmt"
	"testing"
	"time"
)

// startCluster starts servers on the hosts 1 to 3, with node IDs of their own.
func (s *sim) startCluster(cluster string) (servers []*Pool) {
	for i := 1; i <= 3; i++ {
		p := s.start(i, func(c *Config) {
			server(cluster)(c)
			c.Tags.ID = fmt.Sprintf("%s-%d", cluster, i)
		})
		if i > 1 {
			s.join(p, 1)
		}
		servers = append(servers, p)
	}
	return servers
}

func TestJoinOfRebuiltClusterFailsUntilItIsAccepted(t *testing.T) {
	simulate(t, func(s *sim) {
		old := s.startCluster("one")
		client := s.start(9, nil)
		s.join(client, 1)
		s.until(10*time.Second, "the pool has converged", all(s.pools, func(p *Pool) bool { return alive(p) == 4 }))
		time.Sleep(10 * time.Second) // the client has sent all copies of its own alive message
		for _, p := range old {
			if err := p.Stop(); err != nil {
				s.t.Fatal(err)
			}
		}
		rebuilt := s.startCluster("two")
		// Gossip from the rebuilt servers changes the client's cluster ID, but not the tags in its member list.
		for _, p := range rebuilt {
			_ = client.admission.NotifyAlive(p.instance.Load().serf.Memberlist().LocalNode()) // rejects them until they are the majority
		}
		if id := client.ClusterID(); id != "two" {
			s.t.Fatalf("the client is in cluster %q", id)
		}
		err := client.JoinAndConfirm(s.t.Context(), simAddr(1).String())
		if err == nil {
			s.t.Fatalf("the join succeeded, and the server lists %v", rebuilt[0].Members())
		}
		assertContains(s.t, err.Error(), "refused the join", "another cluster, one")

		s.until(3*time.Minute, "a join succeeds", func() bool {
			time.Sleep(5 * time.Second)
			return client.JoinAndConfirm(s.t.Context(), simAddr(1).String()) == nil
		})
		s.until(time.Second, "the server lists the client", func() bool { return statusOf(rebuilt[0], "node9") == StatusAlive })
	})
}

func TestConfirmationDoesNotDelayACorrectJoin(t *testing.T) {
	simulate(t, func(s *sim) {
		s.startCluster("one")
		took := func(join func(*Pool) error, host int) time.Duration {
			p := s.start(host, nil)
			start := time.Now()
			if err := join(p); err != nil {
				s.t.Fatal(err)
			}
			return time.Since(start)
		}
		plain := took(func(p *Pool) error {
			_, err := p.Join(s.t.Context(), []string{simAddr(1).String()})
			return err
		}, 8)
		confirmed := took(func(p *Pool) error { return p.JoinAndConfirm(s.t.Context(), simAddr(1).String()) }, 9)
		if confirmed > plain {
			s.t.Errorf("the join took %s instead of %s", confirmed, plain)
		}
	})
}
