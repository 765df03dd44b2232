package server

import (
	"context"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// isTokenSecret reports whether this datacenter stores a token with this secret.
func isTokenSecret(db *state.DB, id string) bool {
	return aclstore.Tokens.First(db.ReadUnwatched(), "secret", state.Key(id)) != nil
}

// applyQuotas applies token quotas. Only the server that executes a request counts it, so a write counts once, at the leader.
func (s *Server) applyQuotas(ctx context.Context, r *request) (*quota.Permit, error) {
	limiter := s.services.quotas.Limiter
	counted := r.Repeat && r.traits.ReadOnly && !r.demand.Blocking
	if counted || quota.Exempt(r.traits) || !limiter.Active() {
		return nil, nil
	}
	az, err := s.authorizer(ctx, r)
	if r.kind == kindQuery && rpc.CodeOf(err) == rpc.NoLeader { // the read barrier waits for a leader
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	args, _ := r.arguments() // malformed arguments count like a tenant's request, which then fails
	q := quota.Request{Traits: r.traits, Args: args, Authorizer: az, Agent: r.Agent, Diagnosis: r.Diagnosis}
	q.Read, q.Write = r.traits.ReadOnly, !r.traits.ReadOnly
	if r.kind == kindQuery {
		q.Read, q.Blocking = !r.demand.Resumed, r.demand.Blocking
	}
	if (r.demand.Blocking || r.demand.Consistent) && !s.Raft.IsLeader() { // the reads by which lock holders watch their lock
		q.CatchUp = func(ctx context.Context) { CaughtUp(ctx, s.Raft) }
	}
	return limiter.Admit(ctx, &q)
}

// admitQuery implements view.Config.Admit.
func (s *Server) admitQuery(ctx context.Context, q view.Admission) (*quota.Permit, error) {
	return s.admit(ctx, &request{Header: q.Header, kind: kindQuery, traits: q.Traits, types: q.Types, args: q.Args, encoded: q.Encoded, demand: q.Demand})
}
