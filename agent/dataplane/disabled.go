package dataplane

import (
	"errors"

	"github.com/hashicorp/consul/proto-public/pbacl"
	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"github.com/hashicorp/consul/proto-public/pbdns"
	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"lictor/internal/foundation/problem"
)

// RegisterRefusals makes every method of a client agent fail with an error that says why.
func RegisterRefusals[R grpc.ServiceRegistrar](problems *problem.Tracker, servers ...R) {
	refuse := func(_ any, stream grpc.ServerStream) error {
		var from string
		if p, ok := peer.FromContext(stream.Context()); ok && p.Addr != nil {
			from = p.Addr.String()
		}
		problems.Refuse(problem.DataplaneDisabled, from, errors.New("this is a client agent, and they need a server"))
		return status.Error(codes.Unimplemented, "consul-dataplane needs a server, and this is a client agent")
	}
	for _, service := range []grpc.ServiceDesc{
		pbserverdiscovery.ServerDiscoveryService_ServiceDesc, pbdataplane.DataplaneService_ServiceDesc, pbacl.ACLService_ServiceDesc, pbdns.DNSService_ServiceDesc,
	} {
		disabled := &grpc.ServiceDesc{ServiceName: service.ServiceName}
		for _, m := range service.Methods {
			disabled.Streams = append(disabled.Streams, grpc.StreamDesc{StreamName: m.MethodName, Handler: refuse})
		}
		for _, s := range service.Streams {
			disabled.Streams = append(disabled.Streams, grpc.StreamDesc{StreamName: s.StreamName, Handler: refuse})
		}
		for _, s := range servers {
			s.RegisterService(disabled, nil)
		}
	}
}
