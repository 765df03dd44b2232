package gossip

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/serf/serf"
)

// memberTable indexes serf's members, because serf can only copy them all. Serf's events maintain it. Serf sends no event when a
// member starts or stops leaving, so the table lists such a member as alive.
type memberTable struct {
	in   chan serf.Event // serf's events, and the barriers of readers
	done chan struct{}   // closed when run returns

	// serversChanged invalidates the result of Pool.Servers.
	serversChanged atomic.Bool
	// leaveSeen is set when a member may have started leaving, and cleared by repairStaleLeaves.
	leaveSeen atomic.Bool

	mu          sync.Mutex // guards the fields below
	members     map[string]serf.Member
	index       map[indexKey][]string // sorted member names
	registering map[string]bool       // names of the members with cluster_registration
	counts      memberCounts
}

// An indexKey has exactly one field set.
type indexKey struct{ foldedName, id, addr string }

type memberCounts struct {
	live, liveClients int
	// These count the agents that have not left and may run Lictor 0.1.0 or Consul.
	maybeLegacy, maybeConsul int
}

// A barrier is closed once the events that were queued before it are applied.
type barrier chan struct{}

func (barrier) EventType() serf.EventType { return serf.EventQuery }

func (barrier) String() string { return "barrier" }

func newMemberTable() *memberTable {
	return &memberTable{in: make(chan serf.Event, serfBacklog), done: make(chan struct{}),
		members: map[string]serf.Member{}, index: map[indexKey][]string{}, registering: map[string]bool{}}
}

// run applies serf's events until ctx ends. Until stopped is closed, it also forwards them to each channel in next.
func (t *memberTable) run(ctx context.Context, stopped <-chan struct{}, next ...chan<- serf.Event) {
	defer close(t.done)
	for {
		var event serf.Event
		select {
		case event = <-t.in:
		case <-ctx.Done():
			return
		}
		switch e := event.(type) {
		case barrier:
			close(e)
			continue
		case serf.MemberEvent:
			t.apply(e)
		}
		for _, out := range next {
			select {
			case out <- event:
			case <-stopped:
			}
		}
	}
}

func (t *memberTable) apply(e serf.MemberEvent) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range e.Members {
		if old, ok := t.members[m.Name]; ok {
			delete(t.members, m.Name)
			t.reindex(old, -1)
		}
		if e.Type == serf.EventMemberReap {
			continue
		}
		if m.Status == serf.StatusLeaving {
			m.Status = serf.StatusAlive
			t.leaveSeen.Store(true)
		}
		t.members[m.Name] = m
		t.reindex(m, +1)
	}
}

// reindex adds a member to the indexes and counts if delta is +1, and removes it if delta is -1. The caller holds mu.
func (t *memberTable) reindex(m serf.Member, delta int) {
	tags, recognized := ParseTags(m.Tags)
	for _, key := range []indexKey{{foldedName: strings.ToLower(m.Name)}, {id: tags.ID}, {addr: addrOf(m.Addr).String()}} {
		names := t.index[key]
		switch at, _ := slices.BinarySearch(names, m.Name); {
		case key == indexKey{}:
		case delta > 0:
			t.index[key] = slices.Insert(names, at, m.Name)
		case len(names) > 1:
			t.index[key] = slices.Delete(names, at, at+1)
		default:
			delete(t.index, key)
		}
	}
	if delta > 0 && tags.ClusterRegistration {
		t.registering[m.Name] = true
	} else {
		delete(t.registering, m.Name)
	}
	count := func(n *int, matches bool) {
		if matches {
			*n += delta
		}
	}
	live, present := m.Status == serf.StatusAlive, recognized && m.Status != serf.StatusLeft
	count(&t.counts.live, live)
	count(&t.counts.liveClients, live && recognized && !tags.Server)
	count(&t.counts.maybeLegacy, present && tags.mayBeUntaggedLictor())
	count(&t.counts.maybeConsul, present && !tags.provesLictor())
	if tags.Server {
		t.serversChanged.Store(true)
	}
}

// noteIntent records that serf has processed a join or leave intent for a member.
func (t *memberTable) noteIntent(name string, leave bool) {
	if leave {
		t.leaveSeen.Store(true)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if isServer(t.members[name]) {
		t.serversChanged.Store(true)
	}
}

// notePushPull records that serf has merged another member's state, which holds an intent for every member.
func (t *memberTable) notePushPull() {
	t.leaveSeen.Store(true)
	t.serversChanged.Store(true)
}

func isServer(m serf.Member) bool { return m.Tags[tagRole] == roleServer }

// readTable calls read with the table locked, after it has applied every event that serf has sent so far. The table is empty
// before Start and keeps its content after Stop. The event pump must not call readTable, because the table may be waiting for it.
func (p *Pool) readTable(read func(*memberTable)) {
	t := p.table
	if _, err := p.running(); err == nil {
		applied := make(barrier)
		select {
		case t.in <- applied:
		case <-t.done:
		}
		select {
		case <-applied:
		case <-t.done:
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	read(t)
}

func (p *Pool) counts() (counts memberCounts) {
	p.readTable(func(t *memberTable) { counts = t.counts })
	return counts
}

// Member returns the member with exactly this name. Like all lookups, it is as current as Members, except that it reports a
// leaving member as alive, and still finds members after Stop.
func (p *Pool) Member(name string) (Member, bool) {
	for _, m := range p.MembersNamed(name) {
		if m.Name == name {
			return m, true
		}
	}
	return Member{}, false
}

// MembersNamed looks up the members with a name, ignoring case. They are sorted by name.
func (p *Pool) MembersNamed(name string) []Member {
	return p.lookup(indexKey{foldedName: strings.ToLower(name)})
}

// MembersWithID looks up the members with a node ID, sorted by name. A renamed agent is listed under both names.
func (p *Pool) MembersWithID(id string) []Member { return p.lookup(indexKey{id: id}) }

// MembersAt looks up the members with an IP address, sorted by name.
func (p *Pool) MembersAt(addr netip.Addr) []Member {
	return p.lookup(indexKey{addr: addr.Unmap().String()})
}

func (p *Pool) lookup(key indexKey) (found []Member) {
	p.readTable(func(t *memberTable) {
		for _, name := range t.index[key] {
			found = append(found, memberOf(t.members[name]))
		}
	})
	return p.classified(found)
}

// classified marks the Consul servers among members, in place.
func (p *Pool) classified(members []Member) []Member {
	for i, m := range members {
		members[i] = p.products.classify(m)
	}
	return members
}

// EachRegisteringMember calls visit for each member with cluster_registration, in no order. A leaving member counts as alive.
// visit must not block or call the pool.
func (p *Pool) EachRegisteringMember(visit func(name string, server, alive bool)) {
	p.readTable(func(t *memberTable) {
		for name := range t.registering {
			m := t.members[name]
			visit(name, isServer(m), m.Status == serf.StatusAlive)
		}
	})
}

// NumLiveClients returns the number of client agents that are alive or leaving.
func (p *Pool) NumLiveClients() int { return p.counts().liveClients }

// randomPeer returns a live member other than this agent.
func (p *Pool) randomPeer() (peer serf.Member, ok bool) {
	self := p.cfg.memberName()
	p.readTable(func(t *memberTable) {
		for name, m := range t.members { // map order gives a random sample
			if m.Status == serf.StatusAlive && name != self {
				peer, ok = m, true
				return
			}
		}
	})
	return peer, ok
}

// serverCache holds the result of Pool.Servers.
type serverCache struct {
	mu      sync.Mutex // guards servers
	servers []Member
}

// Servers returns those of Members that have the server role, in either product. Callers must not modify their tags.
//
// Autopilot needs to see that a server is leaving, which only serf's member list shows. That list is copied again only after an
// event or intent for a server, or a push/pull.
func (p *Pool) Servers() []Member {
	s, err := p.running()
	if err != nil {
		return nil
	}
	p.readTable(func(*memberTable) {}) // apply pending events, which may invalidate the cache
	c := &p.servers
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.table.serversChanged.Swap(false) || s.State() != serf.SerfAlive { // this agent's own leave intent is not reported
		c.servers = nil
		for _, m := range s.Members() {
			if isServer(m) {
				c.servers = append(c.servers, memberOf(m))
			}
		}
		sortMembers(c.servers)
	}
	return p.classified(slices.Clone(c.servers))
}
