package testcluster

import (
	"strings"
	"testing"
	"time"

	"lictor/gossip"
	"lictor/internal/test/kit/tier"
)

func (n *Node) readsFrom(cluster string) bool {
	response := n.Request("GET", "/v1/kv/cluster?raw", "")
	return response.OK() && response.Body == cluster
}

// strayed is a stopped production server, and a test cluster that its clients have joined.
type strayed struct {
	*Cluster
	server, testServer, testClient *Node
	misled, follower               *Node // only misled has the test server in retry_join
}

func runStrayed(t *testing.T, scenario func(s strayed)) {
	Run(t, 0, 0, "", func(c *Cluster) {
		s := strayed{Cluster: c}
		s.server = c.addJoining("s1", true, "bootstrap_expect = 1")
		s.misled = c.addJoining("c1", false, "", 1, 4, 9)
		s.follower = c.addJoining("c2", false, "", 1)
		s.server.putEventually("/v1/kv/cluster", "production")
		c.Sleep(30 * time.Second)
		s.testServer = c.addJoining("t1", true, "bootstrap_expect = 1")
		s.testClient = c.addJoining("t2", false, "", 4)
		s.testServer.putEventually("/v1/kv/cluster", "test")
		s.server.Kill()
		c.Eventually("the clients move", func() bool { return s.misled.readsFrom("test") && s.follower.readsFrom("test") })
		c.Sleep(5 * time.Second)
		scenario(s)
		c.checkNoneExited()
	})
}

func TestClientsReturnToFormerCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, meanwhile := range map[string]func(strayed){
		"running": func(strayed) {},
		"restarted": func(s strayed) {
			s.misled.Crash()
			s.misled.Start()
		},
		"server rejoins during its start": func(s strayed) { s.Net.Latency(0) },
		"failed join": func(s strayed) {
			if s.misled.Request("PUT", "/v1/agent/join/10.0.0.1", "").OK() {
				s.Error("the client joined a stopped server")
			}
		},
		"other cluster is down": func(s strayed) {
			s.testServer.Kill()
			s.testClient.Kill()
		},
	} {
		t.Run(name, func(t *testing.T) {
			runStrayed(t, func(s strayed) {
				meanwhile(s)
				s.Sleep(5 * time.Second)
				s.server.Start()
				returned := func() bool { return s.misled.readsFrom("production") && s.follower.readsFrom("production") }
				s.Eventually("the clients return", returned)
				s.Sleep(90 * time.Second)
				if members := s.server.Get("/v1/agent/members"); !returned() || strings.Contains(members, `"t2"`) {
					s.Errorf("the clusters did not stay apart: %s", members)
				}
				if !s.testServer.running {
					return
				}
				if nodes := s.testClient.Get("/v1/catalog/nodes"); !s.testClient.readsFrom("test") || strings.Contains(nodes, `"c1"`) {
					s.Errorf("the test cluster has the nodes %s", nodes)
				}
			})
		})
	}
}

func TestClientFindsFormerClusterAtNewAddress(t *testing.T) {
	t.Parallel()
	runStrayed(t, func(s strayed) {
		s.server.Addr = "10.0.0.9"
		s.server.Start()
		s.Eventually("the client returns", func() bool { return s.misled.readsFrom("production") })
	})
}

func TestRestartedClientKeepsPoolsApart(t *testing.T) {
	t.Parallel()
	runStrayed(t, func(s strayed) {
		s.follower.putEventually("/v1/agent/join/10.0.0.4", "")
		s.misled.Shutdown()
		s.server.Start()
		s.Sleep(time.Second)
		s.Net.Delay(s.misled.Addr, 20*time.Millisecond) // concurrent joins overlap
		s.misled.Start()
		s.Eventually("the client returns", func() bool { return s.misled.readsFrom("production") })
		s.Sleep(90 * time.Second)
		if members := s.server.Get("/v1/agent/members"); strings.Contains(members, `"t2"`) || !strings.Contains(s.testServer.log.String(), "Leave: c1") {
			s.Errorf("the client did not leave the test cluster, or took others along: %s", members)
		}
	})
}

// cutOverAndBack replaces the test server for a while with a member that has the tags of a Consul server.
func (s strayed) cutOverAndBack() {
	const address = "10.0.0.20"
	s.testServer.Kill()
	s.Sleep(30 * time.Second)
	consul, err := gossip.New(gossip.Config{
		Kind: gossip.LAN, NodeName: "consul", Network: s.Net.Host(address), BindAddr: address, BindPort: 8301,
		Tags: gossip.Tags{Server: true, Datacenter: "dc1", ID: "consul", Build: "1.20.0:", Ports: gossip.Ports{Server: 8300}},
	})
	if err == nil {
		err = consul.Start()
	}
	if err != nil {
		s.Fatal(err)
	}
	defer consul.Stop()
	if _, err := consul.Join(s.Context(), []string{s.misled.Addr}); err != nil {
		s.Fatal(err)
	}
	for _, name := range []string{"s1", "t1"} { // clients use no Consul server while a Lictor server may return
		s.misled.putEventually("/v1/agent/force-leave/"+name, "")
	}
	s.Sleep(30 * time.Second)
	if err := consul.Leave(s.Context()); err != nil {
		s.Fatal(err)
	}
	s.testServer.Start()
}

func TestClientStaysInNewCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, meanwhile := range map[string]func(strayed){
		"join": func(s strayed) {
			s.misled.putEventually("/v1/agent/join/10.0.0.4", "")
			s.misled.Crash()
			s.misled.Start()
		},
		"leave": func(s strayed) {
			s.misled.Quit()
			s.misled.Start()
		},
		"leave with rejoin_after_leave": func(s strayed) {
			s.misled.Shutdown()
			s.misled.Settings = "rejoin_after_leave = true"
			s.misled.Start()
			s.Sleep(5 * time.Second)
			s.misled.Quit()
			s.misled.Start()
		},
		"cutover": strayed.cutOverAndBack,
		"changed retry_join": func(s strayed) {
			s.misled.Crash()
			s.misled.RetryJoin = []string{"10.0.0.4"}
			s.misled.Start()
		},
		"one-way partition": func(s strayed) { s.Net.CutOneWay(s.server.Addr, s.misled.Addr) },
		"blocked RPC port":  func(s strayed) { s.Net.BlockIncoming(s.server.Addr, 8300) },
		"third cluster":     func(s strayed) { s.server.Settings = `data_dir = "` + s.TempDir() + `"` },
	} {
		t.Run(name, func(t *testing.T) {
			runStrayed(t, func(s strayed) {
				meanwhile(s)
				s.Sleep(30 * time.Second)
				s.server.Start()
				s.Sleep(time.Minute)
				if !s.misled.readsFrom("test") || strings.Contains(s.misled.log.String(), "returning to") {
					s.Error("the client left the new cluster")
				}
			})
		})
	}
}

func TestClientReturnsOnlyToLeader(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		first := c.addJoining("s1", true, "bootstrap_expect = 2")
		second := c.addJoining("s2", true, "bootstrap_expect = 2", 1)
		client := c.addJoining("c1", false, "", 1, 4)
		client.putEventually("/v1/kv/cluster", "production")
		c.Sleep(30 * time.Second)
		c.addJoining("t1", true, "bootstrap_expect = 1").putEventually("/v1/kv/cluster", "test")
		c.Cut(first)
		second.Kill()
		c.Eventually("the client moves", func() bool { return client.readsFrom("test") })
		c.Sleep(time.Minute)
		c.Heal()
		if c.Sleep(time.Minute); !client.readsFrom("test") {
			c.Error("the client returned to a cluster without a leader")
		}
		second.Start()
		c.Eventually("the client returns", func() bool { return client.readsFrom("production") })
	})
}
