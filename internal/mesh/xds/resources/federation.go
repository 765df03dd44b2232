package resources

import (
	"strings"
	"time"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpproxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"lictor/catalog"
)

const (
	// unreportedFetchTimeout is how long a starting gateway waits for the gateways of a datacenter without a federation state. The
	// listener waits with it, and may be the only route between the servers.
	unreportedFetchTimeout = time.Second
	// serverConnectAttempts lets one connection between servers try several gateways, because their stored health can be outdated.
	serverConnectAttempts = 3
)

// addFederationRoutes adds the clusters of -expose-servers. Each server and datacenter has a filter chain that depends on no other,
// so Envoy drains only the connections of one that is removed.
func (g meshGateway) addFederationRoutes() (chains []serverChain) {
	state, local := &g.snap.MeshGateway.Federation, g.snap.Datacenter
	if state.Domain == "" {
		return nil
	}
	serverName := func(datacenter string) string { return strings.Map(lowerASCII, "server."+datacenter+"."+state.Domain) }
	var all []*catalog.Entry
	names := nameSet{}
	for _, server := range state.Servers {
		all = append(all, server.Endpoint)
		name := strings.Map(lowerASCII, server.Node) + "." + serverName(local)
		if strings.Contains(name, "*") || len(names.claim([]string{name})) == 0 { // Envoy would reject the listener
			g.warnf("other datacenters cannot reach server %q through this gateway: its node name is not a valid TLS server name", server.Node)
			continue
		}
		g.addServerCluster(name, []*catalog.Entry{server.Endpoint}, false)
		chains = append(chains, g.federationChain("mesh_gateway_local_server.", "."+local, name))
	}
	g.addServerCluster(serverName(local), all, false)
	chains = append(chains, g.federationChain("mesh_gateway_local.", "", serverName(local)))
	for _, remote := range state.Remotes {
		name := serverName(remote.Datacenter)
		// Envoy uses the critical gateways once it has ejected all others.
		g.addServerCluster(name, remote.Gateways, true).OutlierDetection = ejectUnreachable(100)
		chains = append(chains, g.federationChain("mesh_gateway_remote.", "."+remote.Datacenter, name, "*."+name))
	}
	return chains
}

// federationChain routes the name of a cluster, and any further server names, to that cluster. It has no idle timeout. The name of
// the bind address goes between the two parts of the metric prefix.
func (g meshGateway) federationChain(statStart, statEnd, cluster string, aliases ...string) serverChain {
	return func(bindName string) *listenerv3.FilterChain {
		return filterChain(matchSNI(append(aliases, cluster)...), networkFilter("envoy.filters.network.tcp_proxy", &tcpproxyv3.TcpProxy{
			StatPrefix:         statName(statStart + bindName + statEnd),
			ClusterSpecifier:   &tcpproxyv3.TcpProxy_Cluster{Cluster: cluster},
			AccessLog:          g.filterLogs,
			IdleTimeout:        durationpb.New(0),
			MaxConnectAttempts: wrapperspb.UInt32(serverConnectAttempts),
		}))
	}
}
