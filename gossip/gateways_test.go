package gossip

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"

	"lictor/internal/test/kit/fakenet"
	"lictor/internal/test/kit/gossipmsg"
	"lictor/internal/test/kit/tier"
)

// fakeGateways federates datacenters that each have a network of their own, in which server i has the address simAddr(i). The
// network of the embedded sim carries only the connections between gateways, and gives each server a host.
type fakeGateways struct {
	*sim
	dir                  string
	networks             map[string]*fakenet.Network
	inEffect, consul     atomic.Bool
	packetDials, streams atomic.Int64

	mu       sync.Mutex      // guards the fields below
	names    []string        // by host number, from 1
	unserved map[string]bool // by datacenter
	open     map[*fakeGatewayConn]bool
}

func withGateways(t *testing.T, test func(*fakeGateways)) {
	dir := t.TempDir()
	simulate(t, func(s *sim) {
		g := &fakeGateways{sim: s, dir: dir, networks: map[string]*fakenet.Network{}, unserved: map[string]bool{}, open: map[*fakeGatewayConn]bool{}}
		g.inEffect.Store(true)
		test(g)
	})
}

// hostOf returns the host of a member in the network between the gateways.
func (g *fakeGateways) hostOf(name string) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Contains(g.names, name) {
		g.names = append(g.names, name)
	}
	return slices.Index(g.names, name) + 1
}

func (g *fakeGateways) setServed(datacenter string, served bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.unserved[datacenter] = !served
}

func (g *fakeGateways) serves(datacenter string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.unserved[datacenter]
}

// openWith counts the open ends of connections whose peer is in a datacenter.
func (g *fakeGateways) openWith(datacenter string) (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for c := range g.open {
		if c.PeerDatacenter() == datacenter {
			n++
		}
	}
	return n
}

func (g *fakeGateways) wrap(conn net.Conn, peer string, consul bool) net.Conn {
	c := &fakeGatewayConn{Conn: conn, gateways: g, peer: peer, consul: consul}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open[c] = true
	return c
}

// dial connects two members. In place of a TLS handshake, it sends the framing and its own name.
func (g *fakeGateways) dial(ctx context.Context, from, to string, consul bool) (net.Conn, error) {
	conn, err := g.net.Host(simHost(g.hostOf(from))).Dial(ctx, simAddr(g.hostOf(to)).String())
	if err != nil {
		return nil, err
	}
	if _, err := fmt.Fprintf(conn, "%-5t %-26s", consul, from); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return g.wrap(conn, to, consul), nil
}

func (g *fakeGateways) listen(name string) net.Listener {
	i := g.hostOf(name)
	l, err := g.net.Host(simHost(i)).Listen(simAddr(i))
	if err != nil {
		g.t.Fatal(err)
	}
	return fakeGatewayListener{l, g}
}

type fakeGatewayListener struct {
	net.Listener
	gateways *fakeGateways
}

func (l fakeGatewayListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	var hello [32]byte
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := io.ReadFull(conn, hello[:]); err != nil {
		conn.Close()
		return l.Accept()
	}
	_ = conn.SetDeadline(time.Time{})
	fields := strings.Fields(string(hello[:]))
	return l.gateways.wrap(conn, fields[1], fields[0] == "true"), nil
}

type fakeGatewayConn struct {
	net.Conn
	gateways *fakeGateways
	peer     string
	consul   bool
	dead     atomic.Bool // discards writes, like a gateway that has lost power
}

func (c *fakeGatewayConn) ConsulPackets() bool  { return c.consul }
func (c *fakeGatewayConn) PeerIdentity() string { return c.peer }

func (c *fakeGatewayConn) PeerDatacenter() string {
	_, datacenter := splitName(c.peer)
	return datacenter
}

// RemoteAddr is outside the allowed networks of the servers.
func (c *fakeGatewayConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort("192.0.2.1:8443"))
}

func (c *fakeGatewayConn) Write(b []byte) (int, error) {
	if c.dead.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *fakeGatewayConn) Close() error {
	c.gateways.mu.Lock()
	delete(c.gateways.open, c)
	c.gateways.mu.Unlock()
	return c.Conn.Close()
}

// server starts node i of a datacenter. Node 1 also takes the connections for any server.
func (g *fakeGateways) server(datacenter string, i int, change ...func(*Config)) *Pool {
	g.t.Helper()
	name := fmt.Sprintf("node%d.%s", i, datacenter)
	if g.networks[datacenter] == nil {
		g.networks[datacenter] = fakenet.New(1)
	}
	dial := func(ctx context.Context, to, node, address string, packets bool) (net.Conn, error) {
		if to == datacenter || (node == "") != (address == "") || (node != "" && address != "10.0.0."+node[4:]+":8300") {
			g.t.Errorf("%s dialed node %q of %s at %q", name, node, to, address)
		}
		if node == "" {
			node = "node1"
		}
		if packets {
			g.packetDials.Add(1)
		} else {
			g.streams.Add(1)
		}
		return g.dial(ctx, name, node+"."+to, packets && g.consul.Load())
	}
	return g.start(i, func(c *Config) {
		c.Kind, c.Network, c.DataDir = WAN, g.networks[datacenter].Host(simHost(i)), g.dir+"/"+name
		c.Tags = Tags{Server: true, Lictor: true, Datacenter: datacenter, ID: name, ClusterID: datacenter, Ports: Ports{Server: simRPCPort}}
		c.AllowedCIDRs = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}
		c.DetectConsul = true
		c.TLS = &TLSTransport{Listener: g.listen(name)}
		c.Gateways = &GatewayTransport{InEffect: g.inEffect.Load, Serves: g.serves, Dial: dial}
		for _, more := range change {
			more(c)
		}
	})
}

// startAll starts three servers in dc1 and dc2, and one in dc3.
func (g *fakeGateways) startAll(change ...func(*Config)) {
	for n, datacenter := range []string{"dc1", "dc1", "dc1", "dc2", "dc2", "dc2", "dc3"} {
		g.server(datacenter, n%3+1, change...)
	}
}

func (g *fakeGateways) federate(change ...func(*Config)) {
	g.t.Helper()
	g.startAll(change...)
	for n, p := range g.pools {
		if n%3 > 0 {
			g.join(p, 1)
		} else if n > 0 {
			g.joinPrimary(p)
		}
	}
	g.untilAllAlive(2 * time.Minute)
}

func acceptAnyPool([]Member) error { return nil }

func (g *fakeGateways) joinPrimary(p *Pool) {
	g.t.Helper()
	if err := p.JoinThroughGateways(g.t.Context(), "dc1", acceptAnyPool); err != nil {
		g.t.Fatal(err)
	}
}

func (g *fakeGateways) untilAllAlive(limit time.Duration) {
	g.t.Helper()
	g.until(limit, "all are alive", all(g.pools, func(p *Pool) bool { return alive(p) == len(g.pools) }))
}

// stop stops the pools from index i on, without a leave.
func (g *fakeGateways) stop(i int) {
	for _, p := range g.pools[i:] {
		if err := p.Stop(); err != nil {
			g.t.Error(err)
		}
	}
	g.pools = g.pools[:i]
}

func TestIdleGossipThroughGateways(t *testing.T) {
	tier.Slow(t)
	for _, consul := range []bool{false, true} {
		withGateways(t, func(g *fakeGateways) {
			g.consul.Store(consul)
			var log lockedBuffer
			g.federate(logged(&log))
			time.Sleep(2 * time.Minute) // each pair has exchanged a probe
			packetDials, streams := g.packetDials.Load(), g.streams.Load()
			const minutes = 70 // longer than the idle timeouts
			time.Sleep(minutes * time.Minute)
			if n := g.packetDials.Load() - packetDials; n != 0 {
				t.Errorf("consul=%t: %d new packet connections", consul, n)
			}
			if n := g.streams.Load() - streams; n > int64(minutes*len(g.pools)) {
				t.Errorf("consul=%t: %d streams are more than the periodic push/pulls", consul, n)
			}
			for _, text := range []string{"unexpected node", "Suspect", "probes failed", "Blocked alive", "dropping gossip"} {
				if strings.Contains(log.String(), text) {
					t.Errorf("consul=%t: the log has %q", consul, text)
				}
			}
			g.untilAllAlive(0)
		})
	}
}

func TestFailureBehindGateways(t *testing.T) {
	tier.Slow(t)
	withGateways(t, func(g *fakeGateways) {
		g.federate()
		g.net.Isolate(simHost(g.hostOf("node1.dc3")))
		g.until(3*time.Minute, "only the server of dc3 fails", all(g.pools[:6], func(p *Pool) bool {
			return statusOf(p, "node1.dc3") == StatusFailed && alive(p) == 6
		}))
		g.net.HealAll()
		g.untilAllAlive(5 * time.Minute)
		g.stop(6)
		g.until(3*time.Minute, "the stopped server fails", all(g.pools, func(p *Pool) bool { return alive(p) == 6 }))
		g.server("dc3", 1)
		g.untilAllAlive(2 * time.Minute)
	})
}

// Serf alone takes a minute or more to retry a failed member, and meanwhile no request reaches its datacenter.
func TestFailedDatacenterReturnsSoonAfterItsGateway(t *testing.T) {
	tier.Slow(t)
	withGateways(t, func(g *fakeGateways) {
		g.federate()
		for round := range 5 {
			g.net.Isolate(simHost(g.hostOf("node1.dc3")))
			time.Sleep(5*time.Minute + time.Duration(round)*7*time.Second)
			if status := statusOf(g.pools[0], "node1.dc3"); status != StatusFailed {
				t.Fatalf("the server of dc3 has status %v", status)
			}
			g.net.HealAll()
			g.untilAllAlive(gatewayRetryInterval + 5*time.Second)
		}
	})
}

// A new secondary misses broadcasts until its gateway runs. Each round could pass by the chance of a periodic push/pull.
func TestSecondaryLearnsOfAJoinThatItMissed(t *testing.T) {
	tier.Slow(t)
	for range 5 {
		withGateways(t, func(g *fakeGateways) {
			g.server("dc1", 1)
			first, second := g.server("dc2", 1), g.server("dc3", 1)
			g.joinPrimary(first)
			g.net.Isolate(simHost(g.hostOf("node1.dc2")))
			g.joinPrimary(second)
			time.Sleep(15 * time.Second)
			g.net.HealAll()
			g.until(gatewayRetryInterval+20*time.Second, "dc2 lists dc3", func() bool { return statusOf(first, "node1.dc3") == StatusAlive })
		})
	}
}

// Memberlist does not repeat a broadcast that it has spent on routes that did not work. If that was a refutation, a healthy server
// fails. A tag update is the same message. Each round could pass by the chance of a periodic push/pull.
func TestBroadcastThatWasLostWithoutGatewaysArrivesAfterwards(t *testing.T) {
	tier.Slow(t)
	for range 10 {
		withGateways(t, func(g *fakeGateways) {
			primary, secondary := g.server("dc1", 1), g.server("dc2", 1)
			g.joinPrimary(secondary)
			time.Sleep(2 * gatewayRetryInterval)
			g.setServed("dc1", false)
			tags := secondary.cfg.Tags
			tags.Ports.GRPC = 8502
			if err := secondary.SetTags(g.t.Context(), tags); err != nil {
				g.t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			g.setServed("dc1", true)
			g.until(gatewayRetryInterval+10*time.Second, "dc1 has the update", func() bool {
				m, _ := primary.Member("node1.dc2")
				return m.Meta.Ports.GRPC == 8502
			})
		})
	}
}

func TestOnlyAWhollyFailedDatacenterIsRetriedSooner(t *testing.T) {
	member := func(name string, status Status) Member { return Member{Name: name, Status: status} }
	got := failedDatacenters([]Member{member("a.dc1", StatusFailed), member("b.dc1", StatusAlive), member("c.dc1", StatusFailed),
		member("a.dc2", StatusLeft), member("a.dc3", StatusLeft), member("b.dc3", StatusFailed)})
	if len(got) != 1 || len(got["dc3"]) != 1 || got["dc3"][0].Name != "b.dc3" {
		t.Errorf("got %v", got)
	}
}

func TestRestartOfAllServersBehindGateways(t *testing.T) {
	tier.Slow(t)
	withGateways(t, func(g *fakeGateways) {
		g.federate()
		time.Sleep(5 * time.Second)
		g.stop(0)
		g.inEffect.Store(false)
		dials := g.streams.Load() + g.packetDials.Load()
		g.startAll()
		time.Sleep(time.Minute) // the next regular attempt is more than 10 s away
		if n := g.streams.Load() + g.packetDials.Load() - dials; n != 0 || alive(g.pools[0]) != 3 {
			t.Errorf("before the feature is in effect: %d dials, %d members", n, alive(g.pools[0]))
		}
		g.inEffect.Store(true)
		g.untilAllAlive(10 * time.Second)
	})
}

// A new secondary joins before it has reported a gateway. Later it is removed.
func TestDatacenterStartsAndStopsBeingServed(t *testing.T) {
	withGateways(t, func(g *fakeGateways) {
		g.setServed("dc2", false)
		var log lockedBuffer
		primary, secondary := g.server("dc1", 1, logged(&log)), g.server("dc2", 1)
		refuse := func([]Member) error { return errRetired }
		if err := secondary.JoinThroughGateways(context.Background(), "dc1", refuse); !errors.Is(err, errRetired) || alive(primary) != 1 {
			t.Errorf("refused join: %v, %d members", err, alive(primary))
		}
		g.joinPrimary(secondary)
		g.until(10*time.Minute, "the primary misses the secondary", func() bool { return statusOf(primary, "node1.dc2") == StatusFailed })
		if alive(secondary) != 2 || strings.Contains(log.String(), "unexpected node") {
			t.Errorf("the secondary lists %d members, and the primary logged: %s", alive(secondary), log.String())
		}
		g.setServed("dc2", true)
		g.untilAllAlive(5 * time.Second)
		time.Sleep(time.Minute)
		g.net.Isolate(simHost(g.hostOf("node1.dc2"))) // the peer closes nothing
		if n := g.openWith("dc2"); n < 2 {
			t.Fatalf("%d connections", n)
		}
		g.setServed("dc2", false)
		g.until(2*gatewayCheckInterval, "the connections close", func() bool { return g.openWith("dc2") == 0 })
	})
}

func TestJoinThroughGatewaysNeedsOnlyTheFeature(t *testing.T) {
	withGateways(t, func(g *fakeGateways) {
		g.inEffect.Store(false)
		g.setServed("dc1", false)
		g.server("dc1", 1)
		p := g.server("dc2", 1)
		if err := p.JoinThroughGateways(context.Background(), "dc1", acceptAnyPool); !errors.Is(err, errNoGateway) {
			t.Errorf("join without the feature: %v", err)
		}
		g.inEffect.Store(true)
		g.joinPrimary(p)
		g.untilAllAlive(time.Second)
	})
}

func TestConnectionToLeftServerCloses(t *testing.T) {
	withGateways(t, func(g *fakeGateways) {
		g.server("dc1", 1)
		p := g.server("dc2", 1)
		g.joinPrimary(p)
		time.Sleep(time.Minute)
		if err := p.Leave(context.Background()); err != nil {
			t.Fatal(err)
		}
		g.net.Isolate(simHost(g.hostOf("node1.dc2"))) // the peer closes nothing
		g.until(nonMemberIdleTimeout+2*gatewayCheckInterval, "only the inbound connection is left", func() bool { return g.openWith("dc2") <= 1 })
	})
}

func TestUnreachableGatewayDelaysNoOtherJoin(t *testing.T) {
	withGateways(t, func(g *fakeGateways) {
		g.server("dc1", 1)
		g.net.Isolate(simHost(g.hostOf("node1.dc1")))
		g.server("dc2", 1)
		p, result := g.server("dc2", 2), make(chan error)
		go func() { result <- p.JoinThroughGateways(context.Background(), "dc1", acceptAnyPool) }()
		time.Sleep(5 * time.Second)
		start := time.Now()
		if g.join(p, 1); time.Since(start) > time.Second {
			t.Errorf("a local join took %v", time.Since(start))
		}
		if err := <-result; err == nil || strings.Contains(err.Error(), noAddress) {
			t.Errorf("join: %v", err)
		}
	})
}

func TestDeadConnectionInConsulFramingIsReplaced(t *testing.T) {
	withGateways(t, func(g *fakeGateways) {
		g.consul.Store(true)
		primary := g.server("dc1", 1)
		g.joinPrimary(g.server("dc2", 1))
		time.Sleep(time.Minute)
		g.mu.Lock()
		for c := range g.open {
			c.dead.Store(true)
		}
		g.mu.Unlock()
		time.Sleep(30 * time.Second)
		if !primary.Responding(primary.Members())["node1.dc2"] {
			t.Error("packets are still lost")
		}
	})
}

// The peer is written from the description of Consul's wire format.
func TestConsulPacketFraming(t *testing.T) {
	withGateways(t, func(g *fakeGateways) {
		g.consul.Store(true)
		g.server("dc1", 1)
		l := g.listen("node1.dc2")
		defer l.Close()
		out, err := g.dial(context.Background(), "node1.dc2", "node1.dc1", true)
		if err != nil {
			t.Fatal(err)
		}
		defer out.Close()
		var in net.Conn
		for seq := range 3 {
			ping := bytes.NewBuffer([]byte{gossipmsg.Ping})
			codec.NewEncoder(ping, &codec.MsgpackHandle{}).MustEncode(map[string]any{
				"SeqNo": seq, "Node": "node1.dc1", "SourceAddr": []byte{10, 0, 0, 1}, "SourcePort": 8301, "SourceNode": "node1.dc2",
			})
			if _, err := out.Write(append([]byte{0, 0, 0, byte(ping.Len())}, ping.Bytes()...)); err != nil {
				t.Fatal(err)
			}
			if in == nil {
				if in, err = l.Accept(); err != nil {
					t.Fatal(err)
				}
				defer in.Close()
			}
			var size uint32
			if err := binary.Read(in, binary.BigEndian, &size); err != nil || size == 0 || size > 1400 {
				t.Fatalf("response %d has %d bytes: %v", seq, size, err)
			}
			if _, err := io.ReadFull(in, make([]byte, size)); err != nil {
				t.Fatal(err)
			}
			_ = out.SetReadDeadline(time.Now().Add(ackTimeout + time.Second))
			if n, _ := out.Read(make([]byte, 1)); n != 0 {
				t.Fatal("the packet was acknowledged")
			}
		}
		_ = out.SetDeadline(time.Now().Add(time.Second))
		_, _ = out.Write([]byte{0, 1, 0, 1}) // too long, although its last two bytes are not
		if _, err := out.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("after an oversized frame: %v", err)
		}
	})
}

func TestInboundLimitCountsByIdentity(t *testing.T) {
	withGateways(t, func(g *fakeGateways) {
		g.server("dc1", 1)
		for _, from := range append(slices.Repeat([]string{"node1.dc2"}, maxInboundPerIP+5), "node2.dc2") {
			conn, err := g.dial(context.Background(), from, "node1.dc1", true)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
		}
		time.Sleep(5 * time.Second)
		if n := g.openWith("dc2"); n != maxInboundPerIP+1 {
			t.Errorf("%d connections are open", n)
		}
	})
}

// Members at one address share their isolation, exclusion and node ID, unless gateway federation is in effect.
func TestEqualAddressesInAdmission(t *testing.T) {
	withGateways(t, func(g *fakeGateways) {
		p := g.server("dc1", 1)
		g.joinPrimary(g.server("dc2", 2))
		g.joinPrimary(g.server("dc3", 2))
		g.untilAllAlive(time.Minute)
		a, at := p.admission, simAddr(2)
		check := func(want error) {
			t.Helper()
			for _, inEffect := range []bool{false, true} {
				g.inEffect.Store(inEffect)
				target, other := a.checkDestination(a.keyOf("node2.dc2", at)), a.checkDestination(a.keyOf("node2.dc3", at))
				if !errors.Is(target, want) || (other == nil) != inEffect {
					t.Errorf("in effect=%t: %v, and %v in the other datacenter", inEffect, target, other)
				}
			}
		}
		for _, inEffect := range []bool{false, true} {
			g.inEffect.Store(inEffect)
			a.mu.Lock()
			err := a.checkID("node2.dc4", peer{addr: at, id: "node2.dc2"})
			a.mu.Unlock()
			if (err != nil) != inEffect {
				t.Errorf("in effect=%t: a node ID at the same address in another datacenter: %v", inEffect, err)
			}
		}
		p.Exclude([]uint64{Fingerprint("node2.dc2", "node2.dc2")})
		if _, err := p.instance.Load().transport.DialAddressTimeout(memberlist.Address{Name: "node2.dc2", Addr: at.String()}, time.Second); err == nil {
			t.Error("dialed an excluded server")
		}
		check(errExcluded)
		p.Exclude(nil)
		a.mu.Lock()
		a.alive["node3.dc2"] = peer{datacenter: "dc2", cluster: "dc2"}
		a.isolateIfForeign("node2.dc2", peer{addr: at, datacenter: "dc2", cluster: "other"})
		a.mu.Unlock()
		check(errForeignCluster)
	})
}

// A remote Lictor server at the address of a local Consul server must not pass for its replacement.
func TestJoinCheckWithEqualAddresses(t *testing.T) {
	withGateways(t, func(g *fakeGateways) {
		g.server("dc1", 1)
		g.joinPrimary(g.server("dc2", 1, func(c *Config) {
			c.Tags.Lictor, c.Tags.ClusterID, c.Tags.Build, c.DetectConsul = false, "", "1.16.4:abc", false
		}))
		err := g.server("dc2", 2).JoinThroughGateways(context.Background(), "dc1", acceptAnyPool)
		if !errors.Is(err, ErrConsulServer) || strings.Contains(err.Error(), noAddress) {
			t.Errorf("join: %v", err)
		}
	})
}
