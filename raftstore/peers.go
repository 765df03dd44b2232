package raftstore

import (
	"context"

	"github.com/hashicorp/raft"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o peers_gen.go -tests=false -io=false

// The methods that change who the servers are and who of them leads. The leader answers them.
var (
	RemovePeerMethod     = rpc.Method[Peer, struct{}]{Name: "Operator.RaftRemovePeer"}
	TransferLeaderMethod = rpc.Method[Peer, struct{}]{Name: "Operator.TransferLeader"}
)

// A Peer names a server, by its ID or by its address.
type Peer struct {
	ID      string
	Address string // IP:port
}

// Texts that API clients see.
const (
	textUnknownID      = "id %q was not found in the Raft configuration"
	textUnknownAddress = "address %q was not found in the Raft configuration"
)

// RemovePeer takes a server out of the cluster.
func (s *Service) RemovePeer(ctx context.Context, az acl.Authorizer, p *Peer) (struct{}, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, s.Node.peers.remove(ctx, *p)
}

// TransferLeader hands the leadership to another server, whichever is ready first if p names none. It returns when this
// server no longer leads.
func (s *Service) TransferLeader(ctx context.Context, az acl.Authorizer, p *Peer) (struct{}, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, s.Node.Transfer(ctx, *p)
}

// A peerSet queries and changes the Raft configuration.
type peerSet struct{ node *Node }

func (ps *peerSet) remove(ctx context.Context, p Peer) error {
	found, _, err := ps.find(p)
	if err != nil {
		return err
	}
	return ps.node.Remove(ctx, found.ID)
}

// find finds a server in the newest configuration, which only the leader has for sure, and whose index it returns.
func (ps *peerSet) find(p Peer) (Server, uint64, error) {
	if !ps.node.Leads() {
		return Server{}, 0, state.ErrNoLeader
	}
	servers, index, err := ps.node.Servers()
	if err != nil {
		return Server{}, 0, err
	}
	for _, s := range servers {
		if p.ID != "" && s.ID == p.ID || p.ID == "" && s.Address == p.Address {
			return s, index, nil
		}
	}
	if p.ID != "" {
		return Server{}, 0, rpc.Errorf(rpc.Internal, textUnknownID, p.ID)
	}
	return Server{}, 0, rpc.Errorf(rpc.Internal, textUnknownAddress, p.Address)
}

// translatePeerError is translateError for what does not write to the log as such: Raft's own words tell what is in the way.
func translatePeerError(err error) error {
	if err == nil {
		return nil
	}
	if known := translateError(err); rpc.CodeOf(known) != rpc.Internal {
		return known
	}
	return rpc.Errorf(rpc.Internal, "%s", err)
}

// address is where a server can be reached: what AddressOf says, else what the configuration says, else otherwise.
func (ps *peerSet) address(id raft.ServerID, otherwise string) string {
	n := ps.node
	if id == raft.ServerID(n.ID) {
		return n.Advertise.String()
	}
	if n.AddressOf != nil {
		if address, ok := n.AddressOf(string(id)); ok {
			return address
		}
	}
	if s, ok := n.store.Membership().Find(id); ok {
		return string(s.Address)
	}
	return otherwise
}

// alone tells whether this server is the only voter of its cluster, so that nobody else can lead.
func (ps *peerSet) alone() bool {
	return ps.node.store.Membership().IsOnlyVoter(raft.ServerID(ps.node.ID))
}

func (ps *peerSet) otherVoters() []raft.ServerID {
	var others []raft.ServerID
	for _, id := range ps.node.store.Membership().Voters {
		if string(id) != ps.node.ID {
			others = append(others, id)
		}
	}
	return others
}
