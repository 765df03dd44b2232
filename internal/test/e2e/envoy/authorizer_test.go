//go:build e2e && linux

package envoy

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The bodies of denials.
const (
	deniedByIntention  = "RBAC: access denied"
	deniedByAuthorizer = "the authorizer denies"
	deniedAfterJWT     = "the authorizer denies a verified token"
)

const jwtFilter = "envoy.filters.http.jwt_authn"

// An authorizer is the service that ext-authz calls. It denies until allows is set.
type authorizer struct {
	protocol string // http or grpc
	port     int
	allows   atomic.Bool
	calls    atomic.Int64
	stop     func() // also closes the connections
}

func startAuthorizer(t *testing.T, protocol string, port int) *authorizer {
	a := &authorizer{protocol: protocol, port: port}
	a.start(t)
	return a
}

// start listens only on IPv4.
func (a *authorizer) start(t *testing.T) {
	l, err := net.Listen("tcp", loopback(a.port))
	must(t, err)
	if a.protocol == "grpc" {
		server := grpc.NewServer()
		authv3.RegisterAuthorizationServer(server, a)
		a.stop = server.Stop
		go server.Serve(l)
	} else {
		server := &http.Server{Handler: a}
		a.stop = func() { server.Close() }
		go server.Serve(l)
	}
	t.Cleanup(a.stop)
}

// config returns the Config of an ext-authz. Its timeout outlasts the delays of a busy machine.
func (a *authorizer) config(target object) object {
	key := map[string]string{"http": "HttpService", "grpc": "GrpcService"}[a.protocol]
	return object{key: object{"Target": with(target, object{"Timeout": "20s"})}}
}

func (a *authorizer) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	a.calls.Add(1)
	if !a.allows.Load() {
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, deniedByAuthorizer)
	}
}

func (a *authorizer) Check(_ context.Context, r *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	a.calls.Add(1)
	if a.allows.Load() {
		return &authv3.CheckResponse{Status: status.New(codes.OK, "").Proto()}, nil
	}
	denial := &authv3.DeniedHttpResponse{Body: deniedByAuthorizer}
	if r.GetAttributes().GetMetadataContext().GetFilterMetadata()[jwtFilter] != nil {
		denial.Body = deniedAfterJWT
	}
	return &authv3.CheckResponse{
		Status: status.New(codes.PermissionDenied, "").Proto(), HttpResponse: &authv3.CheckResponse_DeniedResponse{DeniedResponse: denial}}, nil
}
