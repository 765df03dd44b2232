package extension

//lint:file-ignore SA1019 Older Envoy releases need the deprecated fields.

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	httpauthzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	networkauthzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/ext_authz/v3"
	upstreamhttpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/xds/validation"
)

const (
	extAuthzName             = "builtin/ext-authz"
	localAuthorizerCluster   = "local_ext_authz"
	defaultAuthorizerTimeout = time.Second
)

var errHTTPAuthorizerOnTCP = errors.New("Config.HttpService cannot check TCP connections: use GrpcService")

// extAuthz asks an authorizer about each inbound request or TCP connection. Unless it is required, it admits them while that is down.
type extAuthz struct {
	InsertOptions insertOptions
	Config        struct {
		GRPCService *struct {
			Target          authorizer
			Authority       string
			InitialMetadata []keyValue
		}
		HTTPService *httpAuthorizer

		BootstrapMetadataLabelsKey, StatPrefix  string
		ClearRouteCache, IncludePeerCertificate bool
		MetadataContextNamespaces               []string
		StatusOnError                           int
		WithRequestBody                         *struct {
			MaxRequestBytes                  uint32
			AllowPartialMessage, PackAsBytes bool
		}
	}
}

type httpAuthorizer struct {
	Target               authorizer
	PathPrefix           string
	AuthorizationRequest *struct {
		AllowedHeaders []headerMatcher
		HeadersToAdd   []keyValue
	}
	AuthorizationResponse *struct {
		AllowedUpstreamHeaders, AllowedUpstreamHeadersToAppend                          []headerMatcher
		AllowedClientHeaders, AllowedClientHeadersOnSuccess, DynamicMetadataFromHeaders []headerMatcher
	}
}

type authorizer struct {
	Service      *struct{ Name string }
	URI, Timeout string
}

type keyValue struct{ Key, Value string }

type headerMatcher struct {
	Contains, Exact, Prefix, SafeRegex, Suffix string
	IgnoreCase                                 bool
}

// A parsedExtAuthz has exactly one kind of service, with a valid target.
type parsedExtAuthz struct {
	extAuthz
	required bool
	service  string // the upstream, or else host and port are set
	host     string
	port     uint32
	timeout  time.Duration
}

func parseExtAuthz(x catalog.EnvoyExtension) (Extension, error) {
	a := &parsedExtAuthz{required: x.Required}
	if err := cmp.Or(decode(x.Arguments, &a.extAuthz), a.InsertOptions.validate()); err != nil {
		return nil, err
	}
	var err error
	switch c := &a.Config; {
	case (c.GRPCService == nil) == (c.HTTPService == nil):
		return nil, errors.New("Config needs exactly one of GrpcService and HttpService")
	case c.StatusOnError != 0 && (c.StatusOnError != int(int32(c.StatusOnError)) || typev3.StatusCode_name[int32(c.StatusOnError)] == ""):
		return nil, fmt.Errorf("Config.StatusOnError %d is not a status that Envoy knows", c.StatusOnError)
	case c.GRPCService != nil:
		err = a.parseTarget("Config.GrpcService.Target", c.GRPCService.Target)
	default:
		err = a.parseTarget("Config.HttpService.Target", c.HTTPService.Target)
	}
	if err != nil {
		return nil, err
	}
	filter, err := a.httpFilter(localAuthorizerCluster)
	if err = cmp.Or(err, validation.Check(filter)); err != nil {
		return nil, fmt.Errorf("Config: %w", err)
	}
	return a, nil
}

func (a *parsedExtAuthz) parseTarget(path string, t authorizer) (err error) {
	a.service, a.timeout = configentry.OrZero(t.Service).Name, defaultAuthorizerTimeout
	if t.Timeout != "" {
		if a.timeout, err = time.ParseDuration(t.Timeout); err != nil || a.timeout < 0 {
			return fmt.Errorf("%s.Timeout %q is not a duration such as \"1s\"", path, t.Timeout)
		}
	}
	if (a.service == "") == (t.URI == "") {
		return fmt.Errorf("%s needs exactly one of URI and Service.Name", path)
	}
	if a.service != "" {
		return nil
	}
	colon := strings.LastIndexByte(t.URI, ':')
	port, err := strconv.ParseUint(t.URI[colon+1:], 10, 16)
	a.host, a.port = strings.Trim(t.URI[:max(colon, 0)], "[]"), uint32(port)
	if err != nil || port == 0 || !slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, a.host) {
		return fmt.Errorf("%s.URI %q is not localhost, 127.0.0.1 or [::1] with a port", path, t.URI)
	}
	return nil
}

// OptionalAuthorizer returns the service that a valid ext-authz extension without Required calls, or "".
func OptionalAuthorizer(x catalog.EnvoyExtension) string {
	parsed, _ := Parse(x)
	if a, ok := parsed.(*parsedExtAuthz); ok && !a.required {
		return a.service
	}
	return ""
}

func (a *parsedExtAuthz) errNoUpstream() error {
	return fmt.Errorf("Target.Service.Name: no upstream definition found for service %q", a.service)
}

func (a *parsedExtAuthz) checkFor(proxy *catalog.Instance) error {
	config, _ := configentry.DecodeConfig[configentry.ProxyConfig](proxy.Proxy.Config)
	if protocol := strings.ToLower(config.Protocol); a.Config.HTTPService != nil && (protocol == "" || protocol == "tcp") {
		return errHTTPAuthorizerOnTCP
	}
	listed := slices.ContainsFunc(proxy.Proxy.Upstreams, func(u catalog.Upstream) bool { return u.DestinationName == a.service })
	if a.service != "" && !listed && proxy.Proxy.Mode != "transparent" {
		return a.errNoUpstream()
	}
	return nil
}

func (a *parsedExtAuthz) Apply(p *Proxy) error {
	var cluster string
	if a.service == "" {
		cluster = a.localClusterName(p.Extensions)
		c := a.localCluster(cluster)
		p.Clusters, p.Changed = append(p.Clusters, c), append(p.Changed, c)
	} else if cluster = p.UpstreamClusters[a.service]; cluster == "" {
		return a.errNoUpstream()
	}
	p.Authorizers = append(p.Authorizers, cluster)
	filter, err := a.httpFilter(cluster)
	if err != nil {
		return err
	}
	return p.editChains(true, func(chain *listenerv3.FilterChain) (changed bool, err error) {
		if isHTTP, err := insertHTTP(chain, a.InsertOptions, "envoy.filters.http.ext_authz", filter); isHTTP {
			return true, err
		}
		if err = a.insertNetwork(chain, filter); err != nil && chain.TransportSocket == nil {
			p.DenyPlaintext(chain, err)
			return true, nil
		}
		return true, err
	})
}

// insertNetwork adds the counterpart of an HTTP filter to a TCP chain.
func (a *parsedExtAuthz) insertNetwork(chain *listenerv3.FilterChain, filter *httpauthzv3.ExtAuthz) (err error) {
	if a.Config.HTTPService != nil {
		return errHTTPAuthorizerOnTCP
	}
	config := pack(&networkauthzv3.ExtAuthz{
		StatPrefix: filter.StatPrefix, GrpcService: filter.GetGrpcService(), TransportApiVersion: corev3.ApiVersion_V3, FailureModeAllow: !a.required,
		IncludePeerCertificate: filter.IncludePeerCertificate, BootstrapMetadataLabelsKey: filter.BootstrapMetadataLabelsKey,
	})
	added := &listenerv3.Filter{Name: "envoy.filters.network.ext_authz", ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: config}}
	chain.Filters, err = insert(chain.Filters, a.InsertOptions, added)
	return err
}

// localClusterName returns Consul's name for a proxy's only local authorizer. Draining chains keep calling a cluster by its name, so
// each of several is named after its address, not its position. An invalid extension counts, because it may have been valid for them.
func (a *parsedExtAuthz) localClusterName(all []catalog.EnvoyExtension) string {
	name := a.clusterNameByAddress()
	for _, x := range all {
		if x.Name != extAuthzName {
			continue
		}
		parsed, _ := Parse(x)
		other, valid := parsed.(*parsedExtAuthz)
		if !valid || (other.service == "" && other.clusterNameByAddress() != name) {
			return name
		}
	}
	return localAuthorizerCluster
}

// clusterNameByAddress has no dots or colons: the name is part of metric names, and is the default authority of gRPC calls.
func (a *parsedExtAuthz) clusterNameByAddress() string {
	protocol := "http"
	if a.Config.GRPCService != nil {
		protocol = "grpc"
	}
	host := strings.ReplaceAll(strings.ReplaceAll(a.host, ".", "_"), ":", "_")
	return fmt.Sprintf("%s~%s_%s_%d", localAuthorizerCluster, protocol, host, a.port)
}

// IsLocalAuthorizer reports whether a cluster's name is one that this or an earlier release gives to an authorizer with a URI.
func IsLocalAuthorizer(cluster string) bool {
	return cluster == localAuthorizerCluster || strings.HasPrefix(cluster, localAuthorizerCluster+"~")
}

// localCluster tries both addresses of localhost, because the authorizer may listen on either.
func (a *parsedExtAuthz) localCluster(name string) *clusterv3.Cluster {
	address := &corev3.SocketAddress{Address: a.host, PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: a.port}}
	endpoint := &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{
		Address: &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: address}},
	}}
	c := &clusterv3.Cluster{
		Name: name, ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STATIC},
		LoadAssignment: &endpointv3.ClusterLoadAssignment{
			ClusterName: name, Endpoints: []*endpointv3.LocalityLbEndpoints{{LbEndpoints: []*endpointv3.LbEndpoint{{HostIdentifier: endpoint}}}},
		},
	}
	if net.ParseIP(a.host) == nil {
		c.ClusterDiscoveryType, c.DnsLookupFamily = &clusterv3.Cluster_Type{Type: clusterv3.Cluster_LOGICAL_DNS}, clusterv3.Cluster_ALL
	}
	if a.Config.GRPCService != nil {
		http2 := &upstreamhttpv3.HttpProtocolOptions{UpstreamProtocolOptions: &upstreamhttpv3.HttpProtocolOptions_ExplicitHttpConfig_{
			ExplicitHttpConfig: &upstreamhttpv3.HttpProtocolOptions_ExplicitHttpConfig{
				ProtocolConfig: &upstreamhttpv3.HttpProtocolOptions_ExplicitHttpConfig_Http2ProtocolOptions{Http2ProtocolOptions: &corev3.Http2ProtocolOptions{}},
			},
		}}
		c.TypedExtensionProtocolOptions = map[string]*anypb.Any{string(proto.MessageName(http2)): pack(http2)}
	}
	return c
}

func (a *parsedExtAuthz) httpFilter(cluster string) (*httpauthzv3.ExtAuthz, error) {
	c := &a.Config
	filter := &httpauthzv3.ExtAuthz{
		TransportApiVersion: corev3.ApiVersion_V3, FailureModeAllow: !a.required, StatPrefix: cmp.Or(c.StatPrefix, "response"),
		ClearRouteCache: c.ClearRouteCache, IncludePeerCertificate: c.IncludePeerCertificate, BootstrapMetadataLabelsKey: c.BootstrapMetadataLabelsKey,
		MetadataContextNamespaces: append(slices.Clip(c.MetadataContextNamespaces), "consul"),
	}
	if c.StatusOnError != 0 {
		filter.StatusOnError = &typev3.HttpStatus{Code: typev3.StatusCode(c.StatusOnError)}
	}
	if b := c.WithRequestBody; b != nil {
		filter.WithRequestBody = &httpauthzv3.BufferSettings{
			MaxRequestBytes: b.MaxRequestBytes, AllowPartialMessage: b.AllowPartialMessage, PackAsBytes: b.PackAsBytes,
		}
	}
	if s := c.GRPCService; s != nil {
		filter.Services = &httpauthzv3.ExtAuthz_GrpcService{GrpcService: &corev3.GrpcService{
			TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{ClusterName: cluster, Authority: s.Authority}},
			Timeout:         durationpb.New(a.timeout), InitialMetadata: headerValues(s.InitialMetadata),
		}}
		return filter, nil
	}
	service, err := c.HTTPService.config(&corev3.HttpUri{
		Uri: cluster, HttpUpstreamType: &corev3.HttpUri_Cluster{Cluster: cluster}, Timeout: durationpb.New(a.timeout),
	})
	filter.Services = &httpauthzv3.ExtAuthz_HttpService{HttpService: service}
	return filter, err
}

func (s *httpAuthorizer) config(uri *corev3.HttpUri) (service *httpauthzv3.HttpService, err error) {
	list := func(name string, matchers []headerMatcher) *matcherv3.ListStringMatcher {
		if len(matchers) == 0 {
			return nil
		}
		all := &matcherv3.ListStringMatcher{}
		for i, m := range matchers {
			if all.Patterns = append(all.Patterns, m.config()); all.Patterns[i] == nil {
				err = fmt.Errorf("%s[%d] needs exactly one of Contains, Exact, Prefix, SafeRegex and Suffix", name, i)
			}
		}
		return all
	}
	service = &httpauthzv3.HttpService{ServerUri: uri, PathPrefix: s.PathPrefix}
	if r := s.AuthorizationRequest; r != nil {
		service.AuthorizationRequest = &httpauthzv3.AuthorizationRequest{
			AllowedHeaders: list("AllowedHeaders", r.AllowedHeaders), HeadersToAdd: headerValues(r.HeadersToAdd),
		}
	}
	if r := s.AuthorizationResponse; r != nil {
		service.AuthorizationResponse = &httpauthzv3.AuthorizationResponse{
			AllowedUpstreamHeaders:         list("AllowedUpstreamHeaders", r.AllowedUpstreamHeaders),
			AllowedUpstreamHeadersToAppend: list("AllowedUpstreamHeadersToAppend", r.AllowedUpstreamHeadersToAppend),
			AllowedClientHeaders:           list("AllowedClientHeaders", r.AllowedClientHeaders),
			AllowedClientHeadersOnSuccess:  list("AllowedClientHeadersOnSuccess", r.AllowedClientHeadersOnSuccess),
			DynamicMetadataFromHeaders:     list("DynamicMetadataFromHeaders", r.DynamicMetadataFromHeaders),
		}
	}
	return service, err
}

// config returns nil unless the matcher has exactly one pattern.
func (m headerMatcher) config() (matcher *matcherv3.StringMatcher) {
	for _, candidate := range []struct {
		text    string
		matcher *matcherv3.StringMatcher
	}{
		{m.Contains, &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Contains{Contains: m.Contains}}},
		{m.Exact, &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: m.Exact}}},
		{m.Prefix, &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: m.Prefix}}},
		{m.Suffix, &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Suffix{Suffix: m.Suffix}}},
		{m.SafeRegex, &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_SafeRegex{SafeRegex: &matcherv3.RegexMatcher{Regex: m.SafeRegex}}}},
	} {
		if candidate.text != "" && matcher != nil {
			return nil
		} else if candidate.text != "" {
			matcher = candidate.matcher
			matcher.IgnoreCase = m.IgnoreCase && m.SafeRegex == "" // Envoy refuses both
		}
	}
	return matcher
}

func headerValues(all []keyValue) (values []*corev3.HeaderValue) {
	for _, kv := range all {
		values = append(values, &corev3.HeaderValue{Key: kv.Key, Value: kv.Value})
	}
	return values
}
