package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"lictor/agent/certmonitor"
	"lictor/agent/config"
	"lictor/agent/server"
	"lictor/gossip"
	"lictor/internal/foundation/sys/socket"
	"lictor/internal/foundation/tlsconfig"
	meshca "lictor/internal/mesh/ca"
	"lictor/internal/rpc"
)

// transport opens and accepts connections between agents and manages their certificates.
type transport struct {
	*env
	network gossip.Network
	dialer  socket.Dialer
	certs   *tlsconfig.Store
	mux     *rpc.Mux             // nil on client agents
	monitor *certmonitor.Monitor // set by openTLS

	server   atomic.Pointer[server.Server] // nil on client agents, and until openMode has created it
	gateways *gatewayDialer                // nil unless this server is configured to federate through mesh gateways
}

// certsConfig extracts the TLS settings.
func certsConfig(c *config.Config) tlsconfig.Config {
	out := tlsconfig.Config{Datacenter: c.Node.Datacenter, Domain: c.DNS.Domain, Auto: c.AutoCert()}
	for p, t := range map[tlsconfig.Protocol]*config.TLSProtocol{tlsconfig.RPC: &c.TLS.InternalRPC, tlsconfig.HTTPS: &c.TLS.HTTPS, tlsconfig.GRPC: &c.TLS.GRPC} {
		out.Protocols[p] = tlsconfig.Settings{CAFile: t.CAFile, CAPath: t.CAPath, CertFile: t.CertFile, KeyFile: t.KeyFile, MinVersion: t.MinVersion,
			CipherSuites: t.CipherSuites, VerifyIncoming: t.VerifyIncoming, VerifyOutgoing: t.VerifyOutgoing, VerifyName: t.VerifyName, UseAutoCert: t.UseAutoCert}
	}
	return out
}

// CheckCertificates reads the certificates and keys that c names, and returns the error that an agent would fail to start with.
func CheckCertificates(c *config.Config) error {
	_, err := tlsconfig.Open(certsConfig(c))
	return err
}

// openTLS reads the certificates.
func (tr *transport) openTLS() error {
	if err := tr.certs.Load(certsConfig(tr.Cfg)); err != nil {
		return err
	}
	tr.monitor = certmonitor.New(certmonitor.Config{Certs: tr.certs, Settings: tr.Cfg, Current: tr.current.Load, MeshRoot: tr.meshRoot,
		Files: tr.files, Tick: tr.tick, Log: tr.Log, Problems: tr.Problems})
	tr.monitor.Check()
	tr.Metrics.Collect(tr.monitor.Collect)
	tr.tasks.Go(func() { tr.monitor.Run(tr.ctx) })
	return nil
}

// meshRoot implements certmonitor.Config.MeshRoot. It is safe to call at any time.
func (tr *transport) meshRoot() *meshca.Root {
	if s := tr.server.Load(); s != nil {
		return s.MeshRoot()
	}
	return nil
}

// rpcSecurity returns the TLS policy for inbound RPC connections.
func (tr *transport) rpcSecurity() rpc.Security {
	s := rpc.Security{
		Incoming: tr.certs.Incoming(tlsconfig.RPC),
		Required: func() bool { return tr.certs.VerifiesIncoming(tlsconfig.RPC) },
		Server:   tr.certs.VerifyServer,
		Gossip:   tr.certs.VerifyGossip,
	}
	if tr.Cfg.SignsAgentCerts() || tr.Cfg.Enrollment.Enabled {
		s.Unauthenticated = tr.certs.IncomingUnauthenticated()
	}
	if tr.Cfg.WantsGatewayFederation() {
		s.Gateway, s.GatewayPeer = tr.incomingGateway, tr.certs.VerifyGatewayPeer
	}
	return s
}

// gatewayFederation reports whether WAN federation through mesh gateways is in effect. It is safe to call at any time.
func (tr *transport) gatewayFederation() bool {
	s := tr.server.Load()
	return s != nil && s.GatewayFederation()
}

// incomingGateway implements rpc.Security.Gateway.
func (tr *transport) incomingGateway() *tls.Config {
	if !tr.gatewayFederation() {
		return nil
	}
	return tr.certs.IncomingGateway()
}

// tlsRequirements records which RPC connections require TLS.
type tlsRequirements struct {
	outbound bool // outbound connections
	inbound  bool // inbound connections
}

func (tr *transport) tlsRequirements() tlsRequirements {
	return tlsRequirements{tr.certs.Outgoing("") != nil, tr.certs.VerifiesIncoming(tlsconfig.RPC)}
}

// enforceTLS replaces plaintext connections that the new TLS settings forbid.
func (a *Agent) enforceTLS(before tlsRequirements) {
	now := a.transport.tlsRequirements()
	outbound, inbound := now.outbound && !before.outbound, now.inbound && !before.inbound
	if outbound {
		a.route.Pool.RetireAll()
	}
	if a.server != nil && (outbound || inbound) {
		a.server.RequireTLS(inbound)
	}
}

var errNoCertificateYet = errors.New("this agent has no certificate yet: waiting for the servers to issue one")

// dialServer connects to a server for Lictor's protocols.
func (tr *transport) dialServer(ctx context.Context, t rpc.Target) (net.Conn, error) {
	return tr.dialRPC(ctx, t, 0)
}

// dialRPC connects to a server, over TLS if configured. protocol is 0 for Lictor's protocols, or one of Consul's.
func (tr *transport) dialRPC(ctx context.Context, t rpc.Target, protocol byte) (net.Conn, error) {
	if tr.gateways.handles(t.Datacenter) {
		return tr.gateways.dialRPC(ctx, t, protocol)
	}
	return tr.dialDirect(ctx, t, protocol)
}

func (tr *transport) networkTo(datacenter string) gossip.Network {
	if datacenter != "" && datacenter != tr.Cfg.Node.Datacenter {
		return tr.wan()
	}
	return tr.lan()
}

// dialDirect is dialRPC without mesh gateways.
func (tr *transport) dialDirect(ctx context.Context, t rpc.Target, protocol byte) (net.Conn, error) {
	c := tr.certs.Outgoing(t.Datacenter)
	if protocol == rpc.ProtocolConsulBootstrap {
		c = tr.certs.OutgoingUnauthenticated()
	} else if tr.certs.NeedsAutoCert() {
		return nil, errNoCertificateYet
	}
	if protocol == 0 {
		return dialSecure(ctx, tr.networkTo(t.Datacenter), t.Address, c, false)
	}
	conn, err := tr.networkTo(t.Datacenter).Dial(ctx, t.Address)
	if err != nil {
		return nil, err
	}
	opened, err := rpc.OpenConsul(ctx, conn, c, protocol)
	if err != nil {
		conn.Close()
		return nil, explainTLSError(ctx, err)
	}
	return opened, nil
}

// dialGossip connects to a server for gossip over TLS. An empty datacenter accepts any.
func (tr *transport) dialGossip(ctx context.Context, datacenter, address string) (net.Conn, error) {
	c, err := tr.certs.OutgoingGossip(datacenter)
	if err != nil {
		return nil, fmt.Errorf("gossip over TLS: %w: see tls.internal_rpc", err)
	}
	conn, err := dialSecure(ctx, tr.wan(), address, c, false)
	if err != nil {
		return nil, err
	}
	return sendPreamble(ctx, conn, address, rpc.ProtocolGossip, "")
}

// dialSecure connects over TLS; c is nil for plaintext.
func dialSecure(ctx context.Context, network gossip.Network, address string, c *tls.Config, unauthenticated bool) (net.Conn, error) {
	conn, err := network.Dial(ctx, address)
	if err != nil || c == nil {
		return conn, err
	}
	secure, err := rpc.Encrypt(ctx, conn, c, unauthenticated)
	if err != nil {
		conn.Close()
		return nil, explainTLSError(ctx, err)
	}
	return secure, nil
}

// explainTLSError adds advice to a failed handshake, unless the network is at fault.
func explainTLSError(ctx context.Context, err error) error {
	var netErr *net.OpError
	if errors.As(err, &netErr) && netErr.Op != "remote error" || ctx.Err() != nil { // a TLS alert from the server
		return err
	}
	return fmt.Errorf("%w (check tls.internal_rpc: the server may have no certificate or may have rejected this agent's)", err)
}

// checkTLS returns the TLS configuration for enable_agent_tls_for_checks, or nil.
func (tr *transport) checkTLS() func() *tls.Config {
	if !tr.Cfg.Checks.AgentTLS {
		return nil
	}
	return tr.certs.Checks
}

// openMux listens on the server port, which carries RPC, Raft and optionally WAN gossip.
func (tr *transport) openMux() error {
	if !tr.Cfg.Server.Server {
		return nil
	}
	listener, err := tr.network.Listen(tr.Cfg.Network.Endpoints.RPCBind)
	if err != nil {
		return portError("ports.server", err)
	}
	l := &tr.Cfg.Limits
	listener = server.CountAccepts(listener, tr.Metrics.Counter("rpc.accept_conn"))
	tr.mux = rpc.NewMux(listener, tr.NodeID, tr.Log.With("module", "agent.rpc"), rpc.Limits{Handshake: l.RPCHandshake, MaxConnsPerClient: l.RPCMaxConns, Security: tr.rpcSecurity(),
		Problems: tr.Problems})
	tr.onStop(tr.mux.Close)
	return nil
}

// dialRaft opens a Raft connection to a specific server. Another server that has taken over the address refuses it.
func (tr *transport) dialRaft(ctx context.Context, id, address string) (net.Conn, error) {
	conn, err := tr.dialServer(ctx, rpc.Target{Address: address})
	if err != nil {
		return nil, err
	}
	return sendPreamble(ctx, conn, address, rpc.ProtocolRaft, id)
}

// sendPreamble writes the connection preamble within the deadline of ctx. It closes the connection on failure.
func sendPreamble(ctx context.Context, conn net.Conn, address string, protocol byte, id string) (net.Conn, error) {
	deadline, _ := ctx.Deadline()
	err := conn.SetDeadline(deadline)
	if err == nil {
		err = rpc.WritePreamble(conn, protocol, id)
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("send connection preamble to %s: %w", address, err)
	}
	return conn, nil
}

// dialUnauthenticated connects over TLS without a client certificate, to request one.
func (tr *transport) dialUnauthenticated(ctx context.Context, t rpc.Target) (net.Conn, error) {
	return dialSecure(ctx, tr.lan(), t.Address, tr.certs.OutgoingUnauthenticated(), true)
}
