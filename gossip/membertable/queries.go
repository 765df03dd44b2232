package membertable

import (
	"net/netip"
	"strings"

	"github.com/hashicorp/serf/serf"
)

// Counts are numbers of members.
type Counts struct {
	Live, LiveClients int
}

// Counts returns the current numbers of members.
func (t *Table) Counts() Counts {
	t.Sync()
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts
}

// Named returns the members with a name, ignoring case. They are sorted by name.
func (t *Table) Named(name string) []serf.Member {
	return t.lookup(indexKey{foldedName: strings.ToLower(name)})
}

// WithID returns the members with a node ID, sorted by name.
func (t *Table) WithID(id string) []serf.Member { return t.lookup(indexKey{id: id}) }

// LastAlive returns the sequence number of the last event before or after which a member was alive, or 0 for an unknown name.
func (t *Table) LastAlive(name string) uint64 {
	t.Sync()
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.members[name].lastAlive
}

// At returns the members with an IP address, sorted by name.
func (t *Table) At(addr netip.Addr) []serf.Member {
	return t.lookup(indexKey{addr: addr.Unmap().String()})
}

func (t *Table) lookup(key indexKey) (found []serf.Member) {
	t.Sync()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range t.index[key] {
		found = append(found, t.members[name].Member)
	}
	return found
}

// EachRegistering calls visit for each member with cluster_registration, in no order. visit must not block or call the table.
func (t *Table) EachRegistering(visit func(name string, server, alive bool)) {
	t.Sync()
	t.mu.Lock()
	defer t.mu.Unlock()
	for name := range t.registering {
		m := t.members[name]
		visit(name, m.server, m.Status == serf.StatusAlive)
	}
}

// SamplePeers returns up to n distinct live members that are not named self. The sample is not uniform: map order favors some members.
func (t *Table) SamplePeers(self string, n int) (peers []serf.Member) {
	t.Sync()
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, m := range t.members {
		if len(peers) == n {
			break
		}
		if m.Status == serf.StatusAlive && name != self {
			peers = append(peers, m.Member)
		}
	}
	return peers
}

// OmitKnown deletes the keys of byName that name a member.
func (t *Table) OmitKnown(byName map[string]string) {
	t.Sync()
	t.mu.Lock()
	defer t.mu.Unlock()
	for name := range byName {
		if t.members[name].Name != "" {
			delete(byName, name)
		}
	}
}
