//go:build e2e && linux

package envoy

import (
	"context"
	"net"
	"sync"
	"testing"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const (
	listenerType = "type.googleapis.com/envoy.config.listener.v3.Listener"
	filterType   = "type.googleapis.com/envoy.config.core.v3.TypedExtensionConfig"
)

// A relay forwards xDS streams to an agent. It can separate proxies from an agent that keeps running, or lose responses.
type relay struct {
	discoveryv3.UnimplementedAggregatedDiscoveryServiceServer
	addr  string
	agent discoveryv3.AggregatedDiscoveryServiceClient

	mu      sync.Mutex      // guards the fields below
	link    context.Context // ends when the relay is cut
	cancel  func()
	dropped string // the type of the responses that are lost
}

func startRelay(t *testing.T, agentAddr string) *relay {
	conn, err := grpc.NewClient("passthrough:///"+agentAddr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	r := &relay{addr: l.Addr().String(), agent: discoveryv3.NewAggregatedDiscoveryServiceClient(conn)}
	r.restore()
	server := grpc.NewServer()
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(server, r)
	t.Cleanup(server.Stop)
	go server.Serve(l)
	return r
}

// cut ends all streams, and refuses new ones.
func (r *relay) cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cancel()
}

// restore undoes cut, and any drop before it.
func (r *relay) restore() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.link, r.cancel = context.WithCancel(context.Background())
	r.dropped = ""
}

// drop loses all further responses of a type.
func (r *relay) drop(typeURL string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropped = typeURL
}

func (r *relay) state() (link context.Context, dropped string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.link, r.dropped
}

func (r *relay) DeltaAggregatedResources(proxy discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResourcesServer) error {
	link, _ := r.state()
	ctx, cancel := context.WithCancel(link)
	defer cancel()
	headers, _ := metadata.FromIncomingContext(proxy.Context())
	agent, err := r.agent.DeltaAggregatedResources(metadata.NewOutgoingContext(ctx, headers))
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	go func() { // returns when the stream ends
		defer cancel()
		for {
			if request, err := proxy.Recv(); err != nil || agent.Send(request) != nil {
				return
			}
		}
	}()
	for {
		response, err := agent.Recv()
		if _, dropped := r.state(); err == nil && response.TypeUrl != dropped {
			err = proxy.Send(response)
		}
		if err != nil {
			return status.Error(codes.Unavailable, err.Error())
		}
	}
}
