package gossip

import (
	"fmt"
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
	duplicateMisses     = 3 // consecutive checks without a response, after which a duplicate has stopped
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
	for tries := 1; tries > 0 && retry.Sleep(in.ctx, duplicateInterval) == nil; {
		if found, _ := in.transport.pingClone(in.serf, name, addr, true); !found { // only an inbound check can fail
			tries--
			continue
		}
		tries = duplicateMisses
		p.cfg.Problems.Report(problem.DuplicateNode, addr.String(), fmt.Errorf("this agent at %s and the agent at %s both respond as %q", own, addr, name))
		notice := msgp.AppendString([]byte{duplicateNoticeType}, own)
		_ = in.serf.Memberlist().SendToAddress(memberlist.Address{Addr: addr.String(), Name: name}, notice) // repeated after the next check
	}
}
