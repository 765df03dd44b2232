package gossip

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func consulServer(c *Config) { c.Tags.Server = true }

func lictorServer(c *Config) {
	c.Tags.Server, c.Tags.Lictor = true, true
	c.DetectConsul = true
}

func usableServers(p *Pool) (names []string) {
	for _, m := range p.Members() {
		if m.Recognized && m.Meta.Server {
			names = append(names, m.Name)
		}
	}
	return names
}

func TestRunningConsulServerNeverSeesLictorServer(t *testing.T) {
	for _, kind := range []Kind{LAN, WAN} {
		for _, build := range []string{"1.7.3:", "1.21.4:"} {
			simulate(t, func(s *sim) {
				const key = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
				consul := s.start(1, func(c *Config) { consulServer(c); c.Kind, c.Tags.Build, c.Encryption.Key = kind, build, key })
				other := s.start(2, func(c *Config) { c.Kind, c.Tags.Server, c.Encryption.Key = kind, kind == WAN, key })
				lictor := s.start(3, func(c *Config) { lictorServer(c); c.Kind, c.Encryption.Key = kind, key })
				s.join(other, 1)
				for _, p := range []*Pool{consul, other} {
					if _, err := lictor.Join(context.Background(), []string{p.Addr().String()}); !errors.Is(err, ErrConsulServer) {
						s.t.Errorf("%v %s: outbound join: %v", kind, build, err)
					}
					if _, err := p.Join(context.Background(), []string{lictor.Addr().String()}); err == nil {
						s.t.Errorf("%v %s: inbound join succeeded", kind, build)
					}
				}
				time.Sleep(time.Minute)
				if consul.NumMembers() != 2 || lictor.NumMembers() != 1 {
					s.t.Errorf("%v %s: Consul has %d members, Lictor %d", kind, build, consul.NumMembers(), lictor.NumMembers())
				}
			})
		}
	}
}

func TestLictorServerReplacesStoppedConsulServers(t *testing.T) {
	for _, status := range []Status{StatusAlive, StatusFailed, StatusLeft} {
		for _, host := range []int{1, 4} { // 1 reuses a name, ID and address
			simulate(t, func(s *sim) {
				old, client := []*Pool{s.start(1, consulServer), s.start(2, consulServer)}, s.start(3, nil)
				s.join(client, 1)
				s.join(client, 2)
				for _, p := range old {
					if status == StatusLeft {
						if err := p.Leave(context.Background()); err != nil {
							s.t.Fatal(err)
						}
					}
					p.Stop()
				}
				s.until(time.Minute, "old servers are "+status.String(), func() bool { return statusOf(client, "node2") == status })
				lictor := s.start(host, lictorServer)
				s.join(lictor, 3)
				if got := usableServers(lictor); !slices.Equal(got, []string{fmt.Sprint("node", host)}) {
					s.t.Errorf("%v: usable servers are %v", status, got)
				}
				s.until(time.Minute, "client sees the new server", func() bool {
					return slices.ContainsFunc(client.Members(), func(m Member) bool { return m.Meta.Lictor && m.Status == StatusAlive })
				})
			})
		}
	}
}

func TestLictorServerDoesNotRejoinAfterRollback(t *testing.T) {
	dir := t.TempDir()
	simulate(t, func(s *sim) {
		lictor := s.start(1, func(c *Config) { lictorServer(c); c.DataDir, c.Tags.ClusterID = dir, "c" })
		s.join(s.start(2, nil), 1)
		time.Sleep(time.Minute)
		lictor.Stop()
		s.join(s.start(3, consulServer), 2)
		restarted, err := New(lictor.cfg)
		if err != nil {
			s.t.Fatal(err)
		}
		defer restarted.Stop()
		if err := restarted.Start(); !errors.Is(err, ErrConsulServer) {
			s.t.Errorf("start: %v", err)
		}
	})
}

func awaitingServer(awaiting *atomic.Bool) func(*Config) {
	return func(c *Config) { lictorServer(c); c.Tags.ClusterID, c.AwaitingRestore = "c", awaiting.Load }
}

func TestClientCannotMergeAwaitingServersWithConsul(t *testing.T) {
	for _, lictorClient := range []bool{false, true} {
		simulate(t, func(s *sim) {
			var awaiting atomic.Bool
			awaiting.Store(true)
			old, first, second := s.start(1, consulServer), s.start(2, awaitingServer(&awaiting)), s.start(3, awaitingServer(&awaiting))
			s.join(first, 3)
			client := s.start(4, func(c *Config) { c.Tags.Lictor = lictorClient })
			if _, err := first.Join(context.Background(), []string{client.Addr().String()}); !errors.Is(err, ErrAwaitingRestore) {
				s.t.Errorf("outbound join: %v", err)
			}
			if n, err := client.Join(context.Background(), []string{first.Addr().String(), second.Addr().String(), old.Addr().String()}); n != 1 {
				s.t.Errorf("the client joined %d servers: %v", n, err)
			}
			time.Sleep(time.Minute)
			for _, p := range []*Pool{old, first, second, client} {
				if p.NumMembers() != 2 {
					s.t.Errorf("%s has %d members, want 2", p.cfg.NodeName, p.NumMembers())
				}
			}

			awaiting.Store(false)
			old.Stop()
			s.join(first, 4)
			s.until(time.Minute, "the other server knows the client", func() bool { return statusOf(second, "node4") == StatusAlive })
		})
	}
}

func TestAwaitingServerOnConsulAddressAdmitsNoClient(t *testing.T) {
	simulate(t, func(s *sim) {
		var awaiting atomic.Bool
		awaiting.Store(true)
		old, client := s.start(1, consulServer), s.start(2, nil)
		s.join(client, 1)
		old.Stop()
		lictor := s.start(1, awaitingServer(&awaiting))
		time.Sleep(5 * time.Minute)
		if n := lictor.NumMembers(); n != 1 {
			s.t.Errorf("the server has %d members", n)
		}
		awaiting.Store(false)
		s.join(lictor, 2)
		s.until(time.Minute, "the client sees the new server", func() bool { return client.ClusterID() == "c" })
	})
}

func TestAwaitingServerJoinsRestoredCluster(t *testing.T) {
	for _, through := range []int{1, 2} {
		simulate(t, func(s *sim) {
			s.start(1, awaitingServer(new(atomic.Bool)))
			s.join(s.start(2, nil), 1)
			added := s.start(3, func(c *Config) { lictorServer(c); c.AwaitingRestore = func() bool { return true } })
			s.join(added, through)
			if got := statusOf(added, "node2"); got != StatusAlive {
				s.t.Errorf("the client is %v", got)
			}
		})
	}
}

// Serf runs one join at a time, so the join of a cutover would wait for each retired address in retry_join.
func TestSilentAddressesDoNotDelayAnAwaitingServer(t *testing.T) {
	simulate(t, func(s *sim) {
		awaiting := func(c *Config) { lictorServer(c); c.AwaitingRestore = func() bool { return true } }
		first, _ := s.start(1, awaiting), s.start(2, awaiting)
		s.start(3, nil)
		s.kill(3)
		failed := make(chan error)
		go func() {
			_, err := first.Join(context.Background(), []string{simAddr(3).String()})
			failed <- err
		}()
		time.Sleep(2 * listTimeout)
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		if _, err := first.Join(ctx, []string{simAddr(2).String()}); err != nil {
			s.t.Errorf("join of a running server: %v", err)
		}
		if err := <-failed; err == nil || !strings.Contains(err.Error(), simAddr(3).String()) {
			s.t.Errorf("join of the silent address: %v", err)
		}
	})
}

func TestListedAliveByFindsASuspectThatAJoinOmits(t *testing.T) {
	simulate(t, func(s *sim) {
		primary := s.wan(1, OverUDP)
		s.join(s.wan(2, OverUDP), 1)
		s.kill(2)
		s.until(time.Minute, "the stopped server is suspected", func() bool { return primary.instance.Load().serf.Memberlist().GetHealthScore() > 0 })
		lictor := s.wan(3, OverUDP)
		s.join(lictor, 1)
		if _, known := lictor.Member("node2.dc2"); known {
			s.t.Fatal("the join has learned of the suspect")
		}
		if got := lictor.ListedAliveBy("node2.dc2"); len(got) != 1 || got[0] != "node1.dc1" {
			s.t.Errorf("the suspect is listed by %v", got)
		}
		s.until(5*time.Minute, "the stopped server fails", func() bool { return statusOf(primary, "node2.dc2") == StatusFailed })
		if got := lictor.ListedAliveBy("node2.dc2"); len(got) != 0 {
			s.t.Errorf("the failed server is listed by %v", got)
		}
	})
}

func TestAnnounceLeftReachesMembersThatKnowTheNode(t *testing.T) {
	simulate(t, func(s *sim) {
		old, client := s.start(1, consulServer), s.start(2, nil)
		s.join(client, 1)
		old.Stop()
		s.until(time.Minute, "the old server fails", func() bool { return statusOf(client, "node1") == StatusFailed })
		lictor := s.start(3, lictorServer)
		s.join(lictor, 2)
		if err := lictor.ForceLeave(context.Background(), "node1", false); !errors.Is(err, ErrNoMember) {
			s.t.Fatalf("ForceLeave: %v", err)
		}
		for _, name := range []string{"node1", "node2"} {
			if err := lictor.AnnounceLeft(context.Background(), name); err != nil {
				s.t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		if old, alive := statusOf(client, "node1"), statusOf(lictor, "node2"); old != StatusLeft || alive != StatusAlive {
			s.t.Errorf("the old server is %v and the client is %v", old, alive)
		}
	})
}
