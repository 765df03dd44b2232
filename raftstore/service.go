package raftstore

import (
	"context"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

//msgp:ignore Service
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// The methods about the servers themselves.
var (
	LeaderMethod        = rpc.Method[struct{}, string]{Name: "Status.Leader", Anywhere: true, Repeatable: true}
	PeersMethod         = rpc.Method[struct{}, []string]{Name: "Status.Peers", Anywhere: true, Repeatable: true}
	ConfigurationMethod = rpc.Method[struct{}, Configuration]{Name: "Operator.RaftConfiguration", Repeatable: true}
)

// A Configuration is the members of the cluster. Index is 0, as Consul answers.
type Configuration struct {
	Servers []Server `msg:"Servers,allownil"`
	Index   uint64
}

// A Service answers the package's methods.
type Service struct {
	// Features rejects the restore of a snapshot that a peer could not read. It may be nil.
	Features *FeatureGate

	Node *Node
	// NameOf finds the name of the node with this id, or "".
	NameOf func(id string) string
	// LastIndexOf returns the last known log index of a server, or 0.
	LastIndexOf func(id string) uint64
	// AwaitingRestore, if set, reports whether the cluster has served no client because it waits for its first restore.
	// Leader then answers as if there were no leader, and an import keeps Consul's query indexes.
	AwaitingRestore func() bool
}

// Leader tells the address of the leader, to anybody: it is how clients find out whether a cluster works.
func (s *Service) Leader(context.Context, acl.Authorizer, *struct{}) (string, error) {
	if s.AwaitingRestore != nil && s.AwaitingRestore() {
		return "", nil
	}
	address, _ := s.Node.Leader()
	return address, nil
}

// Peers lists the addresses of the servers, to anybody.
func (s *Service) Peers(context.Context, acl.Authorizer, *struct{}) ([]string, error) {
	servers, _, err := s.Node.Servers()
	addresses := []string{}
	for _, server := range servers {
		addresses = append(addresses, server.Address)
	}
	return addresses, err
}

// Configuration lists the servers, with where their logs end as of the leader's last look at them.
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
