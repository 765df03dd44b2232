package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/serf/serf"

	"lictor/internal/foundation/retry"
)

const (
	// gatewayCheckInterval is the time between checks of which datacenters the gateways serve.
	gatewayCheckInterval = time.Second
	// gatewayRetryInterval is the time between joins of failed datacenters and of newly connected members.
	gatewayRetryInterval = 10 * time.Second
	// noAddress is a placeholder, because memberlist joins only addresses.
	noAddress = "0.0.0.0:0"
)

var errNoGateway = errors.New("gateway federation is not in effect")

// GatewayTransport carries WAN gossip to other datacenters through mesh gateways.
type GatewayTransport struct {
	// InEffect reports whether gateway federation is in effect. It runs for every packet, and must not block or call the pool.
	InEffect func() bool
	// Serves reports whether a remote datacenter is reached through Dial. The same rules apply.
	Serves func(datacenter string) bool
	// Dial opens a connection for packets, or for one stream, and verifies that the peer is a server of the datacenter. node is the
	// server's name without the datacenter, and address is its own RPC address. Both are empty if any server will do. For a server
	// that is not a member yet, address has the local RPC port.
	Dial func(ctx context.Context, datacenter, node, address string, packets bool) (net.Conn, error)
}

// gatewayConn is implemented by connections that may have passed mesh gateways. Their remote address proves nothing.
type gatewayConn interface {
	// ConsulPackets reports whether the connection carries packets in Consul's framing.
	ConsulPackets() bool
	// PeerIdentity and PeerDatacenter come from the peer's verified certificate.
	PeerIdentity() string
	PeerDatacenter() string
}

func hasConsulPackets(conn net.Conn) bool {
	if c, ok := conn.(*trackedConn); ok {
		conn = c.Conn
	}
	g, ok := conn.(gatewayConn)
	return ok && g.ConsulPackets()
}

// gatewaySource is the source of packets from a gatewayConn. For this name, memberlist checks only the advertised addresses against
// AllowedCIDRs, and cannot respond to the gateway's address.
type gatewaySource struct{}

func (gatewaySource) Network() string { return "pipe" }
func (gatewaySource) String() string  { return "pipe" }

// JoinThroughGateways joins any server of a remote datacenter if check accepts its members, whatever GatewayTransport.Serves reports.
// Unlike Reconnect, it brings back servers that left, because a primary's servers join nobody by themselves. If the first dial
// fails, it returns the error of GatewayTransport.Dial.
func (p *Pool) JoinThroughGateways(ctx context.Context, datacenter string, check func([]Member) error) error {
	if !p.admission.gatewaysInEffect() {
		return fmt.Errorf("join datacenter %q: %w", datacenter, errNoGateway)
	}
	err := p.await(ctx, func() error { return p.joinDatacenter(ctx, datacenter, check) })
	var dial dialError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &dial):
		return dial.cause
	}
	return gatewayJoinError{datacenter, err}
}

func (p *Pool) joinDatacenter(ctx context.Context, datacenter string, check func([]Member) error) error {
	target := anyServerOf(datacenter)
	remote, err := p.listMembers(p.instance.Load().transport, target, reconnectListTimeout)
	if err != nil {
		return err
	}
	if err := check(remote); err != nil {
		return fmt.Errorf("join %s: %w", target, err)
	}
	_, err = p.join(ctx, []string{target}, !isSamePool(p.Members(), remote, p.cfg.memberName()))
	return err
}

// anyServerOf returns a join address without a node name. The gateways choose the server.
func anyServerOf(datacenter string) string { return "." + datacenter + "/" + noAddress }

// A gatewayJoinError names the datacenter where its cause has the placeholder address.
type gatewayJoinError struct {
	datacenter string
	cause      error
}

func (e gatewayJoinError) Unwrap() error { return e.cause }

func (e gatewayJoinError) Error() string {
	name := "datacenter " + e.datacenter
	return strings.NewReplacer(anyServerOf(e.datacenter), name, noAddress, name).Replace(e.cause.Error())
}

// watchGateways rejoins a datacenter when the gateways start to serve it, it has failed or its connections are new. It closes them
// when the gateways stop serving it, and also those to members that have left or were reaped. It runs until the instance stops.
func (p *Pool) watchGateways(in *instance) {
	var before map[string]bool
	var synced []*trackedConn
	retried := time.Now()
	for retry.Sleep(in.ctx, gatewayCheckInterval) == nil {
		conns := in.transport.gatewayConns()
		served := p.servedDatacenters(conns)
		for _, c := range conns {
			// A new secondary connects before it has reported a gateway, so its connections are not closed for that alone.
			removed := !served[c.datacenter] && (before[c.datacenter] || c.node != "")
			_, listed := p.admission.routes.Load().rpcAddrs[c.node+"."+c.datacenter]
			if removed || (c.member && !listed) {
				c.Close()
			}
		}
		for datacenter, ok := range served {
			if ok && !before[datacenter] && in.serf.State() == serf.SerfAlive {
				p.rejoinSome(in, &in.tasks, p.absentMembers(datacenter))
			}
		}
		before = served
		if time.Since(retried) >= gatewayRetryInterval && in.serf.State() == serf.SerfAlive {
			retried = time.Now()
			p.retryFailedDatacenters(in, served)
			p.rejoinSome(in, &in.tasks, p.newlyConnected(conns, synced))
			synced = conns
		}
	}
}

// retryFailedDatacenters joins one server of each served datacenter whose servers have all failed, as they do while its gateway is
// down. Serf's own attempts can be minutes apart.
func (p *Pool) retryFailedDatacenters(in *instance, served map[string]bool) {
	for datacenter, failed := range failedDatacenters(p.Members()) {
		if served[datacenter] {
			m := failed[rand.N(len(failed))]
			p.rejoinSome(in, &in.tasks, map[string]string{m.Name: m.AddrPort().String()})
		}
	}
}

// newlyConnected returns the addresses, by name, of the live members to which conns has a packet connection that earlier lacks.
// Broadcasts to them may have been lost until then, as they are before a gateway runs, and memberlist does not repeat them.
func (p *Pool) newlyConnected(conns, earlier []*trackedConn) map[string]string {
	members := map[string]string{}
	for _, c := range conns {
		if c.node == "" || slices.Contains(earlier, c) {
			continue
		}
		if m, ok := p.Member(c.node + "." + c.datacenter); ok && m.Status == StatusAlive {
			members[m.Name] = m.AddrPort().String()
		}
	}
	return members
}

// failedDatacenters returns the failed members of each datacenter that has no live one.
func failedDatacenters(members []Member) map[string][]Member {
	failed, live := map[string][]Member{}, map[string]bool{}
	for _, m := range members {
		_, datacenter := splitName(m.Name)
		live[datacenter] = live[datacenter] || m.Status == StatusAlive
		if m.Status == StatusFailed {
			failed[datacenter] = append(failed[datacenter], m)
		}
	}
	maps.DeleteFunc(failed, func(datacenter string, _ []Member) bool { return live[datacenter] })
	return failed
}

// servedDatacenters reports for the datacenters of the members, previous members and conns whether the gateways serve them.
func (p *Pool) servedDatacenters(conns []*trackedConn) map[string]bool {
	served := map[string]bool{}
	for _, c := range conns {
		served[c.datacenter] = false
	}
	names := slices.Collect(maps.Keys(p.missingAddresses()))
	for _, name := range slices.AppendSeq(names, maps.Keys(p.admission.routes.Load().rpcAddrs)) {
		_, datacenter := splitName(name)
		served[datacenter] = false
	}
	for datacenter := range served {
		served[datacenter] = p.admission.serves(datacenter)
	}
	return served
}

// absentMembers returns the addresses of a datacenter's failed and missing members, by name.
func (p *Pool) absentMembers(datacenter string) map[string]string {
	absent := p.missingAddresses()
	for _, m := range p.Members() {
		if m.Status == StatusFailed {
			absent[m.Name] = m.AddrPort().String()
		}
	}
	maps.DeleteFunc(absent, func(name, _ string) bool {
		_, other := splitName(name)
		return other != datacenter
	})
	return absent
}

// gatewayConns returns the open connections that were dialed or accepted through mesh gateways.
func (t *netTransport) gatewayConns() (conns []*trackedConn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range t.conns {
		if c.datacenter != "" {
			conns = append(conns, c)
		}
	}
	return conns
}

// probeTimedOut closes the connection that sends packets to a member in Consul's framing, which has no acknowledgements to show
// that it is dead. As memberlist's DisableTcpPingsForNode, it is called when a ping gets no response, and disables nothing.
func (t *netTransport) probeTimedOut(name string) bool {
	node, datacenter := splitName(name)
	for _, c := range t.gatewayConns() {
		if c.node == node && c.datacenter == datacenter && hasConsulPackets(c) {
			c.Close()
		}
	}
	return false
}
