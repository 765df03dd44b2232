package gossip

import (
	"bytes"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/serf/serf"

	"lictor/internal/foundation/retry"
)

const (
	// maxPendingLeaves limits pendingLeaves. Further requests are not remembered, and further prunes from other agents are dropped.
	maxPendingLeaves = 4096
	// pendingLeavePings limits the pings in each probe interval. A ping carries broadcasts, which are lost if the member is dead.
	pendingLeavePings = 3
	// pendingLeaveRounds is the number of gossip intervals in which a failure spreads before the request is repeated. A prune blocks
	// serf for several seconds on a Consul agent that has not heard of the failure.
	pendingLeaveRounds = 10
)

// pendingLeaves holds force-leave requests for members that gossip still lists as alive.
type pendingLeaves struct {
	added chan struct{}
	delay time.Duration // from a failure until the request is due

	mu     sync.Mutex // guards byName and its values
	byName map[string]*pendingLeave
}

type pendingLeave struct {
	prune   bool
	intent  []byte    // the message that another agent broadcast, or nil for an operator's request to this agent
	clock   uint64    // serf's Lamport time at the request
	expires time.Time // applies until the failure is noticed
	due     time.Time // zero until the failure is noticed
}

// RememberForceLeave repeats a ForceLeave of a member that still counts as alive, once it has failed or left. The request is dropped
// if the member refutes it, responds to a ping, joins again or outlasts failure detection. Call it before ForceLeave, and only for an
// operator's request. It does nothing in the WAN pool, where a brief outage must not end the attempts to reconnect.
func (p *Pool) RememberForceLeave(name string, prune bool) {
	s, err := p.running()
	if m, _ := p.Member(name); err != nil || p.cfg.Kind != LAN || m.Status != StatusAlive {
		return
	}
	clock, err := memberClock(s)
	if err != nil {
		p.log.Warn("failed to remember force-leave: repeat it when the member has failed", "member", name, "error", err)
		return
	}
	request := &pendingLeave{prune: prune, clock: clock, expires: time.Now().Add(p.maxDetectionTime())}
	if !p.pendingLeaves.add(name, request) {
		p.log.Warn("too many force-leave requests are pending: repeat this one when the member has failed", "member", name)
	}
}

// postponePrune reports whether a received prune must be withheld from serf, because its member is alive or leaving here. The caller
// may reuse intent.
//
// A prune can overtake the news of the member's failure, or arrive after its restart. Serf would then sleep for 6 s (8 s in the WAN
// pool) with its member lock held, and erase the member even if it is running. The intent is therefore delivered only once the member
// has failed or left, unless it is dropped for a reason that RememberForceLeave lists. It is delivered unchanged, so that other agents
// treat its copies as duplicates.
func (p *Pool) postponePrune(name string, clock uint64, intent []byte) bool {
	s, err := p.running()
	if err != nil {
		return false
	}
	if name == p.cfg.memberName() && s.State() == serf.SerfAlive {
		return false // serf refutes it
	}
	if m, _ := p.Member(name); m.Status != StatusAlive {
		return false
	}
	limit := p.maxProbeDelay() + p.maxDetectionTime() // this agent may have missed the gossip about the failure
	request := &pendingLeave{prune: true, intent: bytes.Clone(intent), clock: clock, expires: time.Now().Add(limit)}
	if !p.pendingLeaves.add(name, request) {
		p.log.Debug("dropped a prune of a live member: too many force-leave requests are pending", "member", name)
	}
	return true
}

// maxProbeDelay is the longest time until this agent probes a given member: two rounds, because memberlist shuffles each, at its
// slowest pace.
func (p *Pool) maxProbeDelay() time.Duration {
	c := p.instance.Load().conf.MemberlistConfig
	return time.Duration(2*p.NumMembers()*c.AwarenessMaxMultiplier) * c.ProbeInterval
}

// maxDetectionTime is the time for two of memberlist's slowest probes and its longest suspicion.
func (p *Pool) maxDetectionTime() time.Duration {
	c := p.instance.Load().conf.MemberlistConfig
	suspicion := float64(c.SuspicionMaxTimeoutMult*c.SuspicionMult) * max(1, math.Log10(float64(p.NumMembers())))
	return time.Duration((float64(2*c.AwarenessMaxMultiplier) + suspicion) * float64(c.ProbeInterval))
}

// add reports false if the table is full. Of two requests for a member, it retains the one with the later Lamport time.
func (l *pendingLeaves) add(name string, request *pendingLeave) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch earlier := l.byName[name]; {
	case earlier == nil && len(l.byName) >= maxPendingLeaves:
		return false
	case earlier == nil:
		l.byName[name] = request
	case earlier.clock > request.clock:
		earlier.prune = earlier.prune || request.prune
	default:
		request.prune = request.prune || earlier.prune
		l.byName[name] = request
	}
	retry.Wake(l.added)
	return true
}

// drop removes the request for a member that was alive at a Lamport time, unless the request is newer.
func (l *pendingLeaves) drop(name string, clock uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if request := l.byName[name]; request != nil && clock > request.clock {
		delete(l.byName, name)
	}
}

func (l *pendingLeaves) observe(e Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch request := l.byName[e.Member.Name]; {
	case request == nil:
	case e.Type == MemberJoin || e.Type == MemberReap:
		delete(l.byName, e.Member.Name)
	case e.Type != MemberUpdate && request.due.IsZero():
		request.due = time.Now().Add(l.delay)
	}
}

// take removes the expired and the due requests. It returns the due ones by name, and the names of the others.
func (l *pendingLeaves) take() (due map[string]*pendingLeave, waiting []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	due, now := map[string]*pendingLeave{}, time.Now()
	for name, request := range l.byName { // in random order, so that each member is pinged sometimes
		switch noticed := !request.due.IsZero(); {
		case noticed && now.After(request.due):
			due[name] = request
			delete(l.byName, name)
		case !noticed && now.After(request.expires):
			delete(l.byName, name)
		default:
			waiting = append(waiting, name)
		}
	}
	return due, waiting
}

// runPendingLeaves pings the members with a pending request, and repeats the requests that are due. It runs until the instance stops.
func (p *Pool) runPendingLeaves(in *instance) {
	for in.ctx.Err() == nil {
		due, waiting := p.pendingLeaves.take()
		for name, request := range due {
			in.tasks.Go(func() { p.repeatForceLeave(in, name, request) })
		}
		if len(waiting) == 0 {
			select {
			case <-p.pendingLeaves.added:
			case <-in.ctx.Done():
			}
			continue
		}
		var members []Member
		for _, name := range waiting[:min(len(waiting), pendingLeavePings)] {
			if m, ok := p.Member(name); ok {
				members = append(members, m)
			}
		}
		for name := range p.Responding(members) {
			p.pendingLeaves.drop(name, math.MaxUint64)
		}
		retry.Wait(in.ctx, nil, p.cfg.Tuning.ProbeInterval)
	}
}

// repeatForceLeave executes a request that is due. Another agent's intent is received again, so that serf can compare its Lamport time
// with that of a refutation. A later leave intent also makes serf ignore it, so a member that is still listed as left is pruned again.
func (p *Pool) repeatForceLeave(in *instance, name string, request *pendingLeave) {
	if request.intent != nil {
		p.log.Debug("applying a prune that arrived while the member was alive", "member", name)
		in.conf.MemberlistConfig.Delegate.NotifyMsg(request.intent)
	}
	m, _ := p.Member(name)
	if (m.Status == StatusFailed && request.intent == nil) || (m.Status == StatusLeft && request.prune) {
		p.log.Info("repeating a force-leave that arrived before the member's failure was noticed", "member", name, "prune", request.prune)
		if err := p.ForceLeave(in.ctx, name, request.prune); err != nil && in.ctx.Err() == nil {
			p.log.Warn("failed to repeat force-leave", "member", name, "error", err)
		}
	}
}
