// Package adsclient is a minimal incremental ADS client for tests. It subscribes to all clusters, their endpoints and all listeners.
package adsclient

import (
	"context"
	"crypto/tls"
	"maps"
	"net"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/structpb"
)

// Resource type URLs.
const (
	Clusters  = "type.googleapis.com/envoy.config.cluster.v3.Cluster"
	Endpoints = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment"
	Listeners = "type.googleapis.com/envoy.config.listener.v3.Listener"
	Routes    = "type.googleapis.com/envoy.config.route.v3.RouteConfiguration"
)

// Options identify the agent and the proxy.
type Options struct {
	Target, ID, Node, Token string
	EnvoyMinor              uint32 // if set, the client reports itself as this Envoy series
	TLS                     *tls.Config
	Listeners               map[string]string                                           // held from an earlier stream, by name; the content is also the version
	Dial                    func(ctx context.Context, address string) (net.Conn, error) // optional
}

// A Client is one stream on its own connection. It is not safe for concurrent use.
type Client struct {
	Held   map[string]map[string]string // encoded resources by type URL and name
	stream discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResourcesClient
	err    error
}

// Dial opens a stream that lasts until ctx or the test ends. Until reports connection errors.
func Dial(ctx context.Context, t testing.TB, o Options) *Client {
	creds := insecure.NewCredentials()
	if o.TLS != nil {
		creds = credentials.NewTLS(o.TLS)
	}
	conn, err := grpc.NewClient(o.Target, grpc.WithTransportCredentials(creds), grpc.WithNoProxy(), grpc.WithContextDialer(o.Dial))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	c := &Client{Held: map[string]map[string]string{Clusters: {}, Endpoints: {}, Listeners: {}, Routes: {}}}
	maps.Copy(c.Held[Listeners], o.Listeners)
	ctx = metadata.AppendToOutgoingContext(ctx, "x-consul-token", o.Token)
	if c.stream, c.err = discoveryv3.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx); c.err == nil {
		meta := &structpb.Struct{Fields: map[string]*structpb.Value{"node_name": structpb.NewStringValue(o.Node)}}
		node := &corev3.Node{Id: o.ID, Metadata: meta}
		if o.EnvoyMinor > 0 {
			version := &corev3.BuildVersion{Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: o.EnvoyMinor}}
			node.UserAgentName, node.UserAgentVersionType = "envoy", &corev3.Node_UserAgentBuildVersion{UserAgentBuildVersion: version}
		}
		c.send(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: Clusters, Node: node})
		c.send(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: Listeners, InitialResourceVersions: o.Listeners})
	}
	return c
}

// SubscribeRoutes also subscribes to a route configuration.
func (c *Client) SubscribeRoutes(name string) {
	if c.err == nil {
		c.send(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: Routes, ResourceNamesSubscribe: []string{name}})
	}
}

// Until applies and acknowledges responses until the condition holds or the stream fails.
func (c *Client) Until(done func() bool) error {
	for c.err == nil && !done() {
		var resp *discoveryv3.DeltaDiscoveryResponse
		if resp, c.err = c.stream.Recv(); c.err != nil {
			break
		}
		held := c.Held[resp.TypeUrl]
		for _, r := range resp.Resources {
			if resp.TypeUrl == Clusters && held[r.Name] == "" {
				c.send(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: Endpoints, ResourceNamesSubscribe: []string{r.Name}})
			}
			held[r.Name] = string(r.Resource.Value)
		}
		for _, name := range resp.RemovedResources {
			delete(held, name)
		}
		c.send(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: resp.TypeUrl, ResponseNonce: resp.Nonce})
	}
	return c.err
}

// Contains reports whether a resource of a type contains a string.
func (c *Client) Contains(typeURL, text string) bool {
	for _, body := range c.Held[typeURL] {
		if strings.Contains(body, text) {
			return true
		}
	}
	return false
}

// Await receives until a resource of a type contains a string.
func (c *Client) Await(typeURL, text string) error {
	return c.Until(func() bool { return c.Contains(typeURL, text) })
}

func (c *Client) send(req *discoveryv3.DeltaDiscoveryRequest) {
	_ = c.stream.Send(req) // Recv reports why the stream ended
}
