package agent

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"

	"lictor/internal/test/kit/adsclient"
)

// registerExternal adds a service to the catalog, on a node without an agent that is named after its address.
func (s *testAgent) registerExternal(address, service string) {
	s.t.Helper()
	s.put("/v1/catalog/register", fmt.Sprintf(`{"Node": "node-%s", "Address": %[1]q, "Service": %s}`, address, service))
}

func externalSidecar(service, fields, proxyFields string) string {
	return fmt.Sprintf(`{"Kind": "connect-proxy", "Service": "%s-proxy", "Port": 21000 %s, "Proxy": {"DestinationServiceName": %[1]q %[3]s}}`,
		service, fields, proxyFields)
}

// awaitEndpoints waits until the cluster whose name contains a string has exactly the given sorted addresses.
func (s *testAgent) awaitEndpoints(c *adsclient.Client, cluster string, want ...string) {
	s.t.Helper()
	var got []string
	err := c.Until(func() bool {
		got = nil
		for name, body := range c.Held[adsclient.Endpoints] {
			var assignment endpointv3.ClusterLoadAssignment
			if c.Held[adsclient.Clusters][name] == "" { // Envoy drops the endpoints of a removed cluster
				continue
			}
			if !strings.Contains(name, cluster) || proto.Unmarshal([]byte(body), &assignment) != nil {
				continue
			}
			for _, group := range assignment.Endpoints {
				for _, e := range group.LbEndpoints {
					got = append(got, e.GetEndpoint().GetAddress().GetSocketAddress().GetAddress())
				}
			}
		}
		return slices.Equal(got, want)
	})
	if err != nil {
		s.t.Fatalf("cluster %s has endpoints %v, want %v: %v", cluster, got, want, err)
	}
}

func TestXDSSubsetsSelectInstances(t *testing.T) {
	s := start(t, t.TempDir(), fmt.Sprintf("ports { grpc = %d }", freePort(t)))
	s.registerExternal("192.0.2.1", externalSidecar("db", `, "Meta": {"track": "stable"}`, ""))
	s.registerExternal("192.0.2.2", externalSidecar("db", `, "Meta": {"track": "canary"}`, ""))
	s.put("/v1/config", `{"Kind": "service-defaults", "Name": "db", "Protocol": "http"}`)
	s.put("/v1/config", `{"Kind": "service-resolver", "Name": "db", "Subsets": {
		"stable": {"Filter": "Service.Meta.track == stable"}, "canary": {"Filter": "Service.Meta.track == canary"}}}`)
	s.put("/v1/config", `{"Kind": "service-splitter", "Name": "db",
		"Splits": [{"Weight": 90, "ServiceSubset": "stable"}, {"Weight": 10, "ServiceSubset": "canary"}]}`)
	s.put("/v1/agent/service/register", sidecarJSON("web", `, "Upstreams": [{"DestinationName": "db", "LocalBindPort": 1}]`))
	c := s.dialXDS("")
	s.awaitEndpoints(c, "stable.db.", "192.0.2.1")
	s.awaitEndpoints(c, "canary.db.", "192.0.2.2")

	s.registerExternal("192.0.2.1", externalSidecar("db", `, "Meta": {"track": "canary"}`, ""))
	s.awaitEndpoints(c, "canary.db.", "192.0.2.1", "192.0.2.2")
	s.awaitEndpoints(c, "stable.db.")
}

func TestXDSMeshGatewayModeSelectsEndpoints(t *testing.T) {
	const localGateway, remoteGateway, remoteInstance = "192.0.2.1", "192.0.2.2", "192.0.2.3"
	s := start(t, t.TempDir(), fmt.Sprintf("ports { grpc = %d }", freePort(t)))
	remote := start(t, t.TempDir(), `datacenter = "dc2"`)
	s.put("/v1/agent/join/"+remote.Cfg.Network.Endpoints.SerfBindWAN.String()+"?wan=1", "")
	s.eventually("dc2 is known", func() bool { return strings.Contains(s.get("/v1/catalog/datacenters"), "dc2") })
	const gateway = `{"Kind": "mesh-gateway", "Service": "gateway", "Port": 8443}`
	s.registerExternal(localGateway, gateway)
	remote.registerExternal(remoteGateway, gateway)
	remote.registerExternal(remoteInstance, externalSidecar("db", "", ""))

	c := s.dialXDS("")
	for _, step := range []struct{ mode, want string }{{"local", localGateway}, {"remote", remoteGateway}, {"none", remoteInstance}} {
		s.put("/v1/agent/service/register", sidecarJSON("web", fmt.Sprintf(
			`, "Upstreams": [{"DestinationName": "db", "Datacenter": "dc2", "LocalBindPort": 1, "MeshGateway": {"Mode": %q}}]`, step.mode)))
		s.awaitEndpoints(c, "db.default.dc2.", step.want)
	}
}

// redirectedTo returns the encoded filter that a transparent proxy uses for connections to an address, or "".
func redirectedTo(c *adsclient.Client, address string) string {
	var l listenerv3.Listener
	if proto.Unmarshal([]byte(c.Held[adsclient.Listeners]["outbound_listener:127.0.0.1:15001"]), &l) != nil {
		return ""
	}
	for _, chain := range l.FilterChains {
		for _, r := range chain.GetFilterChainMatch().GetPrefixRanges() {
			if r.AddressPrefix == address {
				return string(chain.Filters[0].GetTypedConfig().GetValue())
			}
		}
	}
	return ""
}

func TestXDSTransparentProxyFollowsIntentions(t *testing.T) {
	s := start(t, t.TempDir(), fmt.Sprintf("ports { grpc = %d }", freePort(t)))
	s.registerExternal("192.0.2.1", `{"Service": "db", "Port": 5432}`)
	s.registerExternal("192.0.2.1", externalSidecar("db", `, "TaggedAddresses": {"virtual": {"Address": "198.51.100.1"}}`,
		`, "TransparentProxy": {"DialedDirectly": true}`))
	s.put("/v1/config", `{"Kind": "service-defaults", "Name": "ledger", "Destination": {"Addresses": ["203.0.113.1"], "Port": 443}}`)
	s.put("/v1/agent/service/register", sidecarJSON("web", `, "Mode": "transparent"`))
	c := s.dialXDS("")
	clusters := map[string]string{
		"240.0.0.1":    "db.default.dc1.internal.", // the virtual IP that the servers assigned
		"198.51.100.1": "db.default.dc1.internal.",
		"192.0.2.1":    "passthrough~db.default.dc1.internal.",
		"203.0.113.1":  "destination.203-0-113-1.ledger.",
	}
	for address, cluster := range clusters {
		if err := c.Until(func() bool { return strings.Contains(redirectedTo(c, address), cluster) }); err != nil {
			t.Fatalf("%s is redirected to %q, want cluster %s: %v", address, redirectedTo(c, address), cluster, err)
		}
	}
	s.awaitEndpoints(c, "db.default.dc1.", "192.0.2.1")

	s.put("/v1/config", `{"Kind": "service-intentions", "Name": "*", "Sources": [{"Name": "web", "Action": "deny"}]}`)
	for address := range clusters {
		if err := c.Until(func() bool { return redirectedTo(c, address) == "" }); err != nil {
			t.Fatalf("%s is still redirected after an intention denied it: %v", address, err)
		}
	}
}
