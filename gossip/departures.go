package gossip

import (
	"slices"
	"sync"
)

// maxDepartures limits the node IDs in departures. The oldest is evicted first.
const maxDepartures = 1024

// departures records the servers that left or were force-left, until they join again. Unlike the member list, it outlasts pruning
// and reaping: retry_join cannot be reloaded, so a running agent keeps the address of a removed server.
type departures struct {
	mu  sync.Mutex // guards ids
	ids []string
}

func (d *departures) observe(e Event) {
	id := e.Member.Meta.ID
	if !e.Member.Meta.Server || id == "" || (e.Type != MemberJoin && e.Type != MemberLeave) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ids = slices.DeleteFunc(d.ids, func(other string) bool { return other == id })
	if e.Type == MemberLeave {
		d.ids = append(d.ids[max(0, len(d.ids)+1-maxDepartures):], id)
	}
}

func (d *departures) contains(m Member) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return m.Meta.Server && slices.Contains(d.ids, m.Meta.ID)
}

// HasLeft reports whether a server has left or was force-left since this agent started, even if it is no longer listed.
func (p *Pool) HasLeft(server Member) bool { return p.departures.contains(server) }
