//go:build e2e && linux

package envoy

import (
	"testing"

	"lictor/internal/test/kit/testport"
)

func throughGateways() object { return object{"Peering": object{"PeerThroughMeshGateways": true}} }

// startPeeringThroughGateways sends both the peering's connection and the calls through a gateway on each side.
func startPeeringThroughGateways(t *testing.T, o peerOptions) peering {
	p := peering{east: startPeer(t, "east", o), west: startPeer(t, "west", o)}
	for _, side := range []*peer{p.east, p.west} {
		side.write("mesh", "mesh", throughGateways())
		side.proxyDefaults(object{"MeshGateway": object{"Mode": "local"}})
		side.gateway = side.startGateway("mesh")
	}
	p.east.accept(p.west)
	p.startServices()
	return p
}

// awaitStreamThroughGateways waits until the peering is connected, and both gateways carry its connection.
func (p peering) awaitStreamThroughGateways() {
	t := p.east.t
	t.Helper()
	awaitPeering(t, p.west.API, "east", "ACTIVE")
	for _, gateway := range []*proxy{p.east.gateway, p.west.gateway} {
		eventually(t, "a gateway carries the peering's connection", func() error {
			return atLeast(p.east.sum(gateway.Envoy, `^cluster\.server\.dc1\.peering\..*\.upstream_cx_active$`), 1)
		})
	}
}

// awaitUpdate waits until a new export has reached west.
func (p peering) awaitUpdate(marker string) {
	p.east.t.Helper()
	eventually(p.east.t, "east has a leader", func() error {
		return p.east.Call("PUT", "/v1/config", object{"Kind": "service-defaults", "Name": marker}, nil)
	})
	p.east.exportToWest(marker)
	p.west.resolve(marker + ".virtual.east.consul.")
}

// startGatewayAs is startGateway for a mesh gateway with more fields in its registration.
func (m *mesh) startGatewayAs(id string, fields func(port int) object) *proxy {
	m.t.Helper()
	port := testport.Reserve(m.t)
	service := object{"Kind": "mesh-gateway", "Name": "mesh", "ID": id, "Address": "127.0.0.1", "Port": port}
	if fields != nil {
		service = with(service, fields(port))
	}
	m.put("agent/service/register", service)
	return m.awaitReady(&proxy{Envoy: m.launchEnvoy(m.Agent, id, "-gateway=mesh", "-address="+loopback(port)), public: loopback(port)})
}

func TestPeerThroughGatewaysFailsNoRequest(t *testing.T) {
	t.Parallel()
	p := startPeeringThroughGateways(t, peerOptions{production: true})
	web := p.startWeb()
	p.awaitStreamThroughGateways()
	l := startLoad(t, web.dial, allProtocols()...)

	for _, side := range []*peer{p.east, p.west} {
		t.Log("an election in", side.name)
		eventually(t, "all servers are voters", func() error {
			var health struct{ FailureTolerance int64 }
			if err := side.Call("GET", "/v1/operator/autopilot/health", nil, &health); err != nil {
				return err
			}
			return atLeast(health.FailureTolerance, 1)
		})
		leader := side.cluster.Leader()
		leader.Kill()
		p.awaitUpdate("after-election-in-" + side.name)
		must(t, leader.Start())
		must(t, leader.WaitReady())
		l.runFor(0)
	}
	// The first connection can precede these filter chains, and then reaches its cluster through the gateway's catch-all chain.
	p.east.requireCounted(p.east.gateway, "tcp.mesh_gateway_local_peering_server.default.dc1.downstream_cx_total")
	var stored struct{ PeerServerName string }
	must(t, p.west.Call("GET", "/v1/peering/east", nil, &stored))
	p.west.requireCounted(p.west.gateway, "tcp.mesh_gateway_remote_peering_servers."+stored.PeerServerName+".downstream_cx_total")

	t.Log("both roots rotate")
	const drains = `^listener_manager\.listener_(modified|in_place_updated)$`
	before := p.east.sum(p.services["db"].Envoy, drains)
	p.east.rotateRoot()
	p.west.rotateRoot()
	p.east.awaitActiveRoot(p.fromWest("web"), "api", "db") // the gateway answers for api
	p.east.awaitActiveRoot(p.fromEast("web"), "api", "rpc")
	p.west.awaitActiveRoot(p.west.service("probe").at(p.west, map[string]*proxy{"web": web}), "web")
	if p.east.sum(p.services["db"].Envoy, drains) != before {
		t.Error("a root rotation has changed a sidecar's listener")
	}

	t.Log("the peering's connection is down")
	reconnect := p.east.disconnect()
	p.east.exportToWest() // the update finds the connection broken
	awaitPeering(t, p.west.API, "east", "FAILING")
	l.runFor(shortDrain)
	reconnect()
	p.awaitUpdate("after-outage")
	l.outlastDrain(p.east.mesh)
}

func TestPeerThroughGatewaysRecovers(t *testing.T) {
	t.Parallel()
	p := startPeeringThroughGateways(t, peerOptions{})
	web := p.startWeb()
	awaitAllowed(t, web.dial, allProtocols()...)
	p.awaitStreamThroughGateways()

	t.Log("all gateways restart")
	p.east.gateway.Kill()
	must(t, p.west.gateway.Restart())
	must(t, p.east.gateway.Start())
	p.awaitUpdate("after-restart")
	awaitAllowed(t, web.dial, allProtocols()...)

	t.Log("the acceptor's only gateway moves, to an address with a host name")
	p.east.gateway.Kill()
	p.east.gateway = p.east.startGatewayAs("mesh", func(port int) object {
		return object{"TaggedAddresses": object{"wan": object{"Address": "localhost", "Port": port}}}
	})
	p.awaitUpdate("after-move")
	awaitAllowed(t, web.dial, allProtocols()...)

	t.Log("both roots rotate twice while the peering is disconnected")
	reconnect := p.east.disconnect()
	p.east.exportToWest()
	awaitPeering(t, p.west.API, "east", "FAILING")
	for range 2 {
		p.east.rotateRoot()
		p.west.rotateRoot()
	}
	reconnect()
	p.awaitUpdate("after-rotations")
	awaitAllowed(t, p.fromWest("web"), allProtocols()...)
	p.east.awaitActiveRoot(p.fromWest("web"), "api", "db")
	awaitAllowed(t, web.dial, allProtocols()...)
}

func TestPeerDeletionSparesOtherCallers(t *testing.T) {
	t.Parallel()
	p := startPeeringThroughGateways(t, peerOptions{})
	web := p.startWeb()
	for _, sides := range [][2]*peer{{p.east, p.west}, {p.west, p.east}} {
		deleter, other := sides[0], sides[1]
		t.Log(deleter.name, "deletes the peering")
		awaitAllowed(t, web.dial, allProtocols()...)
		p.awaitStreamThroughGateways()
		p.east.awaitDrained()
		l := startLoad(t, p.fromEast("web"), allProtocols()...)
		open := connectAll(t, p.fromWest("web"), allProtocols()...) // west's sidecar would close its connections itself
		deleter.deletePeering(other.name)
		awaitPeering(t, other.API, deleter.name, "TERMINATED")
		awaitEnd(t, open...)
		awaitRefused(t, web.dial, allProtocols()...)
		awaitRefused(t, p.west.service("web").asPeerAt(p.east, "west", p.services), tcpStream())
		l.outlastDrain(p.east.mesh)
		other.deletePeering(deleter.name)
		p.east.accept(p.west)
	}
	awaitAllowed(t, web.dial, allProtocols()...)
}
