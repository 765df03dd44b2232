//go:build e2e && linux

package envoy

import (
	"net"
	"testing"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// gatewayRules is what a mesh gateway needs without peers.
const gatewayRules = `service "mesh" { policy = "write" }
service_prefix "" { policy = "read" }
node_prefix "" { policy = "read" }
agent_prefix "" { policy = "read" }
`

const peerGatewayRules = gatewayRules + "mesh = \"write\"\npeering = \"read\"\n"

// newGatewayToken creates a token with a policy of its own, and returns a function that replaces the policy's rules.
func newGatewayToken(t *testing.T, api *proccluster.API, rules string) (created token, change func(rules string)) {
	t.Helper()
	var policy struct{ ID string }
	must(t, api.Call("PUT", "/v1/acl/policy", object{"Name": "gateway", "Rules": rules}, &policy))
	must(t, api.Call("PUT", "/v1/acl/token", object{"Policies": []object{{"ID": policy.ID}}}, &created))
	return created, func(rules string) {
		must(t, api.Call("PUT", "/v1/acl/policy/"+policy.ID, object{"Name": "gateway", "Rules": rules}, nil))
	}
}

// Each sidecar has only its service identity.
func TestPeerACLs(t *testing.T) {
	t.Parallel()
	p := peering{east: startPeer(t, "east", peerOptions{acls: true}), west: startPeer(t, "west", peerOptions{acls: true})}
	start := func(side *peer) (change func(string)) {
		created, change := newGatewayToken(t, side.API, peerGatewayRules)
		side.write("mesh", "mesh", throughGateways())
		side.proxyDefaults(object{"MeshGateway": object{"Mode": "local"}})
		limited := side.in(t)
		limited.Agent = side.as(created.SecretID)
		side.gateway = limited.startGateway("mesh")
		return change
	}
	changeRules := start(p.east)
	start(p.west)
	p.east.accept(p.west)
	p.startServices()
	web := p.startWeb()
	awaitAllowed(t, web.dial, allProtocols()...)
	p.awaitStreamThroughGateways()

	t.Log("the gateway loses mesh:write and peering:read")
	local := func(service string) (net.Conn, error) {
		return p.east.service("web").dial(p.east.gateway.public, p.east.internalSNI(service))
	}
	changeRules(gatewayRules)
	must(t, p.east.WaitLog("need mesh:write"))
	must(t, p.east.WaitLog("needs peering:read"))
	awaitRefused(t, p.fromWest("web"), perRequest()...)
	must(t, p.east.gateway.Restart())
	must(t, p.east.gateway.WaitReady())
	awaitAllowed(t, web.dial, tcpStream())
	awaitAllowed(t, local, allProtocols()...)
	requireRefused(t, "a gateway without mesh:write", p.fromWest("web"), perRequest()...)

	changeRules(peerGatewayRules)
	awaitAllowed(t, web.dial, allProtocols()...)
}

// Neither cluster has a client agent.
func TestPeerDataplane(t *testing.T) {
	t.Parallel()
	east, west := startPodCluster(t, nil), startPodCluster(t, nil)
	establish(t, side{"east", east.Server(0).API, true}, side{"west", west.Server(0).API, true})
	east.put("config", object{"Kind": "exported-services", "Name": "default", "Services": []object{{"Name": "api", "Consumers": []object{{"Peer": "west"}}}}})
	intend := func(action string) {
		east.put("config", object{"Kind": "service-intentions", "Name": "api", "Sources": []object{source("west", "web", action)}})
	}
	intend("allow")
	gateway := east.newPod("mesh", east.Follower())
	east.put("catalog/register", object{"Node": podNode, "ID": podNodeID, "Address": "127.0.1.1", "NodeMeta": object{"synthetic-node": "true"},
		"Service": object{"Kind": "mesh-gateway", "Service": "mesh", "ID": gateway.options.ProxyID, "Address": "127.0.0.1", "Port": testport.Reserve(t)}})
	created, _ := newGatewayToken(t, east.Leader().API, peerGatewayRules)
	east.launch(gateway.withToken(created))
	east.launch(east.register("api", east.Leader()).withToken(east.newToken("api")))
	web := west.newPod("web", west.Follower())
	web.upstreamPeer = "east"
	west.addToCatalog(west.Leader(), "web", web)
	west.launch(web.withToken(west.newToken("web")))
	awaitAllowed(t, web.dial, httpRequests())
	intend("deny")
	awaitDenied(t, web.dial, httpRequests())
}
