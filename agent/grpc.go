package agent

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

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
			err = portError(key, err)
			a.Problems.Warn(a.Log, problem.Failure{Code: problem.GRPCListenFailed, Subject: address.Address, Err: err},
				"failed to open gRPC listener; proxies and peers cannot connect to it", "error", err)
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
	c.CertificateRejected = reportRejectedCertificate(c.Log, a.Problems, a.Metrics.Counter("xds.server.certificateRejected"))
	secure := grpcserver.New(c)

	ads := a.newXDS()
	ads.Register(plain)
	ads.Register(secure)
	a.registerDataplane(plain, secure)
	refused := logRefusedGRPC(c.Log, a.Problems)
	a.serveGRPC(plain, a.grpc.plain, refused)
	a.serveGRPC(secure, a.grpc.secure, refused)
	return nil
}

// reportRejectedCertificate returns a function that counts a client's rejection, and logs at most one a minute.
func reportRejectedCertificate(log *slog.Logger, problems *problem.Tracker, rejections *telemetry.Counter) func(net.Addr, error) {
	return func(client net.Addr, err error) {
		rejections.Inc()
		problems.Warn(log, problem.Failure{Code: problem.GRPCCertificateRejected, Peer: socket.HostOf(client), Err: err, Every: time.Minute},
			"a gRPC client rejected this agent's certificate: if it is Envoy, restart it with the current CA", "from", client, "error", err)
	}
}

// logRefusedGRPC returns a function that logs a refused connection, at most once a minute for each address.
func logRefusedGRPC(log *slog.Logger, problems *problem.Tracker) func(host string, atLimit bool) {
	return func(host string, atLimit bool) {
		cause := "file descriptors are low (ulimit -n)"
		message := "refused a gRPC connection because file descriptors are low and its address holds many: check for a leak, or raise ulimit -n"
		if atLimit {
			cause = "it has reached limits.grpc_max_conns_per_client"
			message = "refused a gRPC connection because its address has too many: raise limits.grpc_max_conns_per_client if it runs more proxies"
		}
		failure := problem.Failure{Code: problem.ConnectionLimit, Peer: host, Err: errors.New(cause), Every: time.Minute, Key: "gRPC " + host}
		problems.Warn(log, failure, message, "from", host)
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
