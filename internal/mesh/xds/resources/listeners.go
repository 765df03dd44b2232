package resources

import (
	"cmp"
	"fmt"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	originaldstv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/original_dst/v3"
	tlsinspectorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/tls_inspector/v3"
	networkrbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/rbac/v3"
	tcpproxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

// listener returns a listener named NAME:HOST:PORT without filter chains.
func (g *generator) listener(name, host string, port int, direction corev3.TrafficDirection) *listenerv3.Listener {
	return &listenerv3.Listener{
		Name:             fmt.Sprintf("%s:%s:%d", name, host, port),
		Address:          socketAddress(host, port),
		TrafficDirection: direction,
		AccessLog:        g.listenerLogs,
	}
}

// isIPv6 reports whether the proxy is reached at an IPv6 address.
func (g *generator) isIPv6() bool {
	return strings.Contains(cmp.Or(g.snap.Service.Address, g.snap.NodeAddress), ":")
}

// acceptDefaultCheck opens a listener on IPv4 too, if it is on :: only because an IPv6 node's proxy has no address. The default
// check of such a proxy dials 127.0.0.1. A running Envoy keeps its socket, so this takes effect when it starts.
func (g *generator) acceptDefaultCheck(l *listenerv3.Listener) {
	l.Address.GetSocketAddress().Ipv4Compat = g.snap.Service.Address == "" && g.isIPv6()
}

func connectionBalance(mode string) *listenerv3.Listener_ConnectionBalanceConfig {
	if mode != "exact_balance" {
		return nil
	}
	return &listenerv3.Listener_ConnectionBalanceConfig{BalanceType: &listenerv3.Listener_ConnectionBalanceConfig_ExactBalance_{
		ExactBalance: &listenerv3.Listener_ConnectionBalanceConfig_ExactBalance{},
	}}
}

func filterChain(match *listenerv3.FilterChainMatch, filters ...*listenerv3.Filter) *listenerv3.FilterChain {
	return &listenerv3.FilterChain{FilterChainMatch: match, Filters: filters}
}

func listenerFilter(name string, config proto.Message) *listenerv3.ListenerFilter {
	return &listenerv3.ListenerFilter{Name: name, ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: pack(config)}}
}

func tlsInspector() *listenerv3.ListenerFilter {
	return listenerFilter("envoy.filters.listener.tls_inspector", &tlsinspectorv3.TlsInspector{})
}

func originalDstFilter() *listenerv3.ListenerFilter {
	return listenerFilter("envoy.filters.listener.original_dst", &originaldstv3.OriginalDst{})
}

func networkFilter(name string, config proto.Message) *listenerv3.Filter {
	return &listenerv3.Filter{Name: name, ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: pack(config)}}
}

func (g *generator) tcpProxy(statPrefix, cluster string) *listenerv3.Filter {
	return g.tcpProxyWithTimeout(statPrefix, cluster, nil)
}

func (g *generator) tcpProxyWithTimeout(statPrefix, cluster string, idle *durationpb.Duration) *listenerv3.Filter {
	return networkFilter("envoy.filters.network.tcp_proxy", &tcpproxyv3.TcpProxy{
		StatPrefix:       statName(statPrefix),
		ClusterSpecifier: &tcpproxyv3.TcpProxy_Cluster{Cluster: cluster},
		AccessLog:        g.filterLogs,
		IdleTimeout:      idle,
	})
}

// statName replaces colons, which are separators in the statsd protocol.
func statName(name string) string { return strings.ReplaceAll(name, ":", "_") }

// denyAll returns an RBAC filter with an empty allow list. It must be followed by a terminal filter.
func denyAll() *listenerv3.Filter {
	return networkFilter("envoy.filters.network.rbac", &networkrbacv3.RBAC{StatPrefix: "unsupported_config", Rules: &rbacv3.RBAC{}})
}

// closeListener makes a listener deny all connections. RBAC acts only once the client sends data, so the TCP proxy names a
// cluster that does not exist: a server that speaks first is never dialed.
func (g *generator) closeListener(l *listenerv3.Listener) {
	l.FilterChains = []*listenerv3.FilterChain{filterChain(nil, g.closedFilters()...)}
	l.DefaultFilterChain, l.FilterChainMatcher, g.closed = nil, nil, append(g.closed, l)
}

func (g *generator) closedFilters() []*listenerv3.Filter {
	return []*listenerv3.Filter{denyAll(), g.tcpProxy("unsupported_config", "unsupported_config")}
}
