package server

import (
	"context"
	"time"

	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// newCARenewer returns the leader task that maintains the intermediate CA certificate.
func (s *Server) newCARenewer() *ca.Renewer {
	bootstrap, _ := ca.ParseBootstrap(s.Settings.Mesh.Connect.CAConfig) // loading the configuration has reported the error
	return &ca.Renewer{CA: s.services.ca, Bootstrap: bootstrap, Primary: primaryCA{s}, Supported: s.services.raft.Features.Supported,
		Logger: s.Log.With("module", "agent.server.connect")}
}

// ensureCA creates the first root in a primary datacenter. In a secondary, renewCA does, so that leadership does not depend on
// the primary.
func (l *leaderLoop) ensureCA(ctx context.Context) error {
	if !l.settings.HasCA() || l.settings.Primary() != "" {
		return nil
	}
	return l.caRenewer.Bootstrap.Ensure(ctx, l.node, time.Now())
}

func (l *leaderLoop) renewCA(ctx context.Context) {
	if l.settings.HasCA() {
		l.caRenewer.Run(ctx)
	}
}

// primaryCA implements ca.PrimaryClient with the replication token.
type primaryCA struct{ server *Server }

func (p primaryCA) header() rpc.Header {
	return rpc.Header{Datacenter: p.server.Settings.Primary(), Token: p.server.ReplicationToken(), Agent: true}
}

func (p primaryCA) Roots(ctx context.Context, minIndex uint64) (*ca.Roots, uint64, error) {
	opts := &view.Options{Header: p.header(), MinIndex: minIndex, Wait: replicationWait}
	opts.Consistency = state.Consistent // in the default mode, a restarted Consul leader returns old roots while it replays its log
	roots, err := view.Read(ctx, p.server.Views, ca.RootsQuery, opts, struct{}{})
	if err != nil {
		return nil, 0, err
	}
	return roots.Value(), roots.Index(), nil
}

func (p primaryCA) SignIntermediate(ctx context.Context, r *ca.CSRRequest) (*ca.Intermediate, error) {
	return ca.SignIntermediateMethod.Call(ctx, p.server, p.header(), r)
}
