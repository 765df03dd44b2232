package dataplaneclient

import (
	"context"
	"net"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
)

// ServeADS passes delta ADS streams on to the current server, until the client stops. It returns a loopback address without TLS.
func (c *Client) ServeADS() (address string, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	server := grpc.NewServer()
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(server, adsProxy{client: c})
	context.AfterFunc(c.ctx, server.Stop)
	c.tasks.Go(func() { _ = server.Serve(l) }) // Envoy reports a listener that has failed
	return l.Addr().String(), nil
}

type adsProxy struct {
	discoveryv3.UnimplementedAggregatedDiscoveryServiceServer
	client *Client
}

func (p adsProxy) DeltaAggregatedResources(envoy discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResourcesServer) error {
	var retried func()
	p.client.update(func() { retried = p.client.retried })
	isRetry := retried != nil
	if isRetry {
		time.Sleep(retryDelay)
	}
	return p.client.callOrRetry(envoy.Context(), isRetry, func(ctx context.Context, conn *grpc.ClientConn) error {
		server, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
		if isRetry {
			retried()
		}
		if err != nil {
			return err
		}
		go func() { // returns when either stream ends
			for {
				if request, err := envoy.Recv(); err != nil || server.Send(request) != nil {
					return
				}
			}
		}()
		for {
			response, err := server.Recv()
			if err == nil {
				err = envoy.Send(response)
			}
			if err != nil {
				return err
			}
		}
	})
}
