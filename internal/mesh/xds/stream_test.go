package xds

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/catalog"
)

// A fakeEnvoy is the transport of a stream to a Server that has one sidecar. It needs a synctest bubble.
type fakeEnvoy struct {
	transport
	*testAgent
	requests  chan *request
	responses chan *response
}

func (e *fakeEnvoy) Context() context.Context { return e.t.Context() }
func (e *fakeEnvoy) Send(r *response) error   { e.responses <- r; return nil }
func (e *fakeEnvoy) Recv() (*request, error) {
	select {
	case r, open := <-e.requests:
		if !open {
			return nil, io.EOF
		}
		return r, nil
	case <-e.Context().Done():
		return nil, e.Context().Err()
	}
}

func (e *fakeEnvoy) register(config map[string]any) {
	e.setSidecar(webSidecar(catalog.Proxy{Config: config}))
}

// exchange accepts clusters, rejects listeners if asked to, and returns the responses that arrive without time passing.
func (e *fakeEnvoy) exchange(rejectListeners bool) string {
	var parts []string
	for synctest.Wait(); len(e.responses) > 0; synctest.Wait() {
		r := <-e.responses
		parts = append(parts, describe(r))
		reply := &request{TypeUrl: r.TypeUrl, ResponseNonce: r.Nonce}
		if rejectListeners && r.TypeUrl == listenerType {
			reply.ErrorDetail = status.New(codes.Internal, "Address already in use").Proto()
		}
		e.requests <- reply
	}
	return strings.Join(parts, " ")
}

func connectEnvoy(t *testing.T, config map[string]any) *fakeEnvoy {
	e := &fakeEnvoy{testAgent: newTestAgent(t), requests: make(chan *request), responses: make(chan *response, 100)}
	e.register(config)
	ended := make(chan error)
	go func() { ended <- e.server.DeltaAggregatedResources(e) }()
	t.Cleanup(func() { <-ended })
	e.requests <- &request{TypeUrl: clusterType, Node: &corev3.Node{Id: "web-proxy"}}
	e.requests <- &request{TypeUrl: listenerType}
	return e
}

const publicListener = "public_listener:0.0.0.0:21000"

func TestFailureSendsNoFirstResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		invalid := map[string]any{"envoy_public_listener_json": "{"}
		e := connectEnvoy(t, invalid)
		time.Sleep(2 * recheckInterval)
		if got := e.exchange(false); got != "" {
			t.Fatalf("got %q before the configuration is valid", got)
		}
		e.register(map[string]any{"local_idle_timeout_ms": "30s"})
		if got := e.exchange(false); got != "Cluster +local_app Listener +"+publicListener {
			t.Fatalf("got %q after the repair", got)
		}
		e.register(invalid)
		if got := e.exchange(false); got != "Listener -"+publicListener {
			t.Fatalf("got %q, want the listener with outdated intentions removed", got)
		}
	})
}

func TestRejectedListenerIsResentWithoutAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := connectEnvoy(t, nil)
		e.exchange(true)
		time.Sleep(minRetryPause)
		if got := e.exchange(false); got != "Listener +"+publicListener {
			t.Fatalf("got %q, want the listener again", got)
		}
		time.Sleep(2 * maxRetryPause)
		if got := e.exchange(false); got != "" {
			t.Fatalf("got %q after the listener was accepted", got)
		}
	})
}
