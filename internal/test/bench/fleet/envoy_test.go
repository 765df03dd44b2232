//go:build bench && linux

package fleet

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"

	"lictor/internal/test/kit/adsclient"
)

const (
	secretType = "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret"
	filterType = "type.googleapis.com/envoy.config.core.v3.TypedExtensionConfig"
)

type xdsRequest = discoveryv3.DeltaDiscoveryRequest

// An envoy subscribes and acknowledges as Envoy 1.40 does: first to clusters, to listeners once the clusters are warm, and to each
// resource that those name. On a new stream it resumes with the versions that it has. It never unsubscribes.
type envoy struct {
	node *corev3.Node

	mu        sync.Mutex                                  // guards the fields below
	resources map[string]map[string]*discoveryv3.Resource // by type and name; nil if it is subscribed and has not arrived
	received  map[string]int                              // responses on the current stream, by type; nil without a stream
	pending   map[resourceKey]bool                        // subscribed, and not received on the current stream
}

type resourceKey struct{ typeURL, name string }

func newEnvoy(id, service, node string) *envoy {
	version := &corev3.BuildVersion{Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: 40}}
	meta := map[string]*structpb.Value{"node_name": structpb.NewStringValue(node),
		"namespace": structpb.NewStringValue("default"), "partition": structpb.NewStringValue("default")}
	return &envoy{resources: map[string]map[string]*discoveryv3.Resource{adsclient.Clusters: {}},
		node: &corev3.Node{Id: id, Cluster: service, Metadata: &structpb.Struct{Fields: meta},
			UserAgentName: "envoy", UserAgentVersionType: &corev3.Node_UserAgentBuildVersion{UserAgentBuildVersion: version}}}
}

// stream runs one stream until it fails, and reports whether it got a response.
func (e *envoy) stream(ctx context.Context, conn *grpc.ClientConn) (answered bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
	if err != nil {
		return false, err
	}
	defer func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.received = nil
	}()
	for requests := e.resume(); ; answered = true {
		for _, req := range requests {
			_ = stream.Send(req) // Recv reports why the stream ended
		}
		response, err := stream.Recv()
		if err != nil {
			return answered, err
		}
		if requests, err = e.apply(response); err != nil {
			return true, err
		}
	}
}

// resume returns the first requests of a stream.
func (e *envoy) resume() (requests []*xdsRequest) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.received, e.pending = map[string]int{}, map[resourceKey]bool{}
	for _, typeURL := range []string{adsclient.Clusters, adsclient.Endpoints, secretType, adsclient.Listeners, adsclient.Routes, filterType} {
		if e.resources[typeURL] == nil {
			continue
		}
		req := &xdsRequest{TypeUrl: typeURL, InitialResourceVersions: map[string]string{}}
		for name, r := range e.resources[typeURL] {
			e.pending[resourceKey{typeURL, name}] = true
			if r != nil {
				req.InitialResourceVersions[name] = r.Version
			}
		}
		if typeURL != adsclient.Clusters && typeURL != adsclient.Listeners {
			req.ResourceNamesSubscribe = slices.Collect(maps.Keys(e.resources[typeURL]))
		}
		requests = append(requests, req)
	}
	requests[0].Node = e.node
	return requests
}

// apply stores a response, and returns the subscriptions that follow from it and its acknowledgment.
func (e *envoy) apply(response *discoveryv3.DeltaDiscoveryResponse) (requests []*xdsRequest, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	typeURL, added := response.TypeUrl, map[string][]string{}
	e.received[typeURL]++
	for _, r := range response.Resources {
		known := e.resources[typeURL][r.Name].GetVersion() == r.Version
		e.resources[typeURL][r.Name] = r
		delete(e.pending, resourceKey{typeURL, r.Name})
		if known || (typeURL != adsclient.Clusters && typeURL != adsclient.Listeners) {
			continue
		}
		keys, err := references(r)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			if e.subscribe(key) {
				added[key.typeURL] = append(added[key.typeURL], key.name)
			}
		}
	}
	for _, name := range response.RemovedResources {
		delete(e.resources[typeURL], name)
		delete(e.pending, resourceKey{typeURL, name})
	}
	for typeURL, names := range added {
		requests = append(requests, &xdsRequest{TypeUrl: typeURL, ResourceNamesSubscribe: names})
	}
	requests = append(requests, &xdsRequest{TypeUrl: typeURL, ResponseNonce: response.Nonce})
	if e.resources[adsclient.Listeners] == nil && len(e.pending) == 0 {
		e.resources[adsclient.Listeners] = map[string]*discoveryv3.Resource{}
		requests = append(requests, &xdsRequest{TypeUrl: adsclient.Listeners})
	}
	return requests, nil
}

// subscribe reports whether the subscription is new. The caller holds e.mu.
func (e *envoy) subscribe(key resourceKey) bool {
	if _, subscribed := e.resources[key.typeURL][key.name]; subscribed {
		return false
	}
	if e.resources[key.typeURL] == nil {
		e.resources[key.typeURL] = map[string]*discoveryv3.Resource{}
	}
	e.resources[key.typeURL][key.name], e.pending[key] = nil, true
	return true
}

// references returns the resources that a cluster or listener names.
func references(r *discoveryv3.Resource) (keys []resourceKey, err error) {
	err = protorange.Range(r.Resource.ProtoReflect(), func(path protopath.Values) error {
		message, ok := path.Index(-1).Value.Interface().(protoreflect.Message)
		if !ok {
			return nil
		}
		switch m := message.Interface().(type) {
		case *clusterv3.Cluster_EdsClusterConfig:
			keys = append(keys, resourceKey{adsclient.Endpoints, r.Name})
		case *tlsv3.SdsSecretConfig:
			keys = append(keys, resourceKey{secretType, m.Name})
		case *hcmv3.Rds:
			keys = append(keys, resourceKey{adsclient.Routes, m.RouteConfigName})
		case *hcmv3.HttpFilter:
			if m.GetConfigDiscovery() != nil {
				keys = append(keys, resourceKey{filterType, m.Name})
			}
		case *listenerv3.Filter:
			if m.GetConfigDiscovery() != nil {
				keys = append(keys, resourceKey{filterType, m.Name})
			}
		}
		return nil
	})
	return keys, err
}

// served reports whether the current stream has delivered the whole configuration.
func (e *envoy) served() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.received[adsclient.Listeners] > 0 && e.received[filterType] > 0 && len(e.pending) == 0
}

// count returns the number of subscribed resources of a type.
func (e *envoy) count(typeURL string) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.resources[typeURL])
}

// allows reports whether a filter names a source. Under default deny, filters name only the allowed ones.
func (e *envoy) allows(source string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.resources[filterType] {
		if bytes.Contains(r.GetResource().GetValue(), []byte("/svc/"+source)) {
			return true
		}
	}
	return false
}
