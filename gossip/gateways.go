package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
)

// GatewayTransport carries WAN gossip to other datacenters through mesh gateways.
type GatewayTransport struct {
	// InEffect reports whether gateway federation is in effect. It runs for every packet, and must not block or call the pool.
	InEffect func() bool
	// Serves reports whether a remote datacenter is reached through Dial. The same rules apply.
	Serves func(datacenter string) bool
	// Dial opens a connection for packets, or for one stream, to a server of the datacenter. node is its name without the datacenter,
	// and address is its own RPC address. Both are empty if any server will do, and address also if the server is not a member.
	Dial func(ctx context.Context, datacenter, node, address string, packets bool) (net.Conn, error)
}

var errNoGateway = errors.New("the datacenter is not reached through mesh gateways")

// anyServer stands for the address of whichever server a gateway chooses. It is never dialed.
func anyServer() netip.AddrPort { return netip.AddrPortFrom(netip.IPv4Unspecified(), 0) }

// JoinThroughGateways joins any server of a remote datacenter that Config.Gateways serves.
func (p *Pool) JoinThroughGateways(ctx context.Context, datacenter string) error {
	if g := p.cfg.Gateways; g == nil || !g.InEffect() || !g.Serves(datacenter) {
		return fmt.Errorf("join datacenter %q: %w", datacenter, errNoGateway)
	}
	_, err := p.Join(ctx, []string{"." + datacenter + "/" + anyServer().String()})
	return err
}
