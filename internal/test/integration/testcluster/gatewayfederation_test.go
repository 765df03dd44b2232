package testcluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/fakenet"
	"lictor/internal/wanroute"
)

const (
	gatewayLAN    = "10.0.1.100:8443" // in every datacenter
	gatewayKeyHCL = `primary_datacenter = "dc1" connect { enabled = true enable_mesh_gateway_wan_federation = true }`
)

func gatewayWAN(dc int) string { return fmt.Sprintf("192.0.2.%d:8443", dc) }

// A gatewayFederation has a network for each datacenter, all with the same addresses. Only the gateways share the public network, and
// a secondary's servers can also dial the primary's gateway.
type gatewayFederation struct {
	*Federation
	gateways []*standInGateway
}

// A standInGateway routes by SNI like a mesh gateway with -expose-servers.
type standInGateway struct {
	federation *gatewayFederation
	dc         int
	servers    map[string]string // addresses by node name
	stop       func()
}

// federateThroughGateways starts a datacenter for each number of servers. The gateways run, but are not registered.
func federateThroughGateways(t *testing.T, servers []int, scenario func(f *gatewayFederation)) {
	inFederation(t, func(base *Federation, dir string) {
		f := &gatewayFederation{Federation: base}
		issuer := newCertIssuer(&Cluster{TB: f.TB, dir: dir})
		for i, count := range servers {
			dc := fmt.Sprintf("dc%d", i+1)
			c := &Cluster{TB: f.TB, Net: fakenet.New(uint64(i)), dir: dir, site: 1, extra: fmt.Sprintf("datacenter = %q %s", dc, gatewayKeyHCL)}
			if i > 0 {
				c.extra += fmt.Sprintf(" primary_gateways = [%q]", gatewayWAN(1))
			}
			g := &standInGateway{federation: f, dc: i + 1, servers: map[string]string{}}
			f.All, f.gateways = append(f.All, c), append(f.gateways, g)
			for k := range count {
				name := fmt.Sprintf("%s-s%d", dc, k+1)
				g.servers[name] = c.Add(name, true, fmt.Sprintf("bootstrap_expect = %d", count), issuer.issue(name, "server", dc)).Addr + ":8300"
			}
		}
		for _, g := range f.gateways {
			g.start()
			f.Cleanup(func() { g.stop() })
		}
		for _, c := range f.All {
			c.WaitStable()
		}
		scenario(f)
	})
}

func (g *standInGateway) start() {
	f := g.federation
	ctx, cancel := context.WithCancel(context.Background())
	g.stop = cancel
	listen := func(network *fakenet.Network, address string) {
		at := netip.MustParseAddrPort(address)
		host := network.Host(at.Addr().String())
		l, err := host.Listen(at)
		if err != nil {
			f.Fatal(err)
		}
		context.AfterFunc(ctx, func() { l.Close() })
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				go g.forward(ctx, conn)
			}
		}()
	}
	listen(f.DC(g.dc).Net, gatewayLAN)
	listen(f.Net, gatewayWAN(g.dc))
	for _, secondary := range f.All[1:] {
		if g.dc == 1 {
			listen(secondary.Net, gatewayWAN(1))
		}
	}
}

func (g *standInGateway) forward(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var hello bytes.Buffer
	var sni string
	_ = tls.Server(helloReader{conn, io.TeeReader(conn, &hello)}, &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		sni = h.ServerName
		return nil, io.EOF
	}}).Handshake()
	node, rest, _ := strings.Cut(sni, "server.")
	var dc int
	if _, err := fmt.Sscanf(rest, "dc%d.consul", &dc); err != nil || (dc != g.dc && node == "") {
		return
	}
	from, to := g.federation.Net.Host(fmt.Sprintf("192.0.2.%d", g.dc)), gatewayWAN(dc)
	if dc == g.dc {
		from, to = g.federation.DC(dc).Net.Host("10.0.1.100"), g.servers[strings.TrimSuffix(node, ".")]
	}
	if node == "" {
		for _, to = range g.servers { // any of them
		}
	}
	next, err := from.Dial(ctx, to)
	if err != nil {
		return
	}
	defer next.Close()
	go func() {
		_, _ = io.Copy(next, io.MultiReader(&hello, conn))
		next.Close()
	}()
	_, _ = io.Copy(conn, next)
}

// helloReader lets crypto/tls parse a ClientHello without responding.
type helloReader struct {
	net.Conn
	from io.Reader
}

func (r helloReader) Read(p []byte) (int, error) { return r.from.Read(p) }
func (helloReader) Write(p []byte) (int, error)  { return len(p), nil }

// register adds a datacenter's gateway to its catalog.
func (f *gatewayFederation) register(dc int) {
	body := fmt.Sprintf(`{"Node": "gateway", "Address": "10.0.1.100", "Service": {"Kind": "mesh-gateway", "Service": "gateway", "Port": 8443,
		"Meta": {"consul-wan-federation": "1"}, "TaggedAddresses": {"wan": {"Address": "192.0.2.%d", "Port": 8443}}}}`, dc)
	f.DC(dc).Leader().expectResponse("PUT /v1/catalog/register", body, 200, "true")
}

// awaitForwarding waits until every running server writes to each datacenter, and checks that the writes arrived there.
func (f *gatewayFederation) awaitForwarding(round string) {
	f.Helper()
	for _, c := range f.All {
		for _, n := range c.servers() {
			for i, to := range f.All {
				key, want := round+"/"+n.Name, fmt.Sprint(i+1)
				c.Eventually(fmt.Sprintf("%s writes to dc%s (%s)", n.Name, want, round), func() bool {
					return n.Request("PUT", "/v1/kv/"+key+"?dc=dc"+want, want).OK()
				})
				if got := to.Leader().remoteValue(i+1, key); got != want {
					f.Fatalf("dc%s has %q in %s", want, got, key)
				}
			}
		}
	}
}

func (n *Node) gatewayStatus() wanroute.Status {
	return decodeJSON[wanroute.Status](n.cluster, n.Get("/v1/operator/gateway-federation"))
}

func TestDatacentersWithEqualAddressesFederateThroughGateways(t *testing.T) {
	federateThroughGateways(t, []int{3, 3, 1}, func(f *gatewayFederation) {
		for dc := range f.All {
			f.register(dc + 1)
		}
		f.WaitStable()
		f.awaitForwarding("start")
		if r := f.DC(2).Leader().Request("GET", "/v1/snapshot?dc=dc3", ""); !r.OK() {
			f.Errorf("snapshot of another secondary: %d %s", r.Status, r.Body)
		}

		f.DC(1).Sleep(3 * time.Minute)
		f.WaitStable()
		leaders := []*Node{f.DC(1).Leader(), f.DC(2).Leader()}
		for _, n := range leaders {
			n.Kill()
		}
		f.awaitForwarding("elections")
		for _, n := range leaders {
			n.Start()
		}
		f.WaitStable()

		for i, c := range f.All {
			f.gateways[i].stop()
			for _, n := range c.all {
				n.Crash()
			}
		}
		f.DC(1).Sleep(time.Minute)
		for i, c := range f.All {
			for _, n := range c.all {
				n.Start()
			}
			f.DC(1).Sleep(20 * time.Second)
			f.gateways[i].start()
		}
		f.WaitStable()
		f.awaitForwarding("restart")
	})
}

func TestSecondaryReachesThePrimaryBeforeItHasAGateway(t *testing.T) {
	federateThroughGateways(t, []int{1, 1}, func(f *gatewayFederation) {
		primary, secondary := f.DC(1).Leader(), f.DC(2).Leader()
		f.gateways[0].stop()
		secondary.Crash()
		secondary.Start()
		f.DC(2).Sleep(10 * time.Minute)
		s := secondary.gatewayStatus()
		if !s.InEffect || s.JoinError == "" || len(s.Datacenters) != 1 || !slices.ContainsFunc(s.Datacenters[0].Attempts, func(a wanroute.Attempt) bool {
			return a.Kind == wanroute.PrimaryGateway && a.FailedStep == wanroute.StepRemoteGateway
		}) {
			f.Errorf("status without the primary's gateway: %+v", s)
		}
		if n := strings.Count(secondary.log.String(), "check primary_gateways"); n == 0 || n > 11 {
			f.Errorf("%d warnings in ten minutes", n)
		}

		f.gateways[0].start()
		f.DC(2).Eventually("the secondary writes to the primary", func() bool { return secondary.Request("PUT", "/v1/kv/a?dc=dc1", "1").OK() })
		if r := primary.Request("PUT", "/v1/kv/b?dc=dc2", "2"); r.OK() || primary.remoteValue(1, "b") == "2" {
			f.Errorf("the primary has the secondary's address and no route to it, but a write returned %d %s", r.Status, r.Body)
		}
		f.DC(2).Sleep(5 * time.Minute)
		f.register(1)
		f.register(2)
		f.WaitStable()
		f.awaitForwarding("registered")
	})
}

func TestLeftoverPrimaryGatewaysThatDropPackets(t *testing.T) {
	inFederation(t, func(f *Federation, dir string) {
		issuer := newCertIssuer(&Cluster{TB: f.TB, dir: dir})
		start := func(site int, hcl string) *Node {
			dc := fmt.Sprintf("dc%d", site)
			c := &Cluster{TB: f.TB, Net: f.Net, dir: dir, site: site, extra: fmt.Sprintf("datacenter = %q %s", dc, hcl)}
			f.All = append(f.All, c)
			defer c.WaitStable()
			return c.Add(dc+"-s1", true, "bootstrap_expect = 1", issuer.issue(dc+"-s1", "server", dc))
		}
		primary := start(1, `primary_datacenter = "dc1"`)
		secondary := start(2, gatewayKeyHCL+` primary_gateways = ["192.0.2.1:8443", "192.0.2.2:8443", "192.0.2.3", "192.0.2.4"]`)
		primary.Put("a", "1")
		secondary.expectResponse("PUT /v1/agent/join/"+primary.Addr+"?wan=1", "", 200, "")
		f.WaitStable()
		for range 10 {
			f.DC(1).Sleep(time.Minute)
			begin := time.Now()
			snapshot := secondary.Request("GET", "/v1/snapshot?dc=dc1", "") // on a new connection
			if value := secondary.remoteValue(1, "a"); value != "1" || !snapshot.OK() || time.Since(begin) > 100*time.Millisecond {
				f.Fatalf("read %q and a snapshot with status %d in %s", value, snapshot.Status, time.Since(begin))
			}
			if alive := primary.countAlive("/v1/agent/members?wan=1"); alive != 2 {
				f.Fatalf("%d WAN members are alive", alive)
			}
		}
		if s := secondary.gatewayStatus(); !s.InEffect || s.Datacenters[0].Route != wanroute.Direct || s.JoinError != "" {
			f.Errorf("status of the secondary: %+v", s)
		}
		if s := primary.gatewayStatus(); s.Configured || s.InEffect {
			f.Errorf("status of the primary: %+v", s)
		}
	})
}
