package gossip

import (
	"context"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func devServer(cluster string) func(*Config) {
	return func(c *Config) {
		storingServer(cluster)(c)
		c.Tags.Dev, c.OnlyDevServers = true, cluster == ""
	}
}

func storingServer(cluster string) func(*Config) {
	return func(c *Config) {
		lictorServer(c)
		c.Tags.Release, c.Tags.ClusterID = "0.11.0", cluster
	}
}

func TestDevServerWithoutClusterIsSeenOnlyByDevServers(t *testing.T) {
	simulate(t, func(s *sim) {
		dev := s.start(1, devServer(""))
		s.start(2, storingServer("one"))
		s.join(s.start(3, nil), 2)
		s.start(4, storingServer(""))
		s.start(5, nil)
		s.join(s.start(6, devServer("one")), 2)
		for i, want := range map[int]string{2: notDevRemedy, 3: notDevRemedy, 4: notDevRemedy, 5: errDevStarting.Error(), 6: notDevRemedy} {
			if n, err := dev.Join(context.Background(), []string{simAddr(i).String()}); n != 0 || err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("joined %d at agent %d: %v", n, i, err)
			}
			if n, _ := s.pools[i-1].Join(context.Background(), []string{simAddr(1).String()}); n != 0 {
				t.Errorf("agent %d joined the -dev server", i)
			}
		}
		time.Sleep(time.Minute)
		for _, p := range s.pools[1:] {
			for _, m := range p.Members() {
				if m.AddrPort() == simAddr(1) {
					t.Errorf("%s lists the -dev server", p.cfg.NodeName)
				}
			}
		}
	})
}

func TestDevServersJoinADevClusterWithClients(t *testing.T) {
	simulate(t, func(s *sim) {
		s.start(1, devServer("one"))
		s.join(s.start(2, nil), 1)
		first := s.start(3, devServer(""))
		s.join(s.start(4, devServer("")), 3)
		s.join(first, 2)
		s.join(s.start(5, nil), 3)
		s.until(2*time.Minute, "all are in one pool", all(s.pools, func(p *Pool) bool { return alive(p) == 5 && p.ClusterID() == "one" }))
	})
}

func TestDevServerNamesTheRemedyForAnotherCluster(t *testing.T) {
	simulate(t, func(s *sim) {
		dev := s.start(1, devServer("one"))
		s.start(2, devServer("two"))
		s.start(3, storingServer("three"))
		for i, want := range map[int]string{2: "restart one of these -dev agents with -join", 3: notDevRemedy} {
			if _, err := dev.Join(context.Background(), []string{simAddr(i).String()}); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("join agent %d: %v", i, err)
			}
		}
	})
}

func TestDevMarkAddsNoTag(t *testing.T) {
	tags := Tags{Server: true, Datacenter: "dc1", Lictor: true, Release: "0.11.0"}
	plain := tags.Encode()
	tags.Dev = true
	marked := tags.Encode()
	if len(marked) != len(plain) || !maps.Equal(publicTags(marked), publicTags(plain)) {
		t.Errorf("tags with -dev: %v, without: %v", marked, plain)
	}
	if got, _ := ParseTags(marked); !got.Dev || got.Release != tags.Release {
		t.Errorf("parsed %+v", got)
	}
}

// A failed join would count against retry_max, and a join that reaches any address is not repeated.
func TestJoinWaitsUntilDevServerHasACluster(t *testing.T) {
	for name, c := range map[string]struct {
		key   string
		other func(*Config)
		from  int
		to    []int
	}{
		"it joins a client":                   {"", func(*Config) {}, 1, []int{2}},
		"it joins itself and a client":        {"", func(*Config) {}, 1, []int{1, 2}},
		"it joins a server without a cluster": {"", storingServer(""), 1, []int{2}},
		"a client joins it":                   {"", func(*Config) {}, 2, []int{1}},
		"a client joins it with encryption":   {keyA, func(*Config) {}, 2, []int{1}},
		"a server without a cluster joins it": {"", storingServer(""), 2, []int{1}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *sim) {
				dev := s.start(1, func(cfg *Config) { devServer("")(cfg); cfg.Encryption.Key = c.key })
				other := s.start(2, func(cfg *Config) { c.other(cfg); cfg.Encryption.Key = c.key })
				var addresses []string
				for _, i := range c.to {
					addresses = append(addresses, simAddr(i).String())
				}
				done := make(chan error, 1)
				go func() {
					_, err := s.pools[c.from-1].Join(context.Background(), addresses)
					done <- err
				}()
				time.Sleep(3 * time.Second)
				if alive(other) != 1 {
					t.Error("the other agent lists a -dev server without a cluster")
				}
				tags := dev.cfg.Tags
				tags.ClusterID = "one"
				if err := dev.SetTags(context.Background(), tags); err != nil {
					t.Error(err)
				}
				if err := <-done; err != nil {
					t.Error(err)
					return
				}
				if m, ok := other.Member(dev.cfg.NodeName); c.from == 2 && (!ok || m.Meta.ClusterID != "one") {
					t.Errorf("the response lacks the -dev server's cluster: %+v", m)
				}
				s.until(time.Minute, "both are in one pool", all(s.pools, func(p *Pool) bool { return alive(p) == 2 }))
			})
		})
	}
}

// Agents 1 and 2 stand for those of one host.
func TestDevServerOnLoopbackJoinsOnlyItsOwnHost(t *testing.T) {
	for _, cluster := range []string{"", "own"} {
		simulate(t, func(s *sim) {
			dev := s.start(1, func(c *Config) {
				devServer(cluster)(c)
				c.OnOtherHost = func(a netip.Addr) bool { return a.Compare(simAddr(2).Addr()) > 0 }
			})
			s.start(2, devServer(""))
			s.start(3, devServer("other"))
			s.join(s.start(4, nil), 3)
			s.start(5, devServer(""))
			s.start(6, storingServer("stored"))
			addresses := []string{simAddr(2).String()}
			for i := 3; i <= 6; i++ {
				addresses = append(addresses, simAddr(i).String())
				if n, err := dev.Join(context.Background(), []string{simAddr(i).String()}); n != 0 || err == nil || !strings.Contains(err.Error(), "-bind") {
					t.Errorf("joined %d at agent %d: %v", n, i, err)
				}
			}
			if n, err := dev.Join(context.Background(), addresses); n != 1 {
				t.Errorf("joined %d of mixed addresses: %v", n, err)
			}
			time.Sleep(time.Minute)
			for i, p := range s.pools[1:] {
				if _, listed := p.Member(dev.cfg.NodeName); listed != (i == 0) {
					t.Errorf("%s lists the -dev server: %t", p.cfg.NodeName, listed)
				}
			}
		})
	}
}
