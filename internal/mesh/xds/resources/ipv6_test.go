package resources

import (
	"testing"

	"lictor/catalog"
)

// The default check of a proxy without an address dials 127.0.0.1.
func TestDefaultIPv6ListenerAcceptsIPv4(t *testing.T) {
	const ownIPv4 = `{"Config":{"envoy_gateway_bind_addresses":{"v4":{"Address":"0.0.0.0","Port":21000}}}}`
	for name, c := range map[string]struct {
		kind, node, address, proxy string
		want                       bool
	}{
		"sidecar":                 {catalog.ConnectProxy, "2001:db8::1", "", `{}`, true},
		"mesh gateway":            {catalog.MeshGatewayKind, "2001:db8::1", "", `{}`, true},
		"terminating gateway":     {catalog.TerminatingGateway, "2001:db8::1", "", `{}`, true},
		"IPv4 node":               {catalog.ConnectProxy, "192.0.2.1", "", `{}`, false},
		"bind address":            {catalog.ConnectProxy, "2001:db8::1", "", withProxyConfig("bind_address", "::"), false},
		"sidecar with an address": {catalog.ConnectProxy, "2001:db8::1", "::", `{}`, false},
		"gateway with an address": {catalog.MeshGatewayKind, "2001:db8::1", "::", `{}`, false},
		"IPv4 port in use":        {catalog.MeshGatewayKind, "2001:db8::1", "", ownIPv4, false},
	} {
		snap := sidecarSnapshot(t, c.proxy)
		snap.Service.Kind, snap.NodeAddress, snap.Service.Address = c.kind, c.node, c.address
		snap.ExposedChecks = []catalog.ExposePath{{Path: "/up", ListenerPort: 21500}}
		text := renderSet(t, generateRepeatedly(t, snap))
		if hasLine(text, "port_value:21000,ipv4_compat:true") != c.want || hasLine(text, "port_value:21500,ipv4_compat") {
			t.Errorf("%s: want ipv4_compat=%t on the proxy's port alone, got:\n%s", name, c.want, text)
		}
	}
}

func TestExposedCheckAcceptsOwnAddress(t *testing.T) {
	for name, c := range map[string]struct {
		address, proxy string
		want           int
	}{
		"IPv4":               {"192.0.2.7", `{}`, 1},
		"IPv6":               {"2001:db8::7", `{}`, 1},
		"the node's address": {"192.0.2.1", `{}`, 1},
		"hostname":           {"web.example", `{}`, 0},
		"behind NAT":         {"192.0.2.7", withProxyConfig("bind_address", "0.0.0.0"), 0},
	} {
		snap := sidecarSnapshot(t, c.proxy)
		snap.NodeAddress, snap.Service.Address = "192.0.2.1", c.address
		snap.ExposedChecks = []catalog.ExposePath{{Path: "/up", ListenerPort: 21500}}
		got := 0
		for _, l := range generateRepeatedly(t, snap).Listeners {
			for _, source := range l.FilterChains[0].GetFilterChainMatch().GetSourcePrefixRanges() {
				if source.AddressPrefix == c.address {
					got++
				}
			}
		}
		if got != c.want {
			t.Errorf("%s: %s is among the sources %d times, want %d", name, c.address, got, c.want)
		}
	}
}
