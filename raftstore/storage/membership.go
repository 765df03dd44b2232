package storage

import (
	"slices"

	"github.com/hashicorp/raft"
)

// A membership is one configuration of the servers, as it stands in the log.
type Membership struct {
	Index   uint64 // in the log
	Servers []raft.Server
	Voters  []raft.ServerID
}

func NewMembership(index uint64, c raft.Configuration) *Membership {
	m := &Membership{Index: index, Servers: c.Servers}
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			m.Voters = append(m.Voters, s.ID)
		}
	}
	return m
}

// find finds a server by its id.
func (m *Membership) Find(id raft.ServerID) (raft.Server, bool) {
	for _, s := range m.Servers {
		if s.ID == id {
			return s, true
		}
	}
	return raft.Server{}, false
}

// votes tells whether a server has a vote.
func (m *Membership) IsVoter(id raft.ServerID) bool { return slices.Contains(m.Voters, id) }

// decides tells whether a server is the only one with a vote, so that it is a quorum by itself.
func (m *Membership) IsOnlyVoter(id raft.ServerID) bool {
	return len(m.Voters) == 1 && m.Voters[0] == id
}

// quorum is how many voters it takes to decide.
func (m *Membership) Quorum() int { return len(m.Voters)/2 + 1 }
