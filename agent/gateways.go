package agent

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"lictor/agent/join"
	"lictor/agent/router"
	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/federationstate"
	"lictor/internal/rpc"
	"lictor/internal/wanroute"
)

// gatewayDialer opens a server's connections to other datacenters while WAN federation through mesh gateways is in effect.
type gatewayDialer struct {
	agent   *Agent
	chooser *wanroute.Chooser
	primary *join.Primary
}

// openGateways does nothing unless this server is configured to federate through mesh gateways.
func (a *Agent) openGateways() error {
	if !a.Cfg.WantsGatewayFederation() {
		return nil
	}
	g := &gatewayDialer{agent: a}
	g.chooser = wanroute.New(wanroute.Config{Context: a.ctx, Connect: g.connect, InUse: g.serves})
	g.primary = &join.Primary{Datacenter: a.Cfg.Federate.Primary, Interval: a.Cfg.Federate.GatewaysInterval, Log: a.Log, Problems: a.Problems, Tick: a.tick}
	if a.Cfg.Primary() != "" {
		g.primary.Configured = a.Cfg.Federate.Gateways
	}
	a.transport.gateways = g
	return nil
}

// inEffect is false for a nil dialer.
func (g *gatewayDialer) inEffect() bool {
	if g == nil {
		return false
	}
	s := g.agent.transport.server.Load()
	return s != nil && s.GatewayFederation()
}

// handles reports whether a connection to a datacenter must be opened by dialRPC.
func (g *gatewayDialer) handles(datacenter string) bool {
	return g != nil && datacenter != "" && datacenter != g.agent.Cfg.Node.Datacenter && g.inEffect()
}

// serves reports whether a datacenter has reported a marked gateway, or primary_gateways names it.
func (g *gatewayDialer) serves(datacenter string) bool {
	return g.handles(datacenter) && (g.isNamed(datacenter) || slices.ContainsFunc(g.stored(datacenter), federationstate.Marked))
}

func (g *gatewayDialer) isNamed(datacenter string) bool {
	return datacenter == g.primary.Datacenter && len(g.primary.Configured) > 0
}

// servesGossip is serves, but leaves gossip on its own port if primary_gateways is a leftover: the primary has reported no gateway,
// and responds at its own addresses.
func (g *gatewayDialer) servesGossip(datacenter string) bool {
	if !g.handles(datacenter) {
		return false
	}
	return slices.ContainsFunc(g.stored(datacenter), federationstate.Marked) || (g.isNamed(datacenter) && g.chooser.Proven(datacenter) != wanroute.Direct)
}

func (g *gatewayDialer) stored(datacenter string) []*catalog.Entry {
	if s := federationstate.Stored(g.agent.server.Raft.DB().ReadUnwatched(), datacenter); s != nil {
		return s.MeshGateways
	}
	return nil
}

func (g *gatewayDialer) localRoutes() []wanroute.Route {
	return gatewayRoutes(wanroute.LocalGateway, federationstate.LocalGateways(g.agent.server.Raft.DB().ReadUnwatched()))
}

// gatewayRoutes returns the routes through the marked gateways.
func gatewayRoutes(kind wanroute.Kind, gateways []*catalog.Entry) (routes []wanroute.Route) {
	for _, e := range gateways {
		if !federationstate.Marked(e) {
			continue
		}
		host, port := cmp.Or(e.Service.Address, e.Node.Address), e.Service.Port
		if wan := e.Service.TaggedAddresses["wan"]; kind == wanroute.RemoteGateway {
			host, port = cmp.Or(wan.Address, e.Service.Address, e.Node.TaggedAddresses["wan"], host), cmp.Or(wan.Port, port)
		}
		critical := slices.ContainsFunc(e.Checks, func(c *catalog.Check) bool { return c.Status == catalog.Critical })
		routes = append(routes, wanroute.Route{Kind: kind, Address: net.JoinHostPort(host, strconv.Itoa(port)), Critical: critical})
	}
	return routes
}

// routes lists the routes to a server. A local gateway knows only the reported gateways, and forwards only names with a node.
func (g *gatewayDialer) routes(t rpc.Target) []wanroute.Route {
	routes := gatewayRoutes(wanroute.RemoteGateway, g.stored(t.Datacenter))
	if len(routes) > 0 && t.Node != "" {
		routes = append(routes, g.localRoutes()...)
	}
	if t.Datacenter == g.primary.Datacenter {
		for _, address := range g.primary.Gateways() {
			if !slices.ContainsFunc(routes, func(r wanroute.Route) bool { return r.Address == address }) {
				routes = append(routes, wanroute.Route{Kind: wanroute.PrimaryGateway, Address: address})
			}
		}
	}
	if t.Address != "" && !g.isLocalServer(t.Address) {
		routes = append(routes, wanroute.Route{Kind: wanroute.Direct, Address: t.Address})
	}
	return routes
}

// isLocalServer reports whether an RPC address leads to a live server of this datacenter, whichever remote server also has it.
func (g *gatewayDialer) isLocalServer(address string) bool {
	return slices.ContainsFunc(g.agent.pools.lan.Servers(), func(m gossip.Member) bool {
		return m.Status == gossip.StatusAlive && router.TargetOf(m).Address == address
	})
}

func (g *gatewayDialer) connect(ctx context.Context, r wanroute.Route) (net.Conn, error) {
	if r.Kind == wanroute.LocalGateway {
		return g.agent.transport.lan().Dial(ctx, r.Address)
	}
	return g.agent.transport.wan().Dial(ctx, r.Address)
}

// dialRPC connects to a server of another datacenter. protocol is 0 or one of Consul's.
func (g *gatewayDialer) dialRPC(ctx context.Context, t rpc.Target, protocol byte) (net.Conn, error) {
	switch {
	case g.serves(t.Datacenter):
		return g.dial(ctx, t, protocol)
	case g.isLocalServer(t.Address):
		return nil, fmt.Errorf("datacenter %q has reported no mesh gateway that exposes its servers, and a local server has the same address", t.Datacenter)
	}
	return g.agent.transport.dialDirect(ctx, t, protocol)
}

// dialGossip implements gossip.GatewayTransport.Dial.
func (g *gatewayDialer) dialGossip(ctx context.Context, datacenter, node, address string, packets bool) (net.Conn, error) {
	t := rpc.Target{Datacenter: datacenter, Node: node, Address: address}
	if packets {
		return g.dial(ctx, t, rpc.ProtocolGossipPackets)
	}
	return g.dial(ctx, t, rpc.ProtocolGossipStream)
}

// dial takes the arguments of rpc.OpenGateway. Every route verifies the datacenter's server name, whatever verify_server_hostname says.
func (g *gatewayDialer) dial(ctx context.Context, t rpc.Target, protocol byte) (net.Conn, error) {
	certs := g.agent.transport.certs
	open := func(ctx context.Context, conn net.Conn, r wanroute.Route) (net.Conn, error) {
		if r.Kind == wanroute.Direct {
			c, err := certs.OutgoingGossip(t.Datacenter)
			if err != nil {
				return nil, err
			}
			return openDirect(ctx, conn, c, protocol)
		}
		c, err := certs.OutgoingGateway(t.Datacenter, t.Node)
		if err != nil {
			return nil, err
		}
		return rpc.OpenGateway(ctx, conn, c, protocol)
	}
	return g.chooser.Dial(ctx, wanroute.Request{Datacenter: t.Datacenter, Node: t.Node, Routes: g.routes(t), Open: open})
}

// openDirect is rpc.OpenGateway for a server that may not federate through gateways.
func openDirect(ctx context.Context, conn net.Conn, c *tls.Config, protocol byte) (net.Conn, error) {
	isGossip := protocol == rpc.ProtocolGossipStream || protocol == rpc.ProtocolGossipPackets
	if protocol != 0 && !isGossip {
		return rpc.OpenConsul(ctx, conn, c, protocol)
	}
	secure, err := rpc.Encrypt(ctx, conn, c, false)
	if err != nil || !isGossip {
		return secure, err
	}
	return sendPreamble(ctx, secure, conn.RemoteAddr().String(), rpc.ProtocolGossip, "")
}

// joinPrimary keeps a secondary's server in the primary's WAN pool until the agent stops.
func (g *gatewayDialer) joinPrimary() {
	a := g.agent
	goal := &join.WANGoal{Pool: a.pools.wan, Config: a.current.Load, HasReplicas: a.mayHaveReplicas}
	g.primary.Run(a.ctx, goal, func() bool { return !a.pools.leaving.Load() && g.serves(g.primary.Datacenter) })
}

// gatewayStatus implements httpapi.Config.GatewayStatus.
func (a *Agent) gatewayStatus() wanroute.Status {
	g := a.transport.gateways
	s := wanroute.Status{Node: a.Cfg.Node.Name, Datacenter: a.Cfg.Node.Datacenter, PrimaryDatacenter: a.Cfg.Federate.Primary,
		Configured: a.Cfg.Mesh.Connect.WANGateways, Usable: g != nil, InEffect: g.inEffect(),
		LocalGateways: []string{}, PrimaryGateways: []string{}, Datacenters: []wanroute.DatacenterStatus{}}
	if !s.InEffect {
		return s
	}
	s.LocalGateways, s.PrimaryGateways = addressesOf(g.localRoutes()), g.primary.Gateways()
	if err := g.primary.Failure(); err != nil {
		s.JoinError, s.JoinRefused = err.Error(), errors.Is(err, join.ErrRefused)
	}
	names := append(a.server.Federation.DatacenterNames(), s.PrimaryDatacenter)
	states, _ := federationstate.All(a.server.Raft.DB().ReadUnwatched())
	for _, state := range states {
		names = append(names, state.Datacenter)
	}
	slices.Sort(names)
	alive := join.ClusterIdentities(a.pools.wan.Servers())
	for _, name := range slices.Compact(names) {
		if name != s.Datacenter {
			s.Datacenters = append(s.Datacenters, wanroute.DatacenterStatus{Datacenter: name, AliveServers: len(alive[name]),
				Gateways: addressesOf(gatewayRoutes(wanroute.RemoteGateway, g.stored(name))), Route: g.chooser.Proven(name), Attempts: g.chooser.Attempts(name)})
		}
	}
	return s
}

func addressesOf(routes []wanroute.Route) []string {
	addresses := make([]string, len(routes))
	for i, r := range routes {
		addresses[i] = r.Address
	}
	return addresses
}
