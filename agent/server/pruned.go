package server

import (
	"maps"
	"slices"
	"sync"
	"time"

	"lictor/gossip"
	"lictor/raftstore"
)

// prunedRetention leaves time for an election, so that the next leader still removes the server.
const prunedRetention = time.Minute

// prunedServers remembers the servers that "force-leave -prune" has just erased from the member list, so that autopilot sees that
// they have left and removes them from Raft. The zero value is ready.
type prunedServers struct {
	mu   sync.Mutex // guards byID
	byID map[string]prunedServer
}

type prunedServer struct {
	raftstore.Member
	at time.Time
}

func (p prunedServer) expired() bool { return time.Since(p.at) > prunedRetention }

// update records a pruned server, and forgets it on any later event with its ID.
func (p *prunedServers) update(e gossip.Event) {
	if !e.Member.Recognized || !e.Member.Meta.Server {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.byID, func(id string, s prunedServer) bool { return id == e.Member.Meta.ID || s.expired() })
	if e.Type == gossip.MemberReap && e.Member.Status == gossip.StatusLeft {
		if p.byID == nil {
			p.byID = map[string]prunedServer{}
		}
		p.byID[e.Member.Meta.ID] = prunedServer{serverOf(e.Member), time.Now()}
	}
}

// addTo appends the pruned servers whose IDs are not among members.
func (p *prunedServers) addTo(members []raftstore.Member) []raftstore.Member {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, s := range p.byID {
		listed := slices.ContainsFunc(members, func(m raftstore.Member) bool { return m.ID == id })
		if !listed && !s.expired() {
			members = append(members, s.Member)
		}
	}
	return members
}
