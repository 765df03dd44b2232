package health

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	expcredentials "google.golang.org/grpc/experimental/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"

	"lictor/catalog"
)

// maxGRPCResponse limits the size of a health response, which normally is a few bytes.
const maxGRPCResponse = 64 << 10

// A grpcProber calls the standard gRPC health service. It passes if the status is SERVING.
type grpcProber struct {
	target, address, service string                                  // target is address or address/service
	newCredentials           func() credentials.TransportCredentials // called for each connection
	timeout                  time.Duration
}

func newGRPC(env environment, d *catalog.CheckDefinition) (prober, error) {
	p := &grpcProber{target: d.GRPC, timeout: timeout(d, DefaultTimeout), newCredentials: insecure.NewCredentials}
	p.address, p.service, _ = strings.Cut(d.GRPC, "/")
	if d.GRPCUseTLS {
		// These credentials offer h2 but do not require ALPN, which TLS terminators may lack.
		p.newCredentials = func() credentials.TransportCredentials {
			return expcredentials.NewTLSWithALPNDisabled(env.tlsConfig(d))
		}
	}
	return p, nil
}

func (p *grpcProber) probe(ctx context.Context) result {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	conn, err := grpc.NewClient("passthrough:///"+p.address,
		grpc.WithTransportCredentials(p.newCredentials()),
		grpc.WithUserAgent(userAgent),
		grpc.WithDisableServiceConfig(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxGRPCResponse)))
	if err != nil {
		return failed(err)
	}
	defer conn.Close()
	resp, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: p.service})
	if err != nil {
		return failed(err)
	}
	if resp.Status != grpc_health_v1.HealthCheckResponse_SERVING {
		return critical(fmt.Sprintf("gRPC %s serving status: %s", p.target, resp.Status))
	}
	return passing(fmt.Sprintf("gRPC check %s: success", p.target))
}
