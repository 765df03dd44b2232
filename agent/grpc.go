package agent

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"lictor/agent/config"
	"lictor/internal/foundation/logging"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/sys/socket"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/grpcserver"
)

// grpcPorts holds the listeners of ports.grpc and ports.grpc_tls.
type grpcPorts struct {
	plain, secure grpcPort
	conns         *socket.ConnCounter // of both ports
}

type grpcPort struct {
	number    int // -1 unless a listener is open
	listeners []net.Listener
}

// openGRPC binds the gRPC ports before gossip advertises them.
func (a *Agent) openGRPC() error {
	n := &a.Cfg.Network
	a.grpc.conns = socket.NewConnCounter(a.Cfg.Limits.GRPCMaxConns)
	a.grpc.plain = a.openGRPCPort("ports.grpc", n.Ports.GRPC, n.Endpoints.GRPC)
	a.grpc.secure = a.openGRPCPort("ports.grpc_tls", n.Ports.GRPCTLS, n.Endpoints.GRPCTLS)
	return nil
}

// openGRPCPort only warns of an unavailable address: the agent serves HTTP and DNS without it.
func (a *Agent) openGRPCPort(key string, number int, addresses []config.Listen) grpcPort {
	port := grpcPort{number: -1}
	for _, address := range addresses {
		l, err := a.listenGRPC(address)
		if err != nil {
			a.Problems.Report(problem.GRPCListenFailed, address.Address, portError(key, err))
			continue
		}
		a.onStop(func() error { l.Close(); return nil }) // in case startup fails before it is served
		port.listeners = append(port.listeners, l)
		port.number = number
	}
	return port
}

func (a *Agent) listenGRPC(l config.Listen) (net.Listener, error) {
	n := &a.Cfg.Network
	address, _ := netip.ParseAddrPort(l.Address) // port 0 for a Unix socket
	others := []int{n.Ports.HTTP, n.Ports.HTTPS, n.Ports.DNS, n.Ports.SerfLAN, n.Ports.SerfWAN}
	if slices.Contains(others, int(address.Port())) || slices.Contains(slices.Concat(n.Endpoints.HTTP, n.Endpoints.HTTPS), l) {
		return nil, errors.New("another listener of this agent is configured for " + l.Address)
	}
	if a.Network != nil && l.Network == "tcp" {
		return a.Network.Listen(address)
	}
	return listen(l, &n.Sockets)
}

// startGRPC registers the gRPC services and serves the open listeners.
func (a *Agent) startGRPC() error {
	c := grpcserver.Config{KeepaliveInterval: a.Cfg.Raft.Performance.KeepaliveInterval, KeepaliveTimeout: a.Cfg.Raft.Performance.KeepaliveTimeout,
		Log: a.Log.With(logging.Module, "agent.grpc"), Problems: a.Problems, TrackConnections: a.server != nil}
	plain := grpcserver.New(c)
	if a.server != nil {
		c.Handoff = a.server.PeeringHandoff()
		c.QueuedHandshake = func(t *tls.Config) func(net.Conn) (*tls.Conn, error) {
			return a.transport.mux.QueuedHandshake(a.ctx, t)
		}
	}
	c.TLS = a.transport.certs.Incoming(tlsconfig.GRPC)
	c.CertificateRejected = reportRejectedCertificate(a.Problems, a.Metrics.Counter("xds.server.certificateRejected"))
	secure := grpcserver.New(c)

	ads := a.newXDS()
	ads.Register(plain)
	ads.Register(secure)
	a.registerDataplane(plain, secure)
	refused := reportRefusedGRPC(a.Problems)
	a.serveGRPC(plain, a.grpc.plain, refused)
	a.serveGRPC(secure, a.grpc.secure, refused)
	return nil
}

// reportRejectedCertificate returns a function that counts and reports a client's rejection.
func reportRejectedCertificate(problems *problem.Tracker, rejections *telemetry.Counter) func(net.Addr, error) {
	return func(client net.Addr, err error) {
		rejections.Inc()
		problems.Refuse(problem.GRPCCertificateRejected, socket.HostOf(client), err)
	}
}

// reportRefusedGRPC returns a function that reports a refused connection.
func reportRefusedGRPC(problems *problem.Tracker) func(host string, atLimit bool) {
	return func(host string, atLimit bool) {
		cause := "file descriptors are low (ulimit -n)"
		if atLimit {
			cause = "it has reached limits.grpc_max_conns_per_client"
		}
		problems.Refuse(problem.ConnectionLimit, host, errors.New(cause))
	}
}

func (a *Agent) serveGRPC(server *grpcserver.Server, port grpcPort, refused func(host string, atLimit bool)) {
	a.onStop(func() error { server.Stop(); return nil })
	for _, l := range port.listeners {
		a.tasks.Go(func() {
			if err := server.Serve(a.grpc.conns.Listener(l, refused)); err != nil {
				a.fail(fmt.Errorf("gRPC at %s: %w", l.Addr(), err))
			}
		})
	}
}
