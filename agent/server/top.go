package server

import (
	"cmp"
	"context"
	"io"
	"time"

	"lictor/agent/router"
	"lictor/catalog/coordinate"
	"lictor/gossip"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/top"
	"lictor/internal/view"
	"lictor/kv/replication"
)

// topBarrierTimeout limits the ACL barrier of top.Method, which must answer quickly during an outage.
const topBarrierTimeout = 500 * time.Millisecond

// topBarrier is aclBarrier for top.Method.
func (s *Server) topBarrier(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, topBarrierTimeout)
	defer cancel()
	CaughtUp(limited, s.Raft) // otherwise the local ACL state decides, as in SyncACLs
	return ctx.Err()
}

func (s *Server) newTop() *top.Service {
	return &top.Service{Meter: s.Meter, Peers: s.topPeers, NodeNames: s.nodeNames}
}

// topPeers returns the other servers in the Raft configuration, even if they have failed, and those that have yet to join it.
func (s *Server) topPeers() (peers []top.Peer) {
	targets := map[string]rpc.Target{}
	members, _, _ := s.Raft.Servers() // gossip alone must do if this fails
	for _, m := range members {
		targets[m.ID] = rpc.Target{ID: m.ID, Address: m.Address}
	}
	for _, t := range s.Router.Servers.All() {
		targets[t.ID] = t
	}
	delete(targets, s.NodeID)
	for id, t := range targets {
		call := func(ctx context.Context, token string, q *top.Query) (report top.Report, err error) {
			body, err := rpc.Append(nil, q)
			if err == nil {
				body, err = s.Router.Pool.Call(ctx, t, rpc.Header{Token: token, Direct: true}, top.Method.Name, body)
			}
			if err == nil {
				err = rpc.Decode(body, &report)
			}
			return report, err
		}
		peers = append(peers, top.Peer{Name: cmp.Or(s.services.raft.NameOf(id), id), Call: call})
	}
	return peers
}

// nodeNames returns the names of the live LAN and WAN members by address. An address that several members share has no name.
func (s *Server) nodeNames() map[string]string {
	members := s.LAN.Members()
	if s.WAN != nil {
		for _, m := range s.WAN.Members() {
			if m.Meta.Datacenter != s.Settings.Node.Datacenter {
				members = append(members, m)
			}
		}
	}
	names := make(map[string]string, len(members))
	for _, m := range members {
		if m.Status != gossip.StatusAlive {
			continue
		}
		address := m.Addr.Unmap().String()
		if _, shared := names[address]; shared {
			m.Name = ""
		}
		names[address] = m.Name
	}
	return names
}

// traceCall describes the request, if any, that an in-process RPC serves.
func (s *Server) traceCall(ctx context.Context, token, method string, args any) context.Context {
	if t := top.TraceOf(ctx); t != nil && method != aclstore.ResolveGlobalMethod.Name {
		traits, _ := s.Registry.Traits(method)
		t.Describe(method, token, !traits.Idempotent, top.SubjectOf(method, args))
	}
	return withTopToken(ctx, method, token)
}

// traceTransfer is traceCall for saving or restoring a snapshot.
func (s *Server) traceTransfer(ctx context.Context, token, method string) {
	if t := top.TraceOf(ctx); t != nil {
		t.Describe(method, token, method == router.RestoreMethod, top.Subject{})
	}
}

func withTopToken(ctx context.Context, method, token string) context.Context {
	if method == top.Method.Name {
		return top.WithToken(ctx, token)
	}
	return ctx
}

// topHandler counts the RPCs from other agents for lictor top.
type topHandler struct {
	next   rpc.Handler
	server *Server
}

// Call implements rpc.Handler.
func (h topHandler) Call(ctx context.Context, r *rpc.Request) ([]byte, error) {
	reply, err := h.next.Call(withTopToken(ctx, r.Method, r.Token), r)
	if !h.internal(r) {
		h.server.Meter.Count(new(h.describe(r)), len(r.Args)+len(reply))
	}
	return reply, err
}

// Stream implements rpc.Handler.
func (h topHandler) Stream(ctx context.Context, r *rpc.Request, send func([]byte) error) error {
	if h.internal(r) {
		return h.next.Stream(ctx, r, send)
	}
	t := h.start(ctx, r)
	defer t.End()
	t.Block()
	return h.next.Stream(ctx, r, func(message []byte) error {
		t.AddBytes(len(message))
		return send(message)
	})
}

// Transfer implements rpc.Handler.
func (h topHandler) Transfer(ctx context.Context, r *rpc.Request, body io.Reader, reply io.Writer) error {
	if h.internal(r) {
		return h.next.Transfer(ctx, r, body, reply)
	}
	t := h.start(ctx, r)
	defer t.End()
	return h.next.Transfer(ctx, r, io.TeeReader(body, t), io.MultiWriter(reply, t))
}

func (h topHandler) start(ctx context.Context, r *rpc.Request) *top.Trace {
	d := h.describe(r)
	t := h.server.Meter.Start(ctx, d.Source, d.Agent)
	t.Describe(d.Operation, d.Token, d.Write, d.Subject)
	t.AddBytes(len(r.Args))
	return t
}

// internal reports whether an RPC is the servers' own traffic, or was forwarded by a server that has counted it.
func (h topHandler) internal(r *rpc.Request) bool {
	switch r.Method {
	case router.LeaderMethod:
		return true
	case router.FetchMethod, router.FollowMethod: // never forwarded within a datacenter
		return false
	}
	if !r.Peer.Server || r.Peer.ClientName != "" {
		return false
	}
	switch r.Method {
	case replicator.ListMethod.Name, replicator.FetchMethod.Name, replication.FollowMethod, aclstore.ResolveGlobalMethod.Name:
		return true
	case coordinate.NamesMethod.Name: // the liveness probe between datacenters
		return r.Hops > 0
	}
	traits, _ := h.server.Registry.Traits(r.Method)
	return r.Direct || traits.ServersOnly
}

func (h topHandler) describe(r *rpc.Request) top.Request {
	d := top.Request{Token: r.Token, Source: r.Source, Agent: cmp.Or(r.Peer.ClientName, r.Peer.Address), Operation: top.Unknown}
	traits, known := h.server.Registry.Traits(r.Method)
	args := r.Args
	switch {
	case known:
		d.Operation, d.Write = r.Method, !traits.Idempotent
	case r.Method == router.SaveMethod, r.Method == router.RestoreMethod:
		d.Operation, d.Write = r.Method, r.Method == router.RestoreMethod
	case r.Peer.Unauthenticated: // its arguments are not worth decoding
	case r.Method == router.FetchMethod, r.Method == router.FollowMethod:
		if q := new(view.Request); rpc.Decode(r.Args, q) == nil && h.server.Views.Has(q.Query) {
			d.Operation, args = q.Query, q.Args
		}
	}
	if !r.Peer.Unauthenticated {
		d.Subject = top.SubjectOfEncoded(d.Operation, args)
	}
	return d
}
