//go:build bench && linux

package fleet

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"lictor/internal/foundation/retry"
)

// A pod simulates consul-dataplane and its Envoy. One connection carries all calls, and moves to another server only when connecting
// fails, WatchServers ends or a call returns ResourceExhausted.
type pod struct {
	*envoy
	proxyID, nodeName, address, token string

	connection atomic.Pointer[podConnection] // nil while it changes its server
}

type podConnection struct {
	*grpc.ClientConn
	server string // IP address
}

// A podNetwork is what all pods share.
type podNetwork struct {
	servers []string // IP addresses
	port    string
	tls     *tls.Config
	fail    context.CancelCauseFunc // reports an error that ends consul-dataplane
	moves   atomic.Int64            // how often a pod has given up a server
	running sync.WaitGroup          // the pods' goroutines, which end with their context
}

// server returns the address of the pod's server, or "".
func (p *pod) server() string {
	if c := p.connection.Load(); c != nil {
		return c.server
	}
	return ""
}

// run connects to one server after another until ctx ends. Envoy starts after the first success.
func (p *pod) run(ctx context.Context, n *podNetwork) {
	ctx = metadata.AppendToOutgoingContext(ctx, "x-consul-token", p.token)
	start := sync.OnceFunc(func() { n.running.Go(func() { p.runEnvoy(ctx, n) }) })
	backoff, servers, last := retry.Backoff{Min: 500 * time.Millisecond, Max: time.Minute}, n.servers, ""
	for {
		others := slices.DeleteFunc(slices.Clone(servers), func(s string) bool { return s == last })
		if len(others) > 0 {
			last = others[rand.N(len(others))]
		}
		connected := time.Now()
		_ = p.watchServers(ctx, n, last, func(current []string) { // any error leads to the next server
			servers = current
			start()
		})
		n.moves.Add(1)
		if time.Since(connected) > 3*time.Minute {
			backoff.Reset()
		}
		if pause := backoff.Next(); retry.Sleep(ctx, pause/2+rand.N(pause)) != nil {
			return
		}
	}
}

// watchServers uses one server until that fails, and passes on each list of servers.
func (p *pod) watchServers(ctx context.Context, n *podNetwork, server string, update func([]string)) error {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(p.address)}}
	conn, err := grpc.NewClient("passthrough:///"+net.JoinHostPort(server, n.port), grpc.WithTransportCredentials(credentials.NewTLS(n.tls)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 30 * time.Second}),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", address)
		}))
	if err != nil {
		return err
	}
	defer conn.Close()
	defer p.connection.Store(nil)
	if _, err := pbdataplane.NewDataplaneServiceClient(conn).GetSupportedDataplaneFeatures(ctx, &pbdataplane.GetSupportedDataplaneFeaturesRequest{}); err != nil {
		return err
	}
	watch, err := pbserverdiscovery.NewServerDiscoveryServiceClient(conn).WatchServers(ctx, &pbserverdiscovery.WatchServersRequest{})
	if err != nil {
		return err
	}
	for {
		list, err := watch.Recv()
		if err != nil {
			return err
		}
		var servers []string
		for _, s := range list.Servers {
			servers = append(servers, s.Address)
		}
		p.connection.Store(&podConnection{conn, server})
		update(servers)
	}
}

// runEnvoy makes the bootstrap call, and then reopens the xDS stream with Envoy's backoff until ctx ends.
func (p *pod) runEnvoy(ctx context.Context, n *podNetwork) {
	if err := p.bootstrap(ctx); err != nil {
		n.fail(fmt.Errorf("bootstrap %s: %w", p.proxyID, err))
		return
	}
	for backoff := (retry.Backoff{Min: 500 * time.Millisecond, Max: 30 * time.Second}); ; {
		if conn := p.connection.Load(); conn != nil {
			answered, err := p.stream(ctx, conn.ClientConn)
			if answered {
				backoff.Reset()
			}
			if status.Code(err) == codes.ResourceExhausted {
				conn.Close() // ends WatchServers
			}
		}
		if retry.Sleep(ctx, rand.N(backoff.Next())) != nil {
			return
		}
	}
}

func (p *pod) bootstrap(ctx context.Context) error {
	conn := p.connection.Load()
	if conn == nil {
		return errors.New("the connection was lost")
	}
	req := &pbdataplane.GetEnvoyBootstrapParamsRequest{NodeSpec: &pbdataplane.GetEnvoyBootstrapParamsRequest_NodeName{NodeName: p.nodeName}, ProxyId: p.proxyID}
	//lint:ignore SA1019 consul-dataplane sends both
	req.ServiceId = p.proxyID
	_, err := pbdataplane.NewDataplaneServiceClient(conn).GetEnvoyBootstrapParams(ctx, req)
	return err
}
