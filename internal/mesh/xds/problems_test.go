package xds

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/problem"
	"lictor/internal/rpc"
)

func TestStreamReportsItsProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, problems := newTestAgent(t), problem.NewTracker(slog.New(slog.DiscardHandler), problem.Kinds())
		defer problems.Stop()
		a.server.Problems = problems
		expect := func(want string) {
			t.Helper()
			synctest.Wait()
			got := ""
			for _, p := range problems.List() {
				got += string(p.Code) + " " + p.Subject + ": " + p.Error
			}
			if !strings.HasPrefix(got, want) || (want == "") != (got == "") || strings.Contains(got, "secret") {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		connect := func() *modelStream {
			s := &modelStream{requests: make(chan *request), responses: make(chan *response, 100)}
			s.ctx, s.cancel = context.WithCancel(t.Context())
			go a.server.DeltaAggregatedResources(s)
			s.requests <- &request{TypeUrl: clusterType, Node: &corev3.Node{Id: "web-proxy"}}
			return s
		}
		s := connect()
		expect("")
		time.Sleep(slowStart)
		expect("proxy_waiting web-proxy: it is not registered")
		a.setSidecar(webSidecar(catalog.Proxy{}))
		first := <-s.responses
		expect("")

		s.requests <- &request{TypeUrl: clusterType, ResponseNonce: first.Nonce, ErrorDetail: status.New(codes.Internal, "bad field\nsecret").Proto()}
		expect("proxy_config_invalid web-proxy: the proxy rejected it (NACK): bad field")
		a.setSidecar(webSidecar(catalog.Proxy{Upstreams: []catalog.Upstream{{DestinationName: "db", LocalBindPort: 5432}}}))
		s.requests <- &request{TypeUrl: clusterType, ResponseNonce: (<-s.responses).Nonce}
		expect("")
		s.cancel()
		expect("")

		a.server.Resolve = func(context.Context, string) (acl.Authorizer, error) {
			return nil, rpc.Errorf(rpc.PermissionDenied, "ACL not found")
		}
		defer connect().cancel()
		expect("xds_refused web-proxy: ACL not found")
	})
}
