package resources

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/proxystate"
)

const sdsTimeout = 5 * time.Second

// An ingressGateway exposes mesh services by port and Host header.
type ingressGateway struct{ *gateway }

func (g ingressGateway) build() {
	g.addServiceClusters()
	if g.endpointsOnly {
		return
	}
	for _, l := range g.snap.Ingress.Listeners {
		add := g.addHTTPListener
		if !isHTTP(l.Protocol) {
			add = g.addTCPListener
		}
		if err := add(&l); err != nil {
			g.errorf("listener on port %d is not served: %v", l.Port, err)
		}
	}
}

// addServiceClusters starts with the services that are named with limits of their own. Listeners share a service's cluster, and its
// first definition stays.
func (g ingressGateway) addServiceClusters() {
	var limited, others []proxystate.IngressService
	for _, l := range g.snap.Ingress.Listeners {
		for _, s := range l.Services {
			own := cmp.Or(s.MaxConnections, s.MaxPendingRequests, s.MaxConcurrentRequests) > 0 || s.PassiveHealthCheck != nil
			if own && !s.FromWildcard {
				limited = append(limited, s)
			} else {
				others = append(others, s)
			}
		}
	}
	for _, s := range append(limited, others...) {
		g.addChain(s.Upstream, ingressLimits(configentry.OrZero(g.snap.Ingress.Defaults), &s.IngressService))
	}
}

// ingressLimits overrides the gateway's defaults with the fields that a service sets.
func ingressLimits(defaults configentry.IngressDefaults, s *configentry.IngressService) upstreamConfig {
	limit := func(value, fallback uint32) *int {
		if n := int(min(cmp.Or(value, fallback), math.MaxInt32)); n > 0 {
			return &n
		}
		return nil
	}
	own, base := configentry.OrZero(s.PassiveHealthCheck), configentry.OrZero(defaults.PassiveHealthCheck)
	return upstreamConfig{
		Limits: &configentry.Limits{
			MaxConnections:        limit(s.MaxConnections, defaults.MaxConnections),
			MaxPendingRequests:    limit(s.MaxPendingRequests, defaults.MaxPendingRequests),
			MaxConcurrentRequests: limit(s.MaxConcurrentRequests, defaults.MaxConcurrentRequests),
		},
		PassiveHealthCheck: &configentry.PassiveHealth{
			Interval:                cmp.Or(own.Interval, base.Interval),
			MaxFailures:             cmp.Or(own.MaxFailures, base.MaxFailures),
			EnforcingConsecutive5xx: cmp.Or(own.EnforcingConsecutive5xx, base.EnforcingConsecutive5xx),
			MaxEjectionPercent:      cmp.Or(own.MaxEjectionPercent, base.MaxEjectionPercent),
			BaseEjectionTime:        cmp.Or(own.BaseEjectionTime, base.BaseEjectionTime),
		},
	}
}

func (g ingressGateway) addTCPListener(l *proxystate.IngressListener) (err error) {
	s := l.Services[0]
	chain := filterChain(nil, g.tcpProxy(chainStatPrefix(s.Upstream.Chain), g.chainCluster(s.Upstream.Chain)))
	if chain.TransportSocket, err = g.listenerTLS(l, configentry.OrZero(s.TLS).SDS); err != nil {
		return err
	}
	g.addEdgeListeners(s.Name, l.Port, false, chain)
	return nil
}

// addHTTPListener gives each service with its own SDS certificate a filter chain, selected by SNI. The others share one.
func (g ingressGateway) addHTTPListener(l *proxystate.IngressListener) (err error) {
	var chains []*listenerv3.FilterChain
	var shared []proxystate.IngressService
	claimed := nameSet{}
	for _, s := range l.Services {
		if configentry.OrZero(s.TLS).SDS == nil {
			shared = append(shared, s)
			continue
		}
		names := claimed.claim(proxystate.ServerNames(s.Hosts))
		if len(names) == 0 {
			return fmt.Errorf("service %q sets TLS.SDS and needs Hosts of its own", s.Name)
		}
		chain := filterChain(matchSNI(names...), g.hostRouter(l, fmt.Sprintf("%d_%s", l.Port, s.Name), s))
		if chain.TransportSocket, err = g.listenerTLS(l, s.TLS.SDS); err != nil {
			return err
		}
		chains = append(chains, chain)
	}
	if len(shared) > 0 {
		chain := filterChain(nil, g.hostRouter(l, strconv.Itoa(l.Port), shared...))
		if chain.TransportSocket, err = g.listenerTLS(l, nil); err != nil {
			return err
		}
		chains = append(chains, chain)
	}
	g.addEdgeListeners(l.Protocol, l.Port, len(claimed) > 0, chains...)
	return nil
}

// hostRouter adds a route configuration with a virtual host per service, and returns the filter that uses it.
func (g ingressGateway) hostRouter(l *proxystate.IngressListener, name string, services ...proxystate.IngressService) *listenerv3.Filter {
	var hosts []*routev3.VirtualHost
	claimed := nameSet{}
	for _, s := range services {
		if len(s.Hosts) == 0 {
			s.Hosts = []string{s.Name + ".ingress.*"}
		}
		host := &routev3.VirtualHost{Name: s.Name, Domains: claimed.claim(hostDomains(l.Port, s.Hosts...)), Routes: g.chainRoutes(s.Upstream.Chain)}
		if len(host.Domains) == 0 {
			g.warnf("service %q is not served on port %d: other services have all its Hosts", s.Name, l.Port)
			continue
		}
		host.RequestHeadersToAdd, host.RequestHeadersToRemove = headerChanges(s.RequestHeaders)
		host.ResponseHeadersToAdd, host.ResponseHeadersToRemove = headerChanges(s.ResponseHeaders)
		hosts = append(hosts, host)
	}
	g.addRoutes(name, hosts...)
	m := g.httpManager("ingress_upstream_"+name, l.Protocol)
	g.useRDS(m, name)
	return managerFilter(m)
}

// listenerTLS merges the TLS settings of the gateway, a listener and a service. It returns nil for plaintext.
func (g ingressGateway) listenerTLS(l *proxystate.IngressListener, service *configentry.SDS) (*corev3.TransportSocket, error) {
	listener, base := configentry.OrZero(l.TLS), g.snap.Ingress.TLS
	params := &configentry.TLSRange{
		TLSMinVersion: cmp.Or(listener.TLSMinVersion, base.TLSMinVersion),
		TLSMaxVersion: cmp.Or(listener.TLSMaxVersion, base.TLSMaxVersion),
		CipherSuites:  listener.CipherSuites,
	}
	if len(params.CipherSuites) == 0 && params.TLSMinVersion != "TLSv1_3" { // TLS 1.3 has fixed cipher suites
		params.CipherSuites = base.CipherSuites
	}
	cluster := cmp.Or(configentry.OrZero(service).ClusterName, configentry.OrZero(listener.SDS).ClusterName, configentry.OrZero(base.SDS).ClusterName)
	resource := cmp.Or(configentry.OrZero(service).CertResource, configentry.OrZero(listener.SDS).CertResource, configentry.OrZero(base.SDS).CertResource)
	var common *tlsv3.CommonTlsContext
	switch {
	case cluster != "" && resource != "":
		common = &tlsv3.CommonTlsContext{TlsParams: g.tlsParams(params), TlsCertificateSdsSecretConfigs: []*tlsv3.SdsSecretConfig{sdsSecret(cluster, resource)}}
	case resource != "" || service != nil || configentry.OrZero(listener.SDS).ClusterName != "":
		return nil, errors.New("TLS.SDS needs both ClusterName and CertResource")
	case listener.Enabled || base.Enabled:
		common = g.commonTLS(leafSecret, g.snap.Leaf, params)
	default:
		return nil, nil
	}
	common.AlpnProtocols = alpn(l.Protocol)
	return downstreamTLS(common, false), nil
}

func sdsSecret(cluster, resource string) *tlsv3.SdsSecretConfig {
	return &tlsv3.SdsSecretConfig{Name: resource, SdsConfig: &corev3.ConfigSource{
		ResourceApiVersion: corev3.ApiVersion_V3,
		ConfigSourceSpecifier: &corev3.ConfigSource_ApiConfigSource{ApiConfigSource: &corev3.ApiConfigSource{
			ApiType:             corev3.ApiConfigSource_GRPC,
			TransportApiVersion: corev3.ApiVersion_V3,
			GrpcServices: []*corev3.GrpcService{{
				TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{ClusterName: cluster}},
				Timeout:         durationpb.New(sdsTimeout),
			}},
		}},
	}}
}
