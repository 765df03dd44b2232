package agent

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lictor/gossip"
)

// firstServerWait is how long an agent waits for its new gossip pool to find a server, before it assumes that none denies by default.
const firstServerWait = 2 * time.Second

// An announcedPolicy tracks whether another server of this datacenter announces default deny in gossip. An agent that omits
// acl.enabled or acl.default_policy follows that. It is safe for concurrent use.
type announcedPolicy struct {
	self    string // this agent's node ID
	deny    atomic.Bool
	servers atomic.Pointer[[]gossip.Member] // the other servers that gossip knows

	waited  chan struct{} // closed once there is another server, or after firstServerWait
	endWait func()
}

func newAnnouncedPolicy(self string) *announcedPolicy {
	p := &announcedPolicy{self: self, waited: make(chan struct{})}
	p.endWait = sync.OnceFunc(func() { close(p.waited) })
	p.servers.Store(new([]gossip.Member))
	return p
}

// observe takes an event of the LAN pool. A failed server still counts, or an outage would open the other agents.
func (p *announcedPolicy) observe(e gossip.Event, lan *gossip.Pool) {
	wasServer := slices.ContainsFunc(*p.servers.Load(), func(m gossip.Member) bool { return m.Name == e.Member.Name })
	if e.Type != gossip.EventsLost && !e.Member.Meta.Server && !wasServer {
		return
	}
	servers := slices.DeleteFunc(lan.Servers(), func(m gossip.Member) bool { return m.Meta.ID == p.self })
	p.deny.Store(slices.ContainsFunc(servers, func(m gossip.Member) bool { return m.Meta.DefaultDeny && m.Status != gossip.StatusLeft }))
	p.servers.Store(&servers) // second, so that nobody finds the server without its policy
	if len(servers) > 0 {
		p.endWait()
	}
}

// knows reports whether gossip has the server with a node ID.
func (p *announcedPolicy) knows(id string) bool {
	return id == p.self || slices.ContainsFunc(*p.servers.Load(), func(m gossip.Member) bool { return m.Meta.ID == id })
}

// awaitServer blocks until gossip has found another server, or firstServerWait has passed.
func (p *announcedPolicy) awaitServer(ctx context.Context) error {
	select {
	case <-p.waited:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
