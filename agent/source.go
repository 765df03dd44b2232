package agent

import (
	"context"
	"net"
	"net/netip"

	"lictor/gossip"
	"lictor/internal/foundation/sys/socket"
)

// boundSockets is the host's network with a source address for outbound connections, which lets a firewall admit agents by
// their bind addresses.
type boundSockets struct {
	gossip.Network
	dialer *socket.Dialer
	source netip.Addr
}

// Dial implements gossip.Network.
func (s boundSockets) Dial(ctx context.Context, address string) (net.Conn, error) {
	return s.dialer.DialFrom(ctx, s.source, address)
}

// from returns the network for connections from a source address. A network from Config.Network chooses its own.
func (tr *transport) from(source netip.Addr) gossip.Network {
	if tr.network != gossip.Sockets() {
		return tr.network
	}
	return boundSockets{tr.network, &tr.dialer, source}
}

// lan returns the network for RPC and Raft connections within this datacenter.
func (tr *transport) lan() gossip.Network { return tr.from(tr.Cfg.Network.Endpoints.Bind) }

// wan returns the network for connections to other datacenters and to peers. Their source is serf_wan, which defaults to
// bind_addr.
func (tr *transport) wan() gossip.Network {
	if bind := tr.Cfg.Network.Endpoints.SerfBindWAN; bind.IsValid() {
		return tr.from(bind.Addr())
	}
	return tr.lan()
}
