package gossip

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/hashicorp/serf/serf"
)

// A machine that was copied runs an agent with the name and the node id of another one. Others cannot tell it from that
// one after a move: who has moved is believed at its old address for a while, too. But nobody answers there then. So an agent
// that others know elsewhere asks there before it joins them, and refuses to if another agent answers. That may be
// itself, where a host has several addresses: then it receives what it has sent.

// copyPings is how often another address is asked; a packet may be lost.
const copyPings = 2

// An echo notices that packets to an address come back to this agent.
type echo struct {
	to netip.AddrPort

	mu    sync.Mutex // guards what follows
	sent  [][]byte
	heard bool
}

func (e *echo) send(to netip.AddrPort, b []byte) {
	if e == nil || e.to != to {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.sent = append(e.sent, bytes.Clone(b))
}

func (e *echo) receive(b []byte) {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.heard = e.heard || slices.ContainsFunc(e.sent, func(s []byte) bool { return bytes.Equal(s, b) })
}

func (e *echo) own() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.heard
}

// errAsking refuses whoever would have to wait for another question. Strangers may cause many, and what waits keeps others from
// joining.
var errAsking = errors.New("a check for a duplicate of this agent's node name and ID is in progress; try again")

// double asks whether another agent with this one's name is at an address. It waits until the pool has started.
func (p *Pool) double(t *netTransport, at netip.AddrPort) (bool, error) {
	select {
	case <-p.started:
	case <-t.ctx.Done():
		return false, t.ctx.Err()
	}
	return t.double(p.serf.Load(), p.cfg.memberName(), at, len(p.joining) > 0)
}

func (t *netTransport) double(s *serf.Serf, name string, at netip.AddrPort, ours bool) (bool, error) {
	if ours { // who joins others waits
		t.asking <- struct{}{}
	} else {
		select {
		case t.asking <- struct{}{}:
		default:
			return false, errAsking
		}
	}
	defer func() { <-t.asking }()
	e := &echo{to: at}
	t.echo.Store(e)
	defer t.echo.Store(nil)
	for range copyPings {
		if _, err := s.Memberlist().Ping(name, net.UDPAddrFromAddrPort(at)); err == nil {
			return !e.own(), nil
		}
	}
	return false, nil
}
