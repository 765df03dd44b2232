package xds

import (
	"context"
	"io"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"lictor/internal/acl"
	"lictor/internal/grpcserver"
	"lictor/internal/mesh/proxystate"
)

// An emptyTransport is a stream that the client closes without a request.
type emptyTransport struct {
	transport
	ctx context.Context
}

func (e emptyTransport) Context() context.Context { return e.ctx }
func (emptyTransport) Recv() (*request, error)    { return nil, io.EOF }

type tokenAuthorizer struct {
	acl.Authorizer
	accessor string
}

func (a tokenAuthorizer) Accessor() string { return a.accessor }

func TestAnonymousStreamsDoNotBlockValidTokens(t *testing.T) {
	s := &Server{Config: Config{
		Proxies: proxystate.NewManager(proxystate.Options{DefaultToken: func() string { return "valid" }}),
		Resolve: func(_ context.Context, token string) (acl.Authorizer, error) {
			if accessor, ok := map[string]string{"valid": "accessor", "anonymous": ""}[token]; ok {
				return tokenAuthorizer{acl.DenyAll(), accessor}, nil
			}
			return nil, acl.ErrNotFound
		},
	}}
	for _, c := range []struct {
		waiting int64
		token   string
		want    codes.Code
	}{
		{maxWaiting - 1, "", codes.OK},
		{maxWaiting, "", codes.ResourceExhausted},
		{maxWaiting, "anonymous", codes.ResourceExhausted},
		{maxWaiting, "unknown", codes.ResourceExhausted},
		{maxWaiting, "valid", codes.OK},
		{2 * maxWaiting, "valid", codes.ResourceExhausted},
	} {
		s.waiting.Store(c.waiting)
		err := s.DeltaAggregatedResources(emptyTransport{ctx: metadata.NewIncomingContext(t.Context(), metadata.Pairs("x-consul-token", c.token))})
		if status.Code(err) != c.want || s.waiting.Load() != c.waiting {
			t.Errorf("%+v: got %v, with %d streams waiting afterwards", c, err, s.waiting.Load())
		}
	}
	if err := s.DeltaAggregatedResources(emptyTransport{ctx: grpcserver.WithConnection(t.Context(), nil)}); status.Code(err) != codes.Unavailable {
		t.Errorf("on a server for consul-dataplane: %v", err)
	}
}

func TestOldEnvoyIsRefused(t *testing.T) {
	for minor, want := range map[uint32]codes.Code{22: codes.InvalidArgument, 23: codes.OK, 26: codes.OK, 32: codes.OK} {
		node := &corev3.Node{Id: "p", UserAgentName: "envoy", UserAgentVersionType: &corev3.Node_UserAgentBuildVersion{
			UserAgentBuildVersion: &corev3.BuildVersion{Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: minor}}}}
		if _, err := identify(node, ""); status.Code(err) != want {
			t.Errorf("Envoy 1.%d: got %v, want %v", minor, err, want)
		}
	}
}
