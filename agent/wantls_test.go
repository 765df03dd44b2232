package agent

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"
)

// overTLS returns the configuration of a server whose WAN gossip uses TLS.
func (v *testCerts) overTLS(hcl ...string) []string {
	return append([]string{v.hcl(), fmt.Sprintf(`datacenter = %q gossip_wan { transport = "tls" probe_interval = "500ms" probe_timeout = "200ms" }
		retry_interval_wan = "200ms"`, v.dc)}, hcl...)
}

// liveWANMembers counts the live members of the WAN pool.
func (s *testAgent) liveWANMembers() int {
	return strings.Count(s.get("/v1/agent/members?wan=1"), `"Status":1`)
}

// The server port alone connects two datacenters. Joining needs a server certificate, not just one from the same CA.
func TestWANOverTLS(t *testing.T) {
	v := newTestCerts(t)
	other := newDatacenterCerts(t, "dc2", v.ca)
	a := start(t, t.TempDir(), v.overTLS()...)
	join := fmt.Sprintf("retry_join_wan = [%q]", a.rpcAddr())
	b := start(t, t.TempDir(), other.overTLS(join)...)
	for _, s := range []*testAgent{a, b} {
		s.eventually("both servers are WAN members", func() bool { return s.liveWANMembers() == 2 })
		closed := fmt.Sprintf("127.0.0.1:%d", s.Cfg.Network.Ports.SerfWAN)
		if conn, err := net.Dial("tcp", closed); err == nil {
			conn.Close()
			t.Errorf("%s is open", closed)
		}
		if l, err := net.ListenPacket("udp", closed); err != nil {
			t.Errorf("UDP is open: %v", err)
		} else {
			l.Close()
		}
	}
	if port := fmt.Sprintf(`"Port":%d`, b.Cfg.Network.Ports.Server); !strings.Contains(a.get("/v1/agent/members?wan=1"), port) {
		t.Errorf("members are not listed with their server port: %s", a.get("/v1/agent/members?wan=1"))
	}
	b.put("/v1/kv/k", "v")
	a.eventually("requests are forwarded", func() bool { return a.get("/v1/kv/k?raw&dc=dc2") == "v" })

	impostor := newDatacenterCerts(t, "dc3", v.ca)
	impostor.install("client")
	foreign := newDatacenterCerts(t, "dc4", newTestCerts(t).ca)
	for _, x := range []*testCerts{impostor, foreign} {
		s := start(t, t.TempDir(), x.overTLS(join)...)
		s.eventually("the failed join is logged", func() bool { return strings.Contains(s.log.String(), "problem=wan_join_failed") })
		if a.liveWANMembers() != 2 || s.liveWANMembers() != 1 {
			t.Errorf("%s joined the WAN pool", x.dc)
		}
	}
	if !strings.Contains(a.log.String(), "gossip on the RPC port requires TLS with a server certificate: certificate does not identify a server") {
		t.Error("the log does not say why the client was refused")
	}

	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	a.eventually("the stopped server is marked failed", func() bool { return strings.Contains(a.get("/v1/agent/members?wan=1"), `"Status":4`) })
}

// Servers with different WAN transports share one pool, so the setting can be changed one server at a time.
func TestWANTransportsMix(t *testing.T) {
	v := newTestCerts(t)
	var all []*testAgent
	for i, transport := range []string{"udp", "tcp", "tls"} {
		site := newDatacenterCerts(t, fmt.Sprintf("dc%d", i+1), v.ca)
		hcl := []string{site.hcl(), fmt.Sprintf(`datacenter = %q gossip_wan { transport = %q probe_interval = "500ms" } retry_interval_wan = "200ms"`, site.dc, transport)}
		if i == 1 {
			hcl = append(hcl, fmt.Sprintf("retry_join_wan = [%q]", all[0].Cfg.Network.Endpoints.SerfBindWAN.String()))
		}
		if i == 2 {
			hcl = append(hcl, fmt.Sprintf("retry_join_wan = [%q]", all[0].rpcAddr()))
		}
		all = append(all, start(t, t.TempDir(), hcl...))
	}
	for _, s := range all {
		s.eventually("all servers see each other", func() bool { return s.liveWANMembers() == 3 })
		s.eventually("all servers have coordinates", func() bool { return strings.Count(s.get("/v1/coordinate/datacenters"), `"Coord"`) == 3 })
	}
	// A loaded machine may miss one probe, but a broken transport misses all of them.
	suspicions, since := 0, time.Now()
	all[0].eventually("several probe rounds pass without a suspicion", func() bool {
		n := 0
		for _, s := range all {
			n += strings.Count(s.log.String(), "Suspect")
		}
		if n > suspicions {
			suspicions, since = n, time.Now()
		}
		return time.Since(since) > 2*time.Second
	})
	for _, s := range all {
		s.eventually("all servers see each other", func() bool { return s.liveWANMembers() == 3 })
	}
}
