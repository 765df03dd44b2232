package gossip

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"maps"
	"strings"
	"sync"
	"sync/atomic"

	"lictor/internal/foundation/retry"
)

var errExcluded = errors.New("the host was removed from the cluster")

// Fingerprint identifies an agent by its node name and node ID. Agents of different releases must compute the same value.
func Fingerprint(name, id string) uint64 {
	sum := sha256.Sum256([]byte(strings.ToLower(id + "/" + name)))
	return binary.BigEndian.Uint64(sum[:])
}

// exclusions keeps removed hosts out of a pool. Refusing their alive messages is not enough, because the response to a ping also
// carries broadcasts, such as a new key. So their addresses get no traffic until another agent claims them.
type exclusions struct {
	addressing
	suspended atomic.Bool                       // this agent is the removed one
	blocked   atomic.Pointer[map[endpoint]bool] // the valid endpoints in agents
	changed   chan struct{}                     // makes the event pump send EventsLost

	mu     sync.Mutex          // guards agents; taken after admission.mu
	agents map[uint64]endpoint // by fingerprint; the endpoint is zero if it is unknown or has a new holder
}

// Exclude replaces the fingerprints of the agents that must not be members. One that is alive gets no more traffic, and so fails.
// Servers reports it as failed at once, and Events then delivers EventsLost.
func (p *Pool) Exclude(fingerprints []uint64) {
	a, x := p.admission, &p.admission.excluded
	var members []Member
	if len(fingerprints) > 0 {
		members = p.Members()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	x.mu.Lock()
	defer x.mu.Unlock()
	before := x.agents
	x.agents = make(map[uint64]endpoint, len(fingerprints))
	for _, f := range fingerprints {
		x.agents[f] = before[f]
	}
	delete(x.agents, Fingerprint(a.name, a.tags.ID))
	for _, m := range members {
		f := Fingerprint(m.Name, m.Meta.ID)
		_, old := before[f]
		if _, excluded := x.agents[f]; excluded && !old && !x.hasSuccessorAt(x.keyOf(m.Name, m.AddrPort()), a.alive) {
			x.agents[f] = x.endpointOf(m.Name, m.AddrPort())
		}
	}
	if !maps.Equal(before, x.agents) {
		x.publish()
		x.notify()
	}
}

// Readmit ends the exclusion of the agent at a gossip address, until the next call of Exclude.
func (p *Pool) Readmit(address string) {
	x := &p.admission.excluded
	x.mu.Lock()
	defer x.mu.Unlock()
	maps.DeleteFunc(x.agents, func(_ uint64, at endpoint) bool { return at.addr.String() == address })
	x.publish()
}

// Suspend stops or resumes all gossip of this agent, and reports whether that is a change. While it is suspended, all other
// members count as excluded.
func (p *Pool) Suspend(suspended bool) (changed bool) {
	x := &p.admission.excluded
	if changed = x.suspended.Swap(suspended) != suspended; changed {
		x.notify()
	}
	return changed
}

// Suspended reports whether Suspend has stopped this agent's gossip.
func (p *Pool) Suspended() bool { return p.admission.excluded.suspended.Load() }

// failIfExcluded anticipates the failure of an excluded member.
func (a *admission) failIfExcluded(m Member) Member {
	x := &a.excluded
	if m.Status != StatusAlive || m.Name == a.name {
		return m
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.suspended.Load() || x.contains(m.Name, m.Meta.ID) {
		m.Status = StatusFailed
	}
	return m
}

// check refuses the alive message of an excluded agent, and blocks its address. That of any other agent unblocks its address.
func (x *exclusions) check(name string, claim peer, alive map[string]peer) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	key := x.keyOf(name, claim.addr)
	if x.contains(name, claim.id) {
		if f := Fingerprint(name, claim.id); x.agents[f].addr != claim.addr && !x.hasSuccessorAt(key, alive) {
			x.agents[f] = x.endpointOf(name, claim.addr)
			x.publish()
		}
		return errExcluded
	}
	if x.blocks(key) {
		for f, at := range x.agents {
			if at.matches(key) {
				x.agents[f] = endpoint{}
			}
		}
		x.publish()
	}
	return nil
}

// blocks reports whether nothing may be sent to key. It runs for every packet and takes no lock.
func (x *exclusions) blocks(key endpoint) bool {
	blocked := x.blocked.Load()
	return x.suspended.Load() || (blocked != nil && (*blocked)[key])
}

func (x *exclusions) notify() { retry.Wake(x.changed) }

// contains needs x.mu, like the methods below.
func (x *exclusions) contains(name, id string) (found bool) {
	if len(x.agents) > 0 {
		_, found = x.agents[Fingerprint(name, id)]
	}
	return found
}

func (x *exclusions) hasSuccessorAt(key endpoint, alive map[string]peer) bool {
	for name, p := range alive {
		if x.endpointOf(name, p.addr).matches(key) && !x.contains(name, p.id) {
			return true
		}
	}
	return false
}

func (x *exclusions) publish() {
	blocked := map[endpoint]bool{}
	for _, at := range x.agents {
		if !at.addr.IsValid() {
			continue
		}
		for _, key := range at.keys() {
			blocked[key] = true
		}
	}
	x.blocked.Store(&blocked)
}
