package gossip

import (
	"context"
	"math"
	"sync"
	"time"

	"lictor/internal/foundation/retry"
)

const (
	// maxPendingLeaves limits pendingLeaves. Further requests are not remembered.
	maxPendingLeaves = 4096
	// pendingLeavePings limits the pings in each probe interval. A ping carries broadcasts, which are lost if the member is dead.
	pendingLeavePings = 3
	// pendingLeaveRounds is the number of gossip intervals in which a failure spreads before the request is repeated. A prune blocks
	// serf for several seconds on an agent that has not heard of the failure.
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

// postponePrune reports whether it has remembered another server's prune of a member that still counts as alive here, on which serf
// would block. It does nothing in the LAN pool, where thousands of agents could repeat the request.
func (p *Pool) postponePrune(name string, clock uint64) bool {
	if p.cfg.Kind == LAN || name == p.cfg.memberName() {
		return false
	}
	if m, known := p.Member(name); !known || (m.Status != StatusAlive && m.Status != StatusLeaving) {
		return false
	}
	return p.pendingLeaves.add(name, &pendingLeave{prune: true, clock: clock, expires: time.Now().Add(p.maxDetectionTime())})
}

// maxDetectionTime is the time for two of memberlist's slowest probes and its longest suspicion.
func (p *Pool) maxDetectionTime() time.Duration {
	c := p.instance.Load().conf.MemberlistConfig
	suspicion := float64(c.SuspicionMaxTimeoutMult*c.SuspicionMult) * max(1, math.Log10(float64(p.NumMembers())))
	return time.Duration((float64(2*c.AwarenessMaxMultiplier) + suspicion) * float64(c.ProbeInterval))
}

// add reports false if the table is full.
func (l *pendingLeaves) add(name string, request *pendingLeave) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if earlier := l.byName[name]; earlier != nil {
		request.prune = request.prune || earlier.prune
	} else if len(l.byName) >= maxPendingLeaves {
		return false
	}
	l.byName[name] = request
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

// take removes the expired and the due requests. It returns the prune flags of the due ones by name, and the names of the others.
func (l *pendingLeaves) take() (due map[string]bool, waiting []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	due, now := map[string]bool{}, time.Now()
	for name, request := range l.byName { // in random order, so that each member is pinged sometimes
		switch noticed := !request.due.IsZero(); {
		case noticed && now.After(request.due):
			due[name] = request.prune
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
		for name, prune := range due {
			in.tasks.Go(func() { p.repeatForceLeave(in.ctx, name, prune) })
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

func (p *Pool) repeatForceLeave(ctx context.Context, name string, prune bool) {
	if m, _ := p.Member(name); m.Status == StatusFailed || (m.Status == StatusLeft && prune) {
		p.log.Info("repeating a force-leave that arrived before the member's failure was noticed", "member", name, "prune", prune)
		if err := p.ForceLeave(ctx, name, prune); err != nil && ctx.Err() == nil {
			p.log.Warn("failed to repeat force-leave", "member", name, "error", err)
		}
	}
}
