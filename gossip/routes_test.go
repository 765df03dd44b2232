package gossip

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

const simRPCPort = 8300

// wan starts a WAN pool on host i in its own datacenter. Plain connections to the RPC port stand in for TLS.
func (s *sim) wan(i int, transport Transport, change ...func(*Config)) *Pool {
	s.t.Helper()
	host := s.net.Host(simHost(i))
	l, err := host.Listen(netip.AddrPortFrom(simAddr(i).Addr(), simRPCPort))
	if err != nil {
		s.t.Fatal(err)
	}
	return s.start(i, func(c *Config) {
		c.Kind, c.Transport = WAN, transport
		c.Tags.Server, c.Tags.Datacenter, c.Tags.Transport, c.Tags.Ports.Server = true, "dc"+c.NodeName[4:], transport, simRPCPort
		c.TLS = &TLSTransport{Listener: l, Dial: func(ctx context.Context, datacenter, address string) (net.Conn, error) {
			if want := simDatacenter(address); datacenter != "" && datacenter != want {
				s.t.Errorf("dialed %s with the wrong datacenter %q", address, datacenter)
			}
			return host.Dial(ctx, address)
		}}
		if transport == OverTLS {
			c.BindPort = simRPCPort
		}
		for _, more := range change {
			more(c)
		}
	})
}

func simDatacenter(address string) string {
	addr := netip.MustParseAddrPort(address).Addr().As4()
	return "dc" + string('0'+rune(addr[3]))
}

// noPackets drops UDP between all hosts.
func (s *sim) noPackets(hosts int) {
	for i := range hosts {
		for k := range i {
			s.net.BlockUDP(simHost(i), simHost(k))
		}
	}
}

// joinWAN makes p join other, on the RPC port if p uses TLS.
func (s *sim) joinWAN(p, other *Pool) {
	s.t.Helper()
	at := netip.AddrPortFrom(other.Addr().Addr(), other.Addr().Port())
	if p.cfg.Transport == OverTLS {
		at = netip.AddrPortFrom(at.Addr(), simRPCPort)
	}
	if n, err := p.Join(context.Background(), []string{at.String()}); n != 1 || err != nil {
		s.t.Fatalf("join %s: %d, %v", at, n, err)
	}
}

// With UDP blocked, a WAN over TCP or TLS keeps members alive and detects failures, partitions and recovery.
func TestWANWithoutUDP(t *testing.T) {
	tier.Slow(t)
	for _, transports := range [][]Transport{{OverTCP, OverTCP, OverTCP}, {OverTLS, OverTLS, OverTLS}, {OverTLS, OverTCP, OverUDP}} {
		simulate(t, func(s *sim) {
			s.noPackets(3)
			var log lockedBuffer
			for i, transport := range transports {
				p := s.wan(i, transport, logged(&log))
				if i > 0 {
					s.joinWAN(s.pools[0], p)
				}
			}
			s.until(10*time.Second, "all are alive", all(s.pools, func(p *Pool) bool { return alive(p) == 3 }))
			for end := time.Now().Add(10 * time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
				for _, p := range s.pools {
					if alive(p) != 3 {
						t.Fatalf("%v: %s does not see all", transports, p.cfg.NodeName)
					}
				}
			}
			if text := log.String(); strings.Contains(text, "UDP probes failed") {
				t.Errorf("%v: packets are lost: %s", transports, text)
			}
			s.net.Isolate(simHost(2))
			s.until(time.Minute, "the partition is detected", all(s.pools[:2], func(p *Pool) bool { return alive(p) == 2 }))
			s.net.HealAll()
			s.until(2*time.Minute, "the partition has healed", all(s.pools, func(p *Pool) bool { return alive(p) == 3 }))
			s.net.PowerOff(simHost(2))
			s.until(time.Minute, "the failure is detected", all(s.pools[:2], func(p *Pool) bool { return statusOf(p, "node2.dc2") == StatusFailed }))
		})
	}
}

// Each transport binds only the ports it needs.
func TestTransportsListen(t *testing.T) {
	simulate(t, func(s *sim) {
		for i, transport := range []Transport{OverUDP, OverTCP, OverTLS} {
			p := s.wan(i, transport)
			udp, err := s.net.Host(simHost(i)).ListenPacket(simAddr(i))
			if (err != nil) != (transport == OverUDP) {
				t.Errorf("%v: bind UDP port: %v", transport, err)
			}
			tcp, err2 := s.net.Host(simHost(i)).Listen(simAddr(i))
			if (err2 != nil) != (transport != OverTLS) {
				t.Errorf("%v: bind TCP port: %v", transport, err2)
			}
			if err == nil {
				udp.Close()
			}
			if err2 == nil {
				tcp.Close()
			}
			want := simAddr(i).Port()
			if transport == OverTLS {
				want = simRPCPort
			}
			if p.Addr().Port() != want {
				t.Errorf("%v: advertised address is %v", transport, p.Addr())
			}
		}
	})
}

// The stricter of two transports applies, and failed members keep their routes.
func TestRoutes(t *testing.T) {
	at := netip.MustParseAddrPort("10.0.0.7:8302")
	rpcAddr := netip.MustParseAddrPort("10.0.0.7:8300")
	for _, c := range []struct {
		own, other Transport
		want       Transport
		to         netip.AddrPort
	}{
		{OverUDP, OverUDP, OverUDP, at}, {OverUDP, OverTCP, OverTCP, at}, {OverUDP, OverTLS, OverTLS, rpcAddr},
		{OverTCP, OverUDP, OverTCP, at}, {OverTCP, OverTLS, OverTLS, rpcAddr}, {OverTLS, OverUDP, OverTLS, rpcAddr},
	} {
		g := newAdmission(&Config{Kind: WAN, Transport: c.own}, nil)
		m := Member{Name: "s.dc7", Addr: at.Addr(), Port: at.Port(), Meta: Tags{Server: true, Datacenter: "dc7", Transport: c.other, Ports: Ports{Server: 8300}}}
		if got := g.routeTo(endpoint{addr: at}, "s.dc7"); got != (route{transport: c.own, to: at, datacenter: "dc7"}) {
			t.Errorf("%v to a non-member: %+v", c.own, got)
		}
		for _, event := range []EventType{MemberJoin, MemberFail} {
			g.observe(Event{Type: event, Member: m})
			if got := g.routeTo(endpoint{addr: at}, ""); got != (route{transport: c.want, to: c.to, datacenter: "dc7", member: true}) {
				t.Errorf("%v and %v: %+v", c.own, c.other, got)
			}
		}
		g.observe(Event{Type: MemberReap, Member: m})
		if g.routeTo(endpoint{addr: at}, "").member {
			t.Error("a reaped member still has a route")
		}
	}
}

func TestTransportNames(t *testing.T) {
	for i, name := range Transports() {
		if got := ParseTransport(name); got != Transport(i) || got.String() != name {
			t.Errorf("%s is %v", name, got)
		}
	}
	if ParseTransport("pigeons") != OverUDP {
		t.Error("an unknown transport did not parse as UDP")
	}
}

func TestInvalidTransportConfig(t *testing.T) {
	for _, c := range []Config{
		{NodeName: "n", Transport: OverTCP}, {NodeName: "n", TLS: &TLSTransport{}},
		{NodeName: "n", Kind: WAN, Tags: Tags{Server: true}, Transport: OverTLS},
	} {
		if _, err := New(c); err == nil {
			t.Errorf("%v, %v", c.Kind, c.Transport)
		}
	}
}
