package resources

import (
	"cmp"
	"slices"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	upstreamhttpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/xds/validation"
)

const (
	dnsRefreshRate    = 10 * time.Second
	envoyDefaultLimit = 1024 // of a cluster's connections, pending requests and requests
)

func newCluster(name string, discovery clusterv3.Cluster_DiscoveryType, timeout time.Duration) *clusterv3.Cluster {
	return &clusterv3.Cluster{
		Name:                 name,
		ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: discovery},
		ConnectTimeout:       durationpb.New(cmp.Or(max(timeout, 0), defaultConnectTimeout)),
	}
}

// edsCluster returns a cluster whose endpoints are sent separately, with Envoy's default outlier detection.
func (g *generator) edsCluster(name string, timeout time.Duration) *clusterv3.Cluster {
	c := newCluster(name, clusterv3.Cluster_EDS, timeout)
	c.EdsClusterConfig = &clusterv3.Cluster_EdsClusterConfig{EdsConfig: g.adsSource()}
	c.OutlierDetection = &clusterv3.OutlierDetection{}
	return c
}

// addCluster adds a cluster and, if it uses EDS, its endpoints. Envoy rejects hostnames in EDS, so a cluster with such
// endpoints becomes a DNS cluster that lists them inline.
func (g *generator) addCluster(c *clusterv3.Cluster, endpoints []*endpointv3.LbEndpoint) {
	g.set.Clusters = append(g.set.Clusters, c)
	switch kind := g.snap.Service.Kind; {
	case c.GetType() != clusterv3.Cluster_EDS:
	case !slices.ContainsFunc(endpoints, hasHostname):
		g.set.Endpoints = append(g.set.Endpoints, loadAssignment(cmp.Or(c.EdsClusterConfig.GetServiceName(), c.Name), endpoints))
	case kind == catalog.TerminatingGateway || kind == catalog.MeshGatewayKind:
		g.useGatewayDNS(c, endpoints)
	default:
		useDNS(c, clusterv3.Cluster_STRICT_DNS, endpoints)
	}
}

// limitPanicMode sets the lowest panic threshold above zero, unless the cluster has one. By default, Envoy uses critical instances
// once half of all are critical. Zero would cut off an external service whose checks are all stale.
func limitPanicMode(c *clusterv3.Cluster) {
	c.CommonLbConfig = cmp.Or(c.CommonLbConfig, &clusterv3.Cluster_CommonLbConfig{})
	c.CommonLbConfig.HealthyPanicThreshold = cmp.Or(c.CommonLbConfig.HealthyPanicThreshold, &typev3.Percent{Value: 1})
}

func useDNS(c *clusterv3.Cluster, discovery clusterv3.Cluster_DiscoveryType, endpoints []*endpointv3.LbEndpoint) {
	c.ClusterDiscoveryType, c.EdsClusterConfig = &clusterv3.Cluster_Type{Type: discovery}, nil
	c.LoadAssignment = loadAssignment(c.Name, endpoints)
	//lint:ignore SA1019 The replacement needs a newer Envoy than Consul 1.21 requires.
	c.DnsRefreshRate = durationpb.New(dnsRefreshRate)
	c.DnsLookupFamily = clusterv3.Cluster_V4_PREFERRED
}

// useGatewayDNS applies envoy_dns_discovery_type. LOGICAL_DNS, the default, allows one endpoint: the first healthy hostname.
func (g *generator) useGatewayDNS(c *clusterv3.Cluster, endpoints []*endpointv3.LbEndpoint) {
	if strings.EqualFold(g.config.EnvoyDNSDiscoveryType, "STRICT_DNS") {
		useDNS(c, clusterv3.Cluster_STRICT_DNS, endpoints)
	} else {
		i := slices.IndexFunc(endpoints, func(e *endpointv3.LbEndpoint) bool { return hasHostname(e) && isHealthy(e) })
		if i < 0 {
			i = slices.IndexFunc(endpoints, hasHostname)
		}
		if len(endpoints) > 1 {
			g.warnf("cluster %q uses only one hostname; set envoy_dns_discovery_type to STRICT_DNS to use all instances", c.Name)
		}
		useDNS(c, clusterv3.Cluster_LOGICAL_DNS, endpoints[i:i+1])
	}
	if !g.isIPv6() {
		c.DnsLookupFamily = clusterv3.Cluster_V4_ONLY
	}
}

func (g *generator) setLoadBalancer(c *clusterv3.Cluster, lb *configentry.LoadBalancer) {
	switch configentry.OrZero(lb).Policy {
	case "random":
		c.LbPolicy = clusterv3.Cluster_RANDOM
	case "maglev":
		c.LbPolicy = clusterv3.Cluster_MAGLEV
	case "least_request":
		c.LbPolicy = clusterv3.Cluster_LEAST_REQUEST
		if count := configentry.OrZero(lb.LeastRequestConfig).ChoiceCount; count >= 2 { // Envoy's minimum and default
			c.LbConfig = &clusterv3.Cluster_LeastRequestLbConfig_{
				LeastRequestLbConfig: &clusterv3.Cluster_LeastRequestLbConfig{ChoiceCount: wrapperspb.UInt32(count)},
			}
		}
	case "ring_hash":
		c.LbPolicy = clusterv3.Cluster_RING_HASH
		if ring := lb.RingHashConfig; ring != nil {
			config := &clusterv3.Cluster_RingHashLbConfig{}
			if ring.MinimumRingSize > 0 {
				config.MinimumRingSize = wrapperspb.UInt64(ring.MinimumRingSize)
			}
			if ring.MaximumRingSize > 0 {
				config.MaximumRingSize = wrapperspb.UInt64(ring.MaximumRingSize)
			}
			if err := validation.Check(config); err != nil {
				g.warnf("ignoring RingHashConfig of cluster %q: %v", c.Name, err)
			} else {
				c.LbConfig = &clusterv3.Cluster_RingHashLbConfig_{RingHashLbConfig: config}
			}
		}
	}
}

func circuitBreakers(limits *configentry.Limits) *clusterv3.CircuitBreakers {
	if configentry.OrZero(limits) == (configentry.Limits{}) {
		return &clusterv3.CircuitBreakers{}
	}
	return &clusterv3.CircuitBreakers{Thresholds: []*clusterv3.CircuitBreakers_Thresholds{{
		MaxConnections:     optionalUint32(limits.MaxConnections),
		MaxPendingRequests: optionalUint32(limits.MaxPendingRequests),
		MaxRequests:        optionalUint32(limits.MaxConcurrentRequests),
	}}}
}

// raiseLimits lets a cluster carry a number of connections that exceeds Envoy's default limits, each with a request.
func raiseLimits(c *clusterv3.Cluster, connections int) {
	if connections > envoyDefaultLimit {
		c.CircuitBreakers = circuitBreakers(&configentry.Limits{MaxConnections: &connections, MaxPendingRequests: &connections, MaxConcurrentRequests: &connections})
	}
}

func (g *generator) outlierDetection(check *configentry.PassiveHealth) *clusterv3.OutlierDetection {
	p := configentry.OrZero(check)
	return &clusterv3.OutlierDetection{
		Interval:                 optionalTimeout(max(p.Interval, 0)),
		Consecutive_5Xx:          positiveUint32(p.MaxFailures),
		EnforcingConsecutive_5Xx: g.atMost("enforcing_consecutive_5xx", optionalUint32(p.EnforcingConsecutive5xx), 100),
		MaxEjectionPercent:       g.atMost("max_ejection_percent", optionalUint32(p.MaxEjectionPercent), 100),
		BaseEjectionTime:         optionalTimeout(max(configentry.OrZero(p.BaseEjectionTime), 0)),
	}
}

func useHTTP2(c *clusterv3.Cluster) {
	setHTTPOptions(c, &upstreamhttpv3.HttpProtocolOptions{
		UpstreamProtocolOptions: &upstreamhttpv3.HttpProtocolOptions_ExplicitHttpConfig_{
			ExplicitHttpConfig: &upstreamhttpv3.HttpProtocolOptions_ExplicitHttpConfig{
				ProtocolConfig: &upstreamhttpv3.HttpProtocolOptions_ExplicitHttpConfig_Http2ProtocolOptions{
					Http2ProtocolOptions: &corev3.Http2ProtocolOptions{},
				},
			},
		},
	})
}

func useDownstreamProtocol(c *clusterv3.Cluster) {
	setHTTPOptions(c, &upstreamhttpv3.HttpProtocolOptions{
		UpstreamProtocolOptions: &upstreamhttpv3.HttpProtocolOptions_UseDownstreamProtocolConfig{
			UseDownstreamProtocolConfig: &upstreamhttpv3.HttpProtocolOptions_UseDownstreamHttpConfig{
				HttpProtocolOptions:  &corev3.Http1ProtocolOptions{},
				Http2ProtocolOptions: &corev3.Http2ProtocolOptions{},
			},
		},
	})
}

func setHTTPOptions(c *clusterv3.Cluster, options *upstreamhttpv3.HttpProtocolOptions) {
	c.TypedExtensionProtocolOptions = map[string]*anypb.Any{string(proto.MessageName(options)): pack(options)}
}
