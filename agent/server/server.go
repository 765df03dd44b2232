// Package server implements server mode: RPC handling, forwarding to the leader and the leader tasks.
// To add an RPC method or query, register it in methods.go.
package server

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"lictor/agent/agentenv"
	"lictor/agent/autoconfig"
	"lictor/agent/config"
	"lictor/agent/federation"
	"lictor/agent/router"
	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/consulwire/transport"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/tlsconfig"
	"lictor/internal/view"
	"lictor/raftstore"
)

// Server runs an agent's Raft node and the RPC services on top of it.
type Server struct {
	*Deps
	Router       *router.Router
	Views        *view.Views
	Handler      *handler
	resolve      ResolveFunc
	gate         *restoreGate
	Raft         *raftstore.Node
	services     *services
	Registry     rpc.Registry[acl.Authorizer]
	calls        *rpc.Server       // nil until Open succeeds
	consul       *transport.Server // nil until Open succeeds, or if Consul's protocol is disabled
	opened       chan struct{}     // closed by EnableLeaderLoop
	count        *callCounts
	Quorum       *quorumStatus
	Federation   *federation.Federation
	leaderLoop   *leaderLoop
	bootstrapper *bootstrapper
	lockDelays   session.Delays
}

// ResolveFunc returns the authorizer for a token.
type ResolveFunc = func(ctx context.Context, token string) (acl.Authorizer, error)

// Deps are the parts of the agent that a server uses.
type Deps struct {
	*agentenv.Env
	LAN, WAN *gossip.Pool // WAN is nil if WAN gossip is disabled
	Build    string       // see raftstore.Config
	Mux      *rpc.Mux
	TLS      *tlsconfig.Store
	Dial     router.DialFunc
	DialRaft func(ctx context.Context, id, address string) (net.Conn, error)
	DialPeer func(ctx context.Context, address string) (net.Conn, error)

	CatalogNode func() *catalog.Node // the agent's own node
	Tags        func() gossip.Tags
	NewResolver func(*raftstore.Node) ResolveFunc
	ResolveInTx func(*state.Tx, string) (acl.Authorizer, error) // nil if ACLs are disabled

	TriggerSync      func()            // requests an anti-entropy sync
	OnBootstrapReset func(path string) // called when an ACL bootstrap reset file is used
}

// New returns a server that is ready to Open.
func New(d *Deps) *Server {
	s := &Server{Deps: d, opened: make(chan struct{}), count: newCallCounts(d.Metrics)}
	s.Router = router.New(d.Env, d.LAN, d.Dial, s.leader)
	s.Federation = federation.New(d.Env, s.Router, d.LAN, d.WAN, s.outboundToken)
	s.Handler = &handler{server: s}
	s.Handler.limiter.set(&d.Cfg.Limits.Requests)
	return s
}

// Open starts Raft and serves RPCs. The leader loop waits for EnableLeaderLoop.
func (s *Server) Open() error {
	mux, l := s.Mux, &s.Cfg.Limits
	autoConfig, err := autoconfig.NewServer(s.Env, s.LAN)
	if err != nil {
		return err
	}
	conf := s.raftConfig()
	conf.Listener = CountAccepts(mux.Protocol(rpc.ProtocolRaft), s.Metrics.Counter("rpc.raft_handoff"))
	conf.AskLeader, conf.Build = s.readIndex, s.Build
	calls := rpc.NewServer(rpc.ServerConfig{Calls: mux.Protocol(rpc.ProtocolCalls), Bulk: mux.Protocol(rpc.ProtocolBulk), Handler: &meteredHandler{s.Handler},
		Log: s.Log.With("module", "agent.rpc"), Handshake: l.RPCHandshake, MaxArgs: maxArgs(l)})
	conf.Lead = func(ctx context.Context, ready func()) {
		select {
		case <-s.opened:
			s.leaderLoop.run(ctx, ready)
		case <-ctx.Done():
		}
	}
	if s.Raft, err = raftstore.Open(conf); err != nil {
		return err
	}
	s.Cleanups.Add(s.Raft.Stop)
	s.gate = &restoreGate{node: s.Raft, enabled: s.Cfg.Server.AwaitRestore, ungated: s.NewResolver(s.Raft)}
	s.resolve = s.gate.resolve
	if s.gate.closed() {
		s.Log.Warn("await_restore is set: in a new cluster, requests fail until a snapshot is restored; with ACLs, the restore needs acl.tokens.initial_management")
	}
	s.services = s.newServices(s.Raft)
	s.services.verify = s.newVerifier()
	s.openPeering()
	autoConfig.Signer, autoConfig.ACLs = s.services.signer, s.services.acl
	s.Quorum = &quorumStatus{Deps: s.Deps, node: s.Raft, route: s.Router, services: s.services, turn: make(chan struct{}, 1)}
	s.bootstrapper = &bootstrapper{Deps: s.Deps, node: s.Raft, route: s.Router}
	members := &reconciler{Deps: s.Deps, node: s.Raft, federation: s.Federation, events: make(chan gossip.Event, 1024)}
	s.leaderLoop = &leaderLoop{Deps: s.Deps, node: s.Raft, route: s.Router, services: s.services, members: members, gate: s.gate}
	s.leaderLoop.caRenewer = s.newCARenewer()
	s.services.registerMethods(&s.Registry)
	rpc.Handle(&s.Registry, InviteMethod, s.bootstrapper.handleInvite)
	rpc.Handle(&s.Registry, ca.IntroduceMethod, autoConfig.Handle)
	rpc.Handle(&s.Registry, ca.AgentTokenMethod, autoConfig.AgentToken)
	s.openReplication()
	s.Views = view.New(view.Config{Log: &holdingLog{s.Raft, s}, Source: s.Federation, Counts: view.NewCounts(s.Metrics, true), Resolve: s.resolve, Datacenter: s.Cfg.Node.Datacenter,
		DefaultWait: s.Cfg.Queries.DefaultTime, MaxWait: s.Cfg.Queries.MaxTime})
	s.services.registerQueries(s.Views)
	s.startMetrics()
	s.startBackupMetrics(s.Metrics)
	s.Metrics.Collect(s.services.verify.Gauges)
	s.Metrics.Collect(s.services.kvReplicationGauges)
	s.Tasks.Go(func() { s.Raft.WatchLeader(s.Ctx, s.Router.Servers.LeaderChanged) })
	if s.Cfg.Queries.RPC.EnableConsulProtocol {
		s.serveConsul()
	}
	mux.Serve()
	calls.Serve()
	s.calls = calls
	s.Cleanups.Add(func() error { calls.Stop(); return nil })
	s.Cleanups.Add(func() error { s.Views.Stop(); return nil })
	return nil
}

// maxArgs returns an RPC size limit large enough to forward any request that the HTTP API accepts.
func maxArgs(l *config.Limits) int {
	return int(min(max(16<<20, 2*max(l.KVMaxValueSize, l.TxnMaxReqLen)), 1<<30))
}

// expelTime is the grace period for RPCs on plaintext connections once TLS is required.
const expelTime = 5 * time.Second

// RequireTLS reconnects Raft after a reload has enabled TLS. If incoming is set, it also closes inbound plaintext RPC connections.
func (s *Server) RequireTLS(incoming bool) {
	s.Raft.Reconnect()
	if incoming {
		s.Tasks.Go(func() {
			ctx, cancel := context.WithTimeout(s.Ctx, expelTime)
			defer cancel()
			if s.consul != nil {
				var consul sync.WaitGroup
				defer consul.Wait()
				consul.Go(func() { s.consul.ClosePlaintext(ctx) })
			}
			s.calls.Expel(ctx, func(p rpc.Peer) bool { return !p.Encrypted })
		})
	}
}

// Reload applies the reloadable server settings.
func (s *Server) Reload(fresh *config.Config) error {
	s.Mux.Limit(fresh.Limits.RPCMaxConns)
	s.Handler.limiter.set(&fresh.Limits.Requests)
	s.services.kvReplication.Configure(fresh.Replicate.Feeds())
	r := &fresh.Raft
	err := s.Raft.Retain(raftstore.Retention{Threshold: uint64(r.SnapshotThreshold), Interval: r.SnapshotInterval, Trailing: uint64(r.TrailingLogs)})
	if err != nil {
		return fmt.Errorf("raft_snapshot_threshold, raft_snapshot_interval, raft_trailing_logs: %w", err)
	}
	if s.Raft.Leads() {
		s.leaderLoop.ensureEntries(s.Ctx)
	}
	return nil
}

// EnableLeaderLoop lets the leader loop run. Call it once, when Deps.TriggerSync is usable.
func (s *Server) EnableLeaderLoop() { close(s.opened) }

// StartBootstrap forms a cluster in the background once bootstrap_expect servers are known.
func (s *Server) StartBootstrap() { s.bootstrapper.start() }

// HandleLANEvent notifies autopilot, the reconciler and the federation. If the reconciler's queue is full, its next full pass
// picks up the change.
func (s *Server) HandleLANEvent(e gossip.Event) {
	s.services.autopilot.MembersChanged()
	select {
	case s.leaderLoop.members.events <- e:
	default:
	}
	if s.WAN != nil {
		s.Federation.HandleLANEvent(e)
	}
	if e.Type == gossip.MemberJoin {
		s.Federation.FloodJoin(e.Member)
	}
}
