package gossip

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/serf/serf"

	"lictor/gossip/validate"
	"lictor/internal/foundation/retry"
)

// An agent on a cloned machine has the name and node ID of the original. To other members it looks like an agent that changed its
// address. So an agent that is listed at another address pings that address before it merges, and refuses the merge if another
// agent responds. On a host with several addresses the ping may reach the agent itself, which echoDetector recognizes.
//
// One race remains. The original also pings the clone to identify it, and that ping carries any pending broadcasts. If the ping
// overtakes the response to the join, the clone lists the members that those broadcasts name. Its join still fails, and those
// members keep the original's address.

// clonePings is the number of pings sent to a possible clone, to allow for packet loss.
const clonePings = 2

// probeWait is how long ReachesSelf waits for a probe. By default, a member gets one each second on average.
const probeWait = 2 * time.Second

// An echoDetector detects that packets sent to an address arrive at this agent.
type echoDetector struct {
	to     netip.AddrPort
	name   string        // of this agent
	probed chan struct{} // signals a probe by another member; may be nil

	mu     sync.Mutex // guards the fields below
	sent   [][]byte
	echoed bool
}

func (e *echoDetector) recordSent(to netip.AddrPort, b []byte) {
	if e == nil || e.to != to {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.sent = append(e.sent, bytes.Clone(b))
}

func (e *echoDetector) recordReceived(b []byte, v *validate.Validator) {
	if e == nil {
		return
	}
	if e.probed != nil && e.isProbeByOther(v.Ping(b)) {
		retry.Wake(e.probed)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.echoed = e.echoed || slices.ContainsFunc(e.sent, func(s []byte) bool { return bytes.Equal(s, b) })
}

// isProbeByOther ignores a sender with this agent's name, because clones ping each other at their own addresses.
func (e *echoDetector) isProbeByOther(ping validate.Ping) bool {
	return ping.Node == e.name && ping.SourceNode != "" && ping.SourceNode != e.name
}

func (e *echoDetector) detected() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.echoed
}

// errCloneCheckBusy rejects an inbound join that would have to wait for another clone check. Unauthenticated peers can trigger many
// checks, and queuing them would block other joins.
var errCloneCheckBusy = errors.New("a check for a duplicate of this agent's node name and ID is in progress; try again")

// hasClone reports whether another agent with this agent's name responds at addr. It blocks until the pool has started.
func (p *Pool) hasClone(addr netip.AddrPort) (bool, error) {
	<-p.started
	current := p.instance.Load()
	if current == nil {
		return false, ErrNotRunning
	}
	return current.transport.pingClone(current.serf, p.cfg.memberName(), addr, len(p.joining) > 0)
}

// ReachesSelf reports whether gossip for the IP address at which other members list this agent arrives here, as it does on a host with
// several addresses. Behind NAT, the agent's own ping may get nowhere. A probe by another member then counts, because it went to that address.
func (p *Pool) ReachesSelf(ip netip.Addr) bool {
	current := p.instance.Load()
	if current == nil {
		return false
	}
	e := &echoDetector{to: netip.AddrPortFrom(ip, p.Addr().Port()), name: p.cfg.memberName(), probed: make(chan struct{}, 1)}
	t := current.transport
	t.cloneCheck <- struct{}{}
	defer func() { <-t.cloneCheck }()
	t.echo.Store(e)
	defer t.echo.Store(nil)
	// The response goes to the advertised address, which NAT may block, so only the echo counts.
	_, err := current.serf.Memberlist().Ping(e.name, net.UDPAddrFromAddrPort(e.to))
	if err == nil || e.detected() {
		return e.detected()
	}
	select {
	case <-e.probed:
		return true
	case <-time.After(probeWait):
	case <-t.ctx.Done():
	}
	return false
}

func (t *netTransport) pingClone(s *serf.Serf, name string, addr netip.AddrPort, outbound bool) (bool, error) {
	if outbound { // an outbound join waits for its turn
		t.cloneCheck <- struct{}{}
	} else {
		select {
		case t.cloneCheck <- struct{}{}:
		default:
			return false, errCloneCheckBusy
		}
	}
	defer func() { <-t.cloneCheck }()
	e := &echoDetector{to: addr}
	t.echo.Store(e)
	defer t.echo.Store(nil)
	for range clonePings {
		if _, err := s.Memberlist().Ping(name, net.UDPAddrFromAddrPort(addr)); err == nil {
			return !e.detected(), nil
		}
	}
	return false, nil
}
