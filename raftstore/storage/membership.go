package storage

import (
	"slices"

	"github.com/hashicorp/raft"
)

// A Membership is an immutable Raft configuration.
type Membership struct {
	Index   uint64 // in the log
	Servers []raft.Server
	Voters  []raft.ServerID
}

// NewMembership wraps the configuration at a log index.
func NewMembership(index uint64, c raft.Configuration) *Membership {
	m := &Membership{Index: index, Servers: c.Servers}
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			m.Voters = append(m.Voters, s.ID)
		}
	}
	return m
}

// Find looks up a server by ID.
func (m *Membership) Find(id raft.ServerID) (raft.Server, bool) {
	for _, s := range m.Servers {
		if s.ID == id {
			return s, true
		}
	}
	return raft.Server{}, false
}

// IsVoter reports whether a server is a voter.
func (m *Membership) IsVoter(id raft.ServerID) bool { return slices.Contains(m.Voters, id) }

// IsOnlyVoter reports whether a server is a quorum by itself.
func (m *Membership) IsOnlyVoter(id raft.ServerID) bool {
	return len(m.Voters) == 1 && m.Voters[0] == id
}

// Quorum returns the size of a majority.
func (m *Membership) Quorum() int { return len(m.Voters)/2 + 1 }
