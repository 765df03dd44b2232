// Package dataplane serves the gRPC methods that consul-dataplane needs beside xDS. Its statuses matter: the program ends on any error
// of the bootstrap call, and changes its server when WatchServers ends or any call returns ResourceExhausted.
package dataplane

import (
	"context"

	"github.com/hashicorp/consul/proto-public/pbacl"
	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"github.com/hashicorp/consul/proto-public/pbdns"
	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/internal/acl"
	"lictor/internal/grpcserver"
	"lictor/internal/rpc"
)

// Services implement the methods.
type Services struct {
	Discovery pbserverdiscovery.ServerDiscoveryServiceServer
	Dataplane pbdataplane.DataplaneServiceServer
	ACL       pbacl.ACLServiceServer
	DNS       pbdns.DNSServiceServer
}

// Register adds the services to a gRPC server.
func (s Services) Register(r grpc.ServiceRegistrar) {
	pbserverdiscovery.RegisterServerDiscoveryServiceServer(r, s.Discovery)
	pbdataplane.RegisterDataplaneServiceServer(r, s.Dataplane)
	pbacl.RegisterACLServiceServer(r, s.ACL)
	pbdns.RegisterDNSServiceServer(r, s.DNS)
}

// An Authenticator resolves the token of a call.
type Authenticator struct {
	ACLsEnabled func() bool
	Resolve     func(ctx context.Context, token string) (acl.Authorizer, error)
}

// authenticate requires a real token, unless ACLs are disabled. The agent's default token never applies.
func (a Authenticator) authenticate(ctx context.Context) (acl.Authorizer, error) {
	az, err := a.Resolve(ctx, grpcserver.Token(ctx))
	if err == nil && a.ACLsEnabled() && az.Accessor() == "" {
		return nil, status.Error(codes.Unauthenticated, "an ACL token is required")
	}
	return az, statusOf(err)
}

// statusOf never returns ResourceExhausted, which would move the pod.
func statusOf(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	code := codes.Unavailable
	switch {
	case acl.IsUnknownToken(err):
		code = codes.Unauthenticated
	case rpc.CodeOf(err) == acl.CodeDisabled:
		code = codes.FailedPrecondition
	case rpc.CodeOf(err) == rpc.PermissionDenied:
		code = codes.PermissionDenied
	case rpc.CodeOf(err) == rpc.NotFound:
		code = codes.NotFound
	case rpc.CodeOf(err) == rpc.Invalid:
		code = codes.InvalidArgument
	}
	return status.Error(code, err.Error())
}
