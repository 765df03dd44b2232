package raftstore

import (
	"context"

	"github.com/hashicorp/raft"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o peers_gen.go -tests=false -io=false

// RPC methods that change the peers or the leader. The leader serves them.
var (
	RemovePeerMethod     = rpc.Method[Peer, struct{}]{Name: "Operator.RaftRemovePeer", Class: rpc.ClassOperator}
	TransferLeaderMethod = rpc.Method[Peer, struct{}]{Name: "Operator.TransferLeader", Class: rpc.ClassOperator,
		Feature: "leadership transfer through a Lictor agent"}
)

// A Peer identifies a server by ID or by address.
type Peer struct {
	ID      string
	Address string // IP:port
}

// Texts that API clients see.
const (
	textUnknownID      = "id %q was not found in the Raft configuration"
	textUnknownAddress = "address %q was not found in the Raft configuration"
)

// RemovePeer removes a server from the Raft configuration. It requires operator:write.
func (s *Service) RemovePeer(ctx context.Context, az acl.Authorizer, p *Peer) (struct{}, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, s.Node.peers.remove(ctx, *p)
}

// TransferLeader transfers the leadership to p, or to the first caught-up voter if p is empty. It requires operator:write, and
// returns once this server is no longer the leader.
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

// find looks up a peer in the latest configuration, and also returns that configuration's index. It fails on a follower, whose
// configuration may be outdated.
func (ps *peerSet) find(p Peer) (Server, uint64, error) {
	if !ps.node.IsLeader() {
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

// translatePeerError is like translateError for membership changes, but keeps Raft's text for other errors.
func translatePeerError(err error) error {
	if err == nil {
		return nil
	}
	if translated := translateError(err); rpc.CodeOf(translated) != rpc.Internal {
		return translated
	}
	return rpc.Errorf(rpc.Internal, "%s", err)
}

// address returns a server's address from AddressOf, else from the Raft configuration, else fallback.
func (ps *peerSet) address(id raft.ServerID, fallback string) string {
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
	return fallback
}

// isSoleVoter reports whether this server is the only voter, so that no other server can lead.
func (ps *peerSet) isSoleVoter() bool {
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
