package dataplaneclient

import (
	"context"

	"github.com/hashicorp/consul/proto-public/pbdns"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"lictor/internal/test/kit/proccluster"
)

// ForwardDNS forwards a DNS message as if it had arrived over "udp" or "tcp". After an error, consul-dataplane would not reply.
func (c *Client) ForwardDNS(network string, message []byte) (reply []byte, err error) {
	request := &pbdns.QueryRequest{Msg: message, Protocol: pbdns.Protocol_PROTOCOL_UDP}
	if network == "tcp" {
		request.Protocol = pbdns.Protocol_PROTOCOL_TCP
	}
	ctx, cancel := context.WithTimeout(c.ctx, proccluster.Timeout)
	defer cancel()
	ctx = metadata.AppendToOutgoingContext(ctx, "x-consul-namespace", "default", "x-consul-partition", "default")
	err = c.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		response, err := pbdns.NewDNSServiceClient(conn).Query(ctx, request)
		reply = response.GetMsg()
		return err
	})
	return reply, err
}
