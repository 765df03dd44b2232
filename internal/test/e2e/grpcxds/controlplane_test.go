//go:build e2e

package grpcxds

import (
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httprbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	networkrbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/rbac/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/xds"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"lictor/internal/test/kit/adsclient"
	"lictor/internal/test/kit/proccluster"
)

// A controlPlane serves fixed resources over state-of-the-world ADS, and fails the test if grpc-go rejects one.
type controlPlane struct {
	discoveryv3.UnimplementedAggregatedDiscoveryServiceServer
	t         *testing.T
	resources map[[2]string]*anypb.Any // by type URL and name
}

func newControlPlane(t *testing.T) *controlPlane {
	return &controlPlane{t: t, resources: map[[2]string]*anypb.Any{}}
}

func (p *controlPlane) add(name string, resource proto.Message) {
	packed := pack(p.t, resource)
	p.resources[[2]string{packed.TypeUrl, name}] = packed
}

func (p *controlPlane) StreamAggregatedResources(stream discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	// A response repeats all resources that were ever requested, because grpc-go takes one that is left out for deleted.
	requested, last := map[string][]string{}, map[string][]string{}
	for nonce := 1; ; nonce++ {
		req, err := stream.Recv()
		if err != nil || p.t.Context().Err() != nil { // grpc-go rejects responses while it shuts down
			return err
		}
		if req.ErrorDetail != nil {
			p.t.Errorf("grpc-go rejected a resource: %s", req.ErrorDetail.Message)
		}
		slices.Sort(req.ResourceNames)
		if slices.Equal(last[req.TypeUrl], req.ResourceNames) {
			continue // an acknowledgement
		}
		names := slices.Concat(requested[req.TypeUrl], req.ResourceNames)
		slices.Sort(names)
		requested[req.TypeUrl], last[req.TypeUrl] = slices.Compact(names), req.ResourceNames
		resp := &discoveryv3.DiscoveryResponse{TypeUrl: req.TypeUrl, VersionInfo: "1", Nonce: fmt.Sprint(nonce)}
		for _, name := range requested[req.TypeUrl] {
			if resource := p.resources[[2]string{req.TypeUrl, name}]; resource != nil {
				resp.Resources = append(resp.Resources, resource)
			} else {
				p.t.Errorf("a resource refers to the missing %s %q", req.TypeUrl, name)
			}
		}
		if err := stream.Send(resp); err != nil {
			return err
		}
	}
}

// serve returns the bootstrap file for grpc-go.
func (p *controlPlane) serve() []byte {
	l, server := listen(p.t), grpc.NewServer(grpc.WaitForHandlers(true))
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(server, p)
	go server.Serve(l)
	p.t.Cleanup(server.Stop)
	return []byte(toJSON(object{
		"xds_servers":                            []object{{"server_uri": "passthrough:///" + l.Addr().String(), "channel_creds": []object{{"type": "insecure"}}}},
		"server_listener_resource_name_template": "server",
	}))
}

func pack(t *testing.T, m proto.Message) *anypb.Any {
	packed, err := anypb.New(m)
	check(t, err)
	return packed
}

func decode[M proto.Message](t *testing.T, encoded string, m M) M {
	check(t, proto.Unmarshal([]byte(encoded), m))
	return m
}

func httpFilter(t *testing.T, name string, config proto.Message) *hcmv3.HttpFilter {
	return &hcmv3.HttpFilter{Name: name, ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: pack(t, config)}}
}

func connectionManager(t *testing.T, routes *routev3.RouteConfiguration, filters ...*hcmv3.HttpFilter) *anypb.Any {
	return pack(t, &hcmv3.HttpConnectionManager{
		RouteSpecifier: &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: routes},
		HttpFilters:    append(filters, httpFilter(t, "router", &routerv3.Router{})),
	})
}

// rbacFilters returns the RBAC filters of the public listener. grpc-go has no network filters, so their rules get an HTTP filter.
func (e envoy) rbacFilters(t *testing.T) (filters []*hcmv3.HttpFilter) {
	for name, encoded := range e.Held[adsclient.Listeners] {
		if !strings.HasPrefix(name, "public_listener:") {
			continue
		}
		for _, f := range decode(t, encoded, &listenerv3.Listener{}).FilterChains[0].Filters {
			switch config := f.GetTypedConfig(); {
			case config.MessageIs(&networkrbacv3.RBAC{}):
				filters = append(filters, httpFilter(t, f.Name, &httprbacv3.RBAC{Rules: decode(t, string(config.Value), &networkrbacv3.RBAC{}).Rules}))
			case config.MessageIs(&hcmv3.HttpConnectionManager{}):
				all := decode(t, string(config.Value), &hcmv3.HttpConnectionManager{}).HttpFilters
				filters = append(filters, slices.DeleteFunc(all, func(f *hcmv3.HttpFilter) bool { return !f.GetTypedConfig().MessageIs(&httprbacv3.RBAC{}) })...)
			}
		}
	}
	return filters
}

// startRBACServer starts a grpc-go server that enforces the filters, and returns its address.
func startRBACServer(t *testing.T, filters []*hcmv3.HttpFilter, config *tls.Config) string {
	l, plane := listen(t), newControlPlane(t)
	routes := &routev3.RouteConfiguration{VirtualHosts: []*routev3.VirtualHost{{Domains: []string{"*"}, Routes: []*routev3.Route{{
		Match:  &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: "/"}},
		Action: &routev3.Route_NonForwardingAction{NonForwardingAction: &routev3.NonForwardingAction{}},
	}}}}}
	plane.add("server", &listenerv3.Listener{
		Name: "server",
		Address: &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{
			Address: "127.0.0.1", PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: uint32(portOf(l))},
		}}},
		FilterChains: []*listenerv3.FilterChain{{Filters: []*listenerv3.Filter{{
			Name: "manager", ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: connectionManager(t, routes, filters...)},
		}}}},
	})
	modes := make(chan xds.ServingModeChangeArgs, 1)
	server, err := xds.NewGRPCServer(xds.BootstrapContentsForTesting(plane.serve()), grpc.Creds(credentials.NewTLS(config)), respondWith("web"),
		xds.ServingModeCallback(func(_ net.Addr, change xds.ServingModeChangeArgs) {
			select {
			case modes <- change:
			default:
			}
		}))
	check(t, err)
	go server.Serve(l)
	t.Cleanup(server.Stop)
	proccluster.Eventually(t, "grpc-go has its listener", proccluster.True(func() bool { return len(modes) > 0 || t.Failed() }))
	if t.Failed() || (<-modes).Mode != connectivity.ServingModeServing {
		t.Fatal("grpc-go is not serving")
	}
	return l.Addr().String()
}

// dialRoutes returns a channel on which grpc-go routes by an upstream's route configuration, clusters and endpoints.
func (e envoy) dialRoutes(t *testing.T, upstream string, config *tls.Config) *grpc.ClientConn {
	plane := newControlPlane(t)
	routes := decode(t, e.Held[adsclient.Routes][upstream], &routev3.RouteConfiguration{})
	plane.add(upstream, &listenerv3.Listener{Name: upstream, ApiListener: &listenerv3.ApiListener{ApiListener: connectionManager(t, routes)}})
	for name, encoded := range e.Held[adsclient.Clusters] {
		c := decode(t, encoded, &clusterv3.Cluster{})
		c.TransportSocket, c.LbPolicy = nil, clusterv3.Cluster_ROUND_ROBIN // grpc-go rejects inline certificates and CLUSTER_PROVIDED
		plane.add(name, c)
	}
	for name, encoded := range e.Held[adsclient.Endpoints] {
		assignment := decode(t, encoded, &endpointv3.ClusterLoadAssignment{})
		for _, group := range assignment.Endpoints { // grpc-go needs a weighted locality
			group.Locality, group.LoadBalancingWeight = &corev3.Locality{}, wrapperspb.UInt32(1)
		}
		plane.add(name, assignment)
	}
	resolver, err := xds.NewXDSResolverWithConfigForTesting(plane.serve())
	check(t, err)
	conn, err := grpc.NewClient("xds:///"+upstream, grpc.WithResolvers(resolver), grpc.WithTransportCredentials(credentials.NewTLS(config)), grpc.WithNoProxy())
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}
