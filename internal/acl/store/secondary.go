package store

import (
	"context"
	"errors"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:timezone utc
//go:generate go tool msgp -o secondary_gen.go -tests=false -io=false

// Own registers the RPCs that a secondary datacenter forwards to the primary.
func (s *Service) Own(r *rpc.Registry[acl.Authorizer]) {
	rpc.RouteToPrimary(r, SetPolicyMethod, func(context.Context, rpc.Header, *PolicyChange) bool { return true })
	rpc.RouteToPrimary(r, DeletePolicyMethod, func(context.Context, rpc.Header, *ByID) bool { return true })
	rpc.RouteToPrimary(r, SetRoleMethod, func(context.Context, rpc.Header, *RoleChange) bool { return true })
	rpc.RouteToPrimary(r, DeleteRoleMethod, func(context.Context, rpc.Header, *ByID) bool { return true })
	forward := func(ctx context.Context, h rpc.Header, id string) bool {
		return !handledLocally(h, s.find(ctx, func(tx *state.Tx) *Token { return tokenByAccessor(tx, id) }))
	}
	rpc.RouteToPrimary(r, SetTokenMethod, func(ctx context.Context, h rpc.Header, c *TokenChange) bool {
		if c.Create {
			return !c.Token.Local
		}
		return forward(ctx, h, c.Token.AccessorID)
	})
	rpc.RouteToPrimary(r, CloneTokenMethod, func(ctx context.Context, h rpc.Header, c *Clone) bool { return forward(ctx, h, c.AccessorID) })
	rpc.RouteToPrimary(r, DeleteTokenMethod, func(ctx context.Context, h rpc.Header, q *ByID) bool { return forward(ctx, h, q.ID) })
	rpc.RouteToPrimary(r, LogoutMethod, func(ctx context.Context, h rpc.Header, _ *struct{}) bool {
		return !handledLocally(h, s.find(ctx, withSecret(h.Token)))
	})
}

// handledLocally reports whether a token RPC stays in this datacenter: the token is local, or was deleted after the
// forwarding server found it to be local.
func handledLocally(h rpc.Header, t *Token) bool { return t != nil && t.Local || t == nil && h.Direct }

// LocalSecret reports whether a secret belongs to a local token, which must not be sent to other datacenters. It may block
// on a read barrier if the secret is unknown.
func (s *Service) LocalSecret(ctx context.Context, secret string) bool {
	t := s.find(ctx, withSecret(secret))
	return t != nil && t.Local
}

// allowsLocalTokens reports whether this datacenter can create local tokens.
func (s *Service) allowsLocalTokens() bool { return s.Primary == "" || s.TokenReplication }

func withSecret(secret string) func(tx *state.Tx) *Token {
	return func(tx *state.Tx) *Token { return Tokens.First(tx, "secret", state.Key(secret)) }
}

// barrierTimeout limits the read barrier for an unknown token.
const barrierTimeout = time.Second

// find looks up a possibly local token. On a miss it retries after a read barrier, as the leader may have just created it.
// Without a leader, an unknown token counts as not local.
func (s *Service) find(ctx context.Context, by func(tx *state.Tx) *Token) *Token {
	t := by(s.Log.DB().ReadUnwatched())
	if t == nil && s.allowsLocalTokens() {
		ctx, cancel := context.WithTimeout(ctx, barrierTimeout)
		defer cancel()
		if _, err := s.Log.ReadBarrier(ctx, state.ReadOptions{}); err == nil {
			t = by(s.Log.DB().ReadUnwatched())
		}
	}
	return t
}

// replicationWait covers normal replication lag, including the replicator's pause between rounds.
const replicationWait = 3 * time.Second

// normalizeTokenGrants calls normalizeGrants. In a secondary datacenter it waits for missing policies and roles to
// replicate.
func (s *Service) normalizeTokenGrants(ctx context.Context, g *Grants, stored []NodeIdentity) error {
	ctx, cancel := context.WithTimeout(ctx, replicationWait)
	defer cancel()
	for {
		tx, normalized := s.Log.DB().Read(), *g
		err := normalizeGrants(tx, &normalized, "token", stored...)
		if err == nil {
			*g = normalized
		}
		if _, missing := errors.AsType[missingLink](err); !missing || s.Primary == "" || tx.Watch().Wait(ctx) != nil {
			return err
		}
	}
}

// Replication is the ACL replication status. The indexes are the primary datacenter's.
type Replication struct {
	Enabled, Running                                           bool
	SourceDatacenter, ReplicationType                          string
	ReplicatedIndex, ReplicatedRoleIndex, ReplicatedTokenIndex uint64
	LastSuccess, LastError                                     time.Time
	LastErrorMessage                                           string
}

// Replication returns the ACL replication status. It requires no permission.
func (s *Service) Replication(_ context.Context, _ acl.Authorizer, _ *struct{}) (*Replication, error) {
	if !s.Enabled || s.ReplicationStatus == nil {
		return new(Replication), nil
	}
	c := s.ReplicationStatus()
	r := &Replication{Enabled: true, Running: c.Running, SourceDatacenter: s.Primary, ReplicationType: "policies",
		ReplicatedIndex: c.Indexes[0], ReplicatedRoleIndex: c.Indexes[1],
		LastSuccess: c.LastSuccess, LastError: c.LastError, LastErrorMessage: c.LastErrorMessage}
	if s.TokenReplication {
		r.ReplicationType, r.ReplicatedTokenIndex = "tokens", c.Indexes[2]
	}
	return r, nil
}
