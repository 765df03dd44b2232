package raftstore

import (
	"context"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

//msgp:ignore Service
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// RPC methods that report the leader and the peers.
var (
	LeaderMethod = rpc.Method[struct{}, string]{Name: "Status.Leader", AnyServer: true, Idempotent: true, ReadOnly: true,
		BeforeRestore: true, Barrier: rpc.Public, Class: rpc.ClassCluster}
	PeersMethod = rpc.Method[struct{}, []string]{Name: "Status.Peers", AnyServer: true, Idempotent: true, ReadOnly: true,
		BeforeRestore: true, Barrier: rpc.Public, Class: rpc.ClassCluster}
	ConfigurationMethod = rpc.Method[struct{}, Configuration]{Name: "Operator.RaftConfiguration", Idempotent: true, Stateless: true,
		ReadOnly: true, BeforeRestore: true, Class: rpc.ClassOperator}
)

// A Configuration lists the Raft peers. Index is always 0, as in Consul.
type Configuration struct {
	Servers []Server `msg:"Servers,allownil"`
	Index   uint64
}

// A Service serves the package's RPC methods.
type Service struct {
	// Features rejects the restore of a snapshot that a peer could not read. It may be nil.
	Features *FeatureGate

	Node *Node
	// NameOf returns the node name for a server ID, or "".
	NameOf func(id string) string
	// LastIndexOf returns the last known log index of a server, or 0.
	LastIndexOf func(id string) uint64
	// AwaitingRestore, if set, reports whether the cluster has served no client because it waits for its first restore. Leader then
	// reports no leader, and an import keeps Consul's query indexes.
	AwaitingRestore func() bool
	// Carrier, if set, keeps some of the current rows in a restore.
	Carrier Carrier
}

// Leader returns the leader's address, or "". It requires no ACL permission, because clients use it as a health check.
func (s *Service) Leader(context.Context, acl.Authorizer, *struct{}) (string, error) {
	if s.AwaitingRestore != nil && s.AwaitingRestore() {
		return "", nil
	}
	address, _ := s.Node.Leader()
	return address, nil
}

// Peers returns the addresses of the Raft peers. It requires no ACL permission.
func (s *Service) Peers(context.Context, acl.Authorizer, *struct{}) ([]string, error) {
	servers, _, err := s.Node.Servers()
	addresses := []string{}
	for _, server := range servers {
		addresses = append(addresses, server.Address)
	}
	return addresses, err
}

// Configuration returns the Raft peers with their last known log indexes. It requires operator:read.
func (s *Service) Configuration(_ context.Context, az acl.Authorizer, _ *struct{}) (Configuration, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return Configuration{}, err
	}
	servers, _, err := s.Node.Servers()
	for i := range servers {
		servers[i].Name = s.NameOf(servers[i].ID)
		servers[i].LastIndex = max(servers[i].LastIndex, s.LastIndexOf(servers[i].ID))
	}
	return Configuration{Servers: servers}, err
}
