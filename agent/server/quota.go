package server

import (
	"context"
	"sync"

	"lictor/agent/router"
	"lictor/catalog/coordinate"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/ca"
	"lictor/internal/quota"
	"lictor/internal/quota/manager"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/top"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

// unlimited lists the RPC methods and queries that token quotas never refuse, besides those that only servers may call.
var unlimited = map[string]bool{
	// An operator must be able to find a caller, change its quota, revoke its token and inspect the servers.
	manager.SetMethod.Name: true, manager.DeleteMethod.Name: true, manager.ListMethod.Name: true, top.Method.Name: true,
	aclstore.DeleteTokenMethod.Name: true, raftstore.ConfigurationMethod.Name: true, autopilot.StateMethod.Name: true,
	raftstore.LeaderMethod.Name: true, raftstore.PeersMethod.Name: true,
	// Token resolution, by Lictor and Consul agents.
	aclstore.ResolveMethod.Name: true, aclstore.ResolveGlobalMethod.Name: true, aclstore.SelfQuery.Name: true, aclstore.LinksQuery.Name: true,
	// A refused renewal would release the session's locks.
	session.RenewMethod.Name: true,
	// The liveness probe between datacenters.
	coordinate.NamesMethod.Name: true,
	// Sent by the servers of secondary datacenters.
	replicator.ListMethod.Name: true, replicator.FetchMethod.Name: true, ca.SignIntermediateMethod.Name: true,
}

// openQuotas builds the quota manager and starts its monitor.
func (s *Server) openQuotas() {
	m := manager.New(manager.Config{Log: s.Raft, Logger: s.Log.With("module", "agent.server"), Metrics: s.Metrics,
		RequireFeature: s.services.catalog.RequireFeature, IsLeader: s.Raft.IsLeader, Peers: s.peerQuotas, IsSecret: s.isTokenSecret})
	s.services.quotas, s.services.txn.Refused = m, m.CountRefusal
	s.Metrics.Collect(m.Gauges)
	s.Go(func() { m.Monitor(s.Context) })
}

// isTokenSecret reports whether this datacenter stores a token with this secret.
func (s *Server) isTokenSecret(id string) bool {
	return aclstore.Tokens.First(s.Raft.DB().Read().Unwatched(), "secret", state.Key(id)) != nil
}

// admitCall applies token quotas to an RPC that this server executes. Forwarding is not counted, so a write counts once, at the leader.
func (s *Server) admitCall(az acl.Authorizer, method string) error {
	if quota.Table.Empty(s.Raft.DB()) || unlimited[method] {
		return nil
	}
	traits, _ := s.Registry.Traits(method)
	if traits.ServersOnly {
		return nil
	}
	read := traits.Idempotent || method == router.SaveMethod || method == ca.SettingsMethod.Name
	_, err := s.services.quotas.Limiter.Admit(az.Accessor(), quota.Demand{Read: read, Write: !read})
	return err
}

// peerQuotas implements manager.Config.Peers.
func (s *Server) peerQuotas(ctx context.Context) (lists []manager.List) {
	var mu sync.Mutex // guards lists
	var wg sync.WaitGroup
	peers, _, _ := s.Raft.Servers() // an error leaves only this server's counts
	for _, p := range peers {
		if p.ID == s.NodeID {
			continue
		}
		wg.Go(func() {
			var list manager.List
			if s.Router.CallServer(ctx, rpc.Target{ID: p.ID, Address: p.Address}, manager.LocalMethod.Name, &struct{}{}, &list) == nil {
				mu.Lock()
				defer mu.Unlock()
				lists = append(lists, list)
			}
		})
	}
	wg.Wait()
	return lists
}
