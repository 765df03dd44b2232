package gossip

import (
	"net/netip"
	"slices"
	"sync"

	"github.com/hashicorp/serf/serf"

	"lictor/gossip/membertable"
)

// traitsOf parses a member's tags for the member table.
func traitsOf(m serf.Member) membertable.Traits {
	tags, recognized := ParseTags(m.Tags)
	return membertable.Traits{
		ID:                  tags.ID,
		Server:              isServer(m),
		Client:              recognized && !tags.Server,
		ClusterRegistration: tags.ClusterRegistration,
	}
}

func isServer(m serf.Member) bool { return m.Tags[tagRole] == roleServer }

// Member returns the member with exactly this name. Like all lookups, it is as current as Members, except that it reports a
// leaving member as alive, and still finds members after Stop.
func (p *Pool) Member(name string) (Member, bool) {
	for _, m := range p.products.membersOf(p.table.Named(name)) {
		if m.Name == name {
			return m, true
		}
	}
	return Member{}, false
}

// MembersNamed looks up the members with a name, ignoring case. They are sorted by name. If none is listed, it tries RecentlyLeft.
func (p *Pool) MembersNamed(name string) []Member {
	members := p.products.membersOf(p.table.Named(name))
	if len(members) == 0 {
		if left := p.RecentlyLeft(name); left != nil {
			return []Member{*left}
		}
	}
	return members
}

// MembersWithID looks up the members with a node ID, sorted by name. A renamed agent is listed under both names.
func (p *Pool) MembersWithID(id string) []Member { return p.products.membersOf(p.table.WithID(id)) }

// MembersAt looks up the members with an IP address, sorted by name.
func (p *Pool) MembersAt(addr netip.Addr) []Member {
	return p.products.membersOf(p.table.At(addr))
}

// EachRegisteringMember calls visit for each member with cluster_registration, in no order. A leaving member counts as alive.
// visit must not block or call the pool.
func (p *Pool) EachRegisteringMember(visit func(name string, server, alive bool)) {
	p.table.EachRegistering(visit)
}

// NumLiveClients returns the number of client agents that are alive or leaving.
func (p *Pool) NumLiveClients() int { return p.table.Counts().LiveClients }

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
	p.table.Sync() // apply pending events, which may invalidate the cache
	c := &p.servers
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.table.TakeServersChanged() || s.State() != serf.SerfAlive { // this agent's own leave intent is not reported
		c.servers = nil
		for _, m := range s.Members() {
			if isServer(m) {
				c.servers = append(c.servers, memberOf(m))
			}
		}
		sortMembers(c.servers)
	}
	servers := slices.Clone(c.servers)
	for i, m := range servers {
		servers[i] = p.admission.failIfExcluded(p.products.classify(m))
	}
	return servers
}

// membersOf converts the result of a lookup, and marks the Consul servers in it.
func (s *serverProducts) membersOf(found []serf.Member) (members []Member) {
	for _, m := range found {
		members = append(members, s.classify(memberOf(m)))
	}
	return members
}
