package dataplane

import (
	"context"
	"net"

	"github.com/hashicorp/consul/proto-public/pbdns"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"lictor/dnsserver"
	"lictor/internal/grpcserver"
)

// DNS serves the DNS proxy of consul-dataplane.
type DNS struct{ Server *dnsserver.Server }

// Query answers with the call's token. A failed call gets the application no reply, so every query gets a DNS response.
func (d DNS) Query(ctx context.Context, req *pbdns.QueryRequest) (*pbdns.QueryResponse, error) {
	t := dnsserver.Tenant{Token: grpcserver.Token(ctx), From: &net.TCPAddr{}, TCP: req.GetProtocol() == pbdns.Protocol_PROTOCOL_TCP}
	if p, ok := peer.FromContext(ctx); ok {
		t.From = p.Addr
	}
	out := d.Server.ExchangeAs(ctx, req.GetMsg(), t)
	if out == nil {
		return nil, status.Error(codes.InvalidArgument, "msg is not a DNS query")
	}
	return &pbdns.QueryResponse{Msg: out}, nil
}
