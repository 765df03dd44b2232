package server

import (
	"context"
	"time"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/consulwire"
	"lictor/internal/consulwire/grpcapi"
	"lictor/internal/consulwire/transport"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
)

// serveConsul serves Consul agents on the RPC port. Call it before Mux.Serve.
func (s *Server) serveConsul() {
	adapter := &consulwire.Adapter{
		Caller:     s,
		ACL:        consulwire.ACLSettings{Node: s.Settings.Node.Name, Primary: s.Settings.Primary(), DefaultPolicy: s.Settings.ACL.DefaultPolicy, DownPolicy: s.Settings.ACL.DownPolicy},
		TLS:        s.TLS,
		Views:      s.Views,
		Primary:    replicationSource{s},
		Datacenter: s.Settings.Node.Datacenter,

		GatewayFederation: s.GatewayFederation,
		ClientVersion:     (&consulClients{lan: s.LAN, wan: s.WAN}).versionAt,
		Log:               s.Log.With("module", "agent.rpc"),
		Warnings:          ratelimit.NewThrottle(time.Hour),
	}
	limits := &s.Settings.Limits
	adapter.MaxValueSize, adapter.MaxTxnSize = int64(limits.KVMaxValueSize), int64(limits.TxnMaxReqLen)
	s.consul = transport.New(s.Mux, transport.Config{
		Adapter: adapter, Methods: consulwire.Methods, Snapshots: s, Log: adapter.Log,
		RateLimit: s.receiveConsul, Observe: s.count.observeConsul, Meter: s.Meter, Queue: s.Views.Queue,
		Handshake: limits.RPCHandshake, MaxArgs: maxArgs(limits), MaxPending: max(rpc.DefaultMaxPending, maxArgs(limits)), MaxCalls: rpc.DefaultMaxCalls,
	})
	s.consulGRPC = grpcapi.Start(s.consul.Track(s.Mux.Protocol(rpc.ProtocolConsulGRPC)), grpcapi.Config{
		Caller: adapter.Caller, Views: s.Views, Meter: s.Meter, RateLimit: s.receiveConsul, Handshake: limits.RPCHandshake, MaxStreams: rpc.DefaultMaxCalls,
	})
}

// replicationSource implements consulwire.Primary.
type replicationSource struct{ server *Server }

func (r replicationSource) IsEmpty() bool {
	tx := r.server.Raft.DB().ReadUnwatched()
	return tx.Changed(configentry.Entries.Name()) == 0 && !aclstore.HasOwnRows(tx) && !Populated(r.server.Raft)
}

func (r replicationSource) ConsulVersions() []string { return r.server.Federation.ConsulVersions() }

// receiveConsul is receive for an RPC in Consul's protocol, whose transport has checked the certificate.
func (s *Server) receiveConsul(peer rpc.Peer, method string, write bool) error {
	traits := rpc.Traits{Name: method, ReadOnly: !write, Unauthenticated: true}
	return s.receive(s.Context, &request{kind: kindConsul, traits: &traits, peer: &peer})
}

// observeConsul records the metrics of an RPC from a Consul agent. method is "" if it is unknown.
func (c *callCounts) observeConsul(ctx context.Context, method string, write bool, start time.Time, err error) {
	c.finished(ctx, err)
	traits := &rpc.Traits{Name: method, ReadOnly: !write}
	if method == "" {
		traits = &unknownTraits
	}
	if c.timed.On() {
		c.observeCall(traits, "net/rpc", start, err)
	}
}
