package consulrpc

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"lictor/gossip"
	"lictor/internal/test/kit/adsclient"
	"lictor/internal/test/kit/testport"
)

// The server's adapter stands in for Consul 1.16.4, whose replies have the same form. No gossip tag of that Consul shows the feature.
func TestGatewayOfClientAgentRoutesToConsulServers(t *testing.T) {
	s := newTransportCA(t).startBehindGateway()
	marked := Map{"Kind": "mesh-gateway", "ID": "far", "Service": "far", "Address": "203.0.113.2", "Port": 443, "Meta": Map{"consul-wan-federation": "1"}}
	state := Map{"Datacenter": "dc2", "MeshGateways": []Map{{"Node": Map{"Node": "g"}, "Service": marked}}}
	s.MustCall("FederationState.Apply", Map{"Op": "upsert", "State": state})
	s.HTTP("PUT", "/v1/catalog/register", `{"Node": "database", "Address": "192.0.2.66", "Service": {"Service": "consul", "Port": 5432}}`)

	ports := testport.ReserveN(t, 2)
	tags := gossip.Tags{Build: "1.16.4:00000000", Features: []string{"fs", "si"}, Ports: gossip.Ports{Server: int(netip.MustParseAddrPort(s.Addr).Port())}}
	client, pool := joinConsulWithTags(t, tags, ports[0], fmt.Sprintf("ports { grpc = %d }", ports[1]))
	client.HTTP("PUT", "/v1/agent/service/register", `{"Kind": "mesh-gateway", "Name": "gateway", "Port": 8443, "Meta": {"consul-wan-federation": "1"}}`)

	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	envoy := adsclient.Dial(ctx, t, adsclient.Options{Target: fmt.Sprint("127.0.0.1:", ports[1]), ID: "gateway"})
	must(t, envoy.Await(adsclient.Listeners, "s1.server.dc1.consul"))
	must(t, envoy.Await(adsclient.Listeners, "*.server.dc2.consul"))
	for cluster, address := range map[string]string{"server.dc1.consul": "127.0.0.1", "server.dc2.consul": "203.0.113.2"} {
		must(t, envoy.Until(func() bool { return strings.Contains(envoy.Held[adsclient.Endpoints][cluster], address) }))
	}
	if envoy.Contains(adsclient.Clusters, "database") || envoy.Contains(adsclient.Endpoints, "192.0.2.66") {
		t.Error("the gateway routes to an instance of the service consul that gossip does not list")
	}
	if n := strings.Count(client.Log(), "exposes the Consul servers"); n != 1 {
		t.Errorf("the agent logged the exposure %d times:\n%s", n, client.Log())
	}

	must(t, pool.Leave(ctx))
	must(t, envoy.Until(func() bool { return !envoy.Contains(adsclient.Listeners, "s1.server.dc1.consul") }))
}
