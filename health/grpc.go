package health

import (
	"context"
	"fmt"
	"net"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	expcredentials "google.golang.org/grpc/experimental/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"

	"lictor/catalog"
)

// maxGRPCResponse limits the size of a health response, which normally is a few bytes.
const maxGRPCResponse = 64 << 10

// grpcBuffer replaces gRPC's two buffers of 32 KiB, which every run would allocate for a few hundred bytes.
const grpcBuffer = 1 << 10

// A grpcProber calls the standard gRPC health service. It passes if the status is SERVING.
type grpcProber struct {
	target, address, service string                                  // target is address or address/service
	newCredentials           func() credentials.TransportCredentials // called for each connection
	timeout                  time.Duration
	dial                     DialFunc // nil means gRPC's own dialer
}

func newGRPC(env environment, d *catalog.CheckDefinition) (prober, error) {
	p := &grpcProber{target: d.GRPC, timeout: timeout(d, DefaultTimeout), newCredentials: insecure.NewCredentials, dial: env.conf.Dial}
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
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(tracedCredentials{p.newCredentials(), httptrace.ContextClientTrace(ctx)}),
		grpc.WithUserAgent(userAgent),
		grpc.WithDisableServiceConfig(),
		grpc.WithReadBufferSize(grpcBuffer),
		grpc.WithWriteBufferSize(grpcBuffer),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxGRPCResponse)),
	}
	var dialErr atomic.Pointer[error] // gRPC keeps only its text
	if p.dial != nil {
		options = append(options, grpc.WithNoProxy(), grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := p.dial(ctx, "tcp", address)
			dialErr.Store(&err)
			return conn, err
		}))
	}
	conn, err := grpc.NewClient("passthrough:///"+p.address, options...)
	if err != nil {
		return failed(err)
	}
	defer conn.Close()
	var server peer.Peer
	resp, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: p.service}, grpc.Peer(&server))
	if err != nil {
		r := failed(err)
		r.unconnected = server.Addr == nil
		if cause := dialErr.Load(); cause != nil && *cause != nil {
			r.err = *cause
		}
		return r
	}
	if resp.Status != grpc_health_v1.HealthCheckResponse_SERVING {
		return critical(fmt.Sprintf("gRPC %s serving status: %s", p.target, resp.Status))
	}
	return passing(fmt.Sprintf("gRPC check %s: success", p.target))
}
