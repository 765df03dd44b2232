package gossip

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/tinylib/msgp/msgp"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
)

// A clone joins if it cannot reach its original during the clone check. So an agent that hears of its own name at another address
// keeps pinging that address, and reports a problem while it responds. Other members keep the original's address, so the original
// may never hear of the clone: an agent that finds a duplicate tells it with a notice.
//
//	+---------------------+------------------------------------+
//	| duplicateNoticeType | msgpack string: sender's host:port |
//	+---------------------+------------------------------------+

const (
	duplicateNoticeType = 200 // not a type of serf's, which logs and ignores it
	duplicateInterval   = 3 * time.Second
	noticeInterval      = time.Minute // Consul logs a warning for each notice
	duplicateMisses     = 3           // consecutive checks without a response, after which a duplicate has stopped
)

// suspectDuplicate schedules a check of an address, unless another one is waiting.
func (a *admission) suspectDuplicate(addr netip.AddrPort) {
	select {
	case a.duplicates <- addr:
	default:
	}
}

// watchDuplicates checks one address at a time, until the instance stops.
func (p *Pool) watchDuplicates(in *instance) {
	for {
		select {
		case addr := <-p.admission.duplicates:
			p.watchDuplicate(in, addr)
		case <-in.ctx.Done():
			return
		}
	}
}

func (p *Pool) watchDuplicate(in *instance, addr netip.AddrPort) {
	defer p.cfg.Problems.Forget(problem.DuplicateNode)
	name, own := p.cfg.memberName(), p.admission.advertised()
	var notified time.Time
	for tries := 1; tries > 0 && retry.Sleep(in.ctx, duplicateInterval) == nil; {
		if !in.hasDuplicate(name, addr) {
			tries--
			continue
		}
		tries = duplicateMisses
		p.cfg.Problems.Report(problem.DuplicateNode, addr.String(), fmt.Errorf("this agent at %s and the agent at %s both respond as %q", own, addr, name))
		if time.Since(notified) >= noticeInterval {
			notified = time.Now()
			notice := msgp.AppendString([]byte{duplicateNoticeType}, own)
			_ = in.serf.Memberlist().SendToAddress(memberlist.Address{Addr: addr.String(), Name: name}, notice) // it is repeated
		}
	}
}

// hasDuplicate reports whether another agent responds to name at addr. Inbound joins can fail during a clone check, so a silent
// address does not get one.
func (in *instance) hasDuplicate(name string, addr netip.AddrPort) bool {
	if _, err := in.serf.Memberlist().Ping(name, net.UDPAddrFromAddrPort(addr)); err != nil {
		return false
	}
	found, _ := in.transport.pingClone(in.serf, name, addr, true) // only an inbound check can fail
	return found
}
