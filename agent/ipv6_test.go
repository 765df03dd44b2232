package agent

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// startWithoutWait runs an agent until the test ends. It does not wait for a leader.
func startWithoutWait(t *testing.T, hcl ...string) *testAgent {
	t.Helper()
	s, err := newTestAgent(t, hcl...)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Errorf("stop: %v", err)
		}
	})
	return s
}

func TestIPv6OnlyCluster(t *testing.T) {
	probe, err := net.Listen("tcp6", "[::1]:0")
	if err != nil {
		t.Skipf("no IPv6 loopback: %v", err)
	}
	probe.Close()
	run := func(name, hcl string) *testAgent {
		return startWithoutWait(t, ports(t), hcl, fmt.Sprintf(`node_name = %q data_dir = %q bind_addr = "::1" client_addr = "::1"
			performance { raft_multiplier = 1 }`, name, t.TempDir()))
	}
	const server = "server = true bootstrap_expect = 3 "
	first := run("s1", server)
	join := fmt.Sprintf(`retry_join = ["[::1]:%d"]`, first.Cfg.Network.Ports.SerfLAN)
	servers := []*testAgent{first, run("s2", server+join), run("s3", server+join)}
	client := run("c1", join)
	remote := run("r1", fmt.Sprintf(`server = true bootstrap = true datacenter = "dc2" retry_join_wan = ["[::1]:%d"]`, first.Cfg.Network.Ports.SerfWAN))
	for _, s := range servers {
		client.awaitBody("/v1/status/peers", fmt.Sprintf(`"[::1]:%d"`, s.Cfg.Network.Ports.Server))
	}

	client.put("/v1/agent/service/register", fmt.Sprintf(`{"Name":"web","Port":80,"Checks":[{"HTTP":%q,"Interval":"1s"},{"TCP":%q,"Interval":"1s"}]}`,
		client.url("/v1/agent/services"), client.HTTPAddrs()[0]))
	for _, s := range append(servers, client, remote) {
		s.awaitBody("/v1/health/service/web?passing&stale&dc=dc1", `"lan_ipv6":"::1"`)
	}
	client.awaitBody("/v1/operator/autopilot/health", `"Address":"[::1]:`)
	for _, q := range []struct {
		name string
		kind uint16
		want string
	}{
		{"web.service.consul.", dns.TypeAAAA, "AAAA\t::1"},
		{"web.service.consul.", dns.TypeSRV, "AAAA\t::1"},
		{"consul.", dns.TypeNS, "AAAA\t::1"},
		{"r1.node.dc2.consul.", dns.TypeAAAA, "AAAA\t::1"},
		{"1." + strings.Repeat("0.", 31) + "ip6.arpa.", dns.TypePTR, ".node.dc1.consul."},
	} {
		client.eventually(q.name+" resolves", func() bool { return strings.Contains(client.dig(q.name, q.kind).String(), q.want) })
	}

	var leader *testAgent
	client.eventually("a server is the leader", func() bool {
		for _, s := range servers {
			if s.get("/v1/status/leader") == fmt.Sprintf(`"[::1]:%d"`, s.Cfg.Network.Ports.Server) {
				leader = s
			}
		}
		return leader != nil
	})
	if err := leader.Stop(); err != nil {
		t.Fatal(err)
	}
	client.eventually("a write succeeds after failover", func() bool {
		status, _ := client.call("PUT", "/v1/kv/a", "after failover")
		return status == 200
	})
	remote.awaitBody("/v1/kv/a?raw&dc=dc1", "after failover")
}
