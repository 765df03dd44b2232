package enrollment

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"golang.org/x/sync/semaphore"

	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/foundation/ctxmutex"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Pool is the LAN gossip pool.
type Pool interface {
	Members() []gossip.Member
	MembersNamed(name string) []gossip.Member
	Servers() []gossip.Member
	Keys() []string
	ForceLeave(ctx context.Context, name string, prune bool) error
}

// An Attempt is the audit record of an enrollment request.
type Attempt struct {
	Node, Source string
	Credential   string // which one was accepted; never a secret
	Accessor     string // of the host's agent token
	Err          error
}

// Config configures a Service.
type Config struct {
	Log                state.Log
	Logger             *slog.Logger
	Problems           *problem.Tracker
	Datacenter, Domain string
	Node               string // this server's name
	LAN                Pool
	Keyring            func(context.Context, acl.Authorizer, *gossip.KeyringRequest) ([]gossip.KeyringResponse, error)
	BootstrapACLs      func(ctx context.Context, secret string) error
	CheckAdoption      func(root string) error // returns why this cluster cannot adopt enrollment with that CA
	Voters             func() int
	Audit              func(Attempt)

	// PrepareEviction returns an error if Raft cannot spare an agent. Evict applies the stored evictions to Raft and the catalog.
	PrepareEviction func(ctx context.Context, node, id string) error
	Evict           func(context.Context) error

	Primary        string                 // the primary datacenter with which this server started
	WANServers     func() []gossip.Member // empty until the cluster is federated
	CallDatacenter CallFunc               // nil unless this server is enrolled
}

// A CallFunc sends SyncMethod to another datacenter, with proof of this server's certificate.
type CallFunc func(context.Context, Peer, *SyncRequest) (*SyncResponse, error)

// A Service serves the enrollment RPCs on the leader.
type Service struct {
	cfg      Config
	renewals *ratelimit.Limiter // counts requests with a host's agent token, so that others cannot use it up
	joins    *ratelimit.Limiter // counts all other requests
	refusals *ratelimit.Throttle
	writing  *semaphore.Weighted // held from reading the tables until the Change is applied, and during a restore
	joining  ctxmutex.Mutex      // held during a join, so that other writes wait behind at most one
	rotating ctxmutex.Mutex      // held during a gossip key rotation
	contacts contacts
}

// Enrollment requests per second.
const (
	sourceRate  = 20
	renewalRate = 200
)

// A lockMode is a weight of Service.writing. Renewals share the lock, so that Raft commits them in batches.
type lockMode = int64

const (
	shared    lockMode = 1
	exclusive lockMode = 256
)

// New returns a Service.
func New(c Config) *Service {
	return &Service{cfg: c, refusals: ratelimit.NewThrottle(time.Minute), writing: semaphore.NewWeighted(exclusive),
		renewals: ratelimit.New(ratelimit.Rates{Write: renewalRate, SourceWrite: sourceRate}),
		joins:    ratelimit.New(ratelimit.Rates{SourceWrite: sourceRate})}
}

var errDisabled = rpc.Errorf(rpc.Invalid, "this cluster does not use enrollment: see lictor cluster create and lictor cluster adopt")

// requireAdmin checks the permissions for operations that decide who can act as a server.
func requireAdmin(az acl.Authorizer) error {
	return cmp.Or(acl.Require(az, acl.ACL, "", acl.Write), acl.Require(az, acl.Operator, "", acl.Write))
}

// read returns the current state of an enrolled cluster.
func (s *Service) read(ctx context.Context) (*state.Tx, *Cluster, error) {
	if _, err := s.cfg.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return nil, nil, err
	}
	tx := s.cfg.Log.DB().ReadUnwatched()
	if c := ClusterOf(tx); c != nil {
		return tx, c, nil
	}
	return nil, nil, errDisabled
}

// write applies the Change that plan returns, if any. It calls plan again if the Change was outdated.
func (s *Service) write(ctx context.Context, mode lockMode, plan func(*state.Tx) (*Change, error)) error {
	if err := s.writing.Acquire(ctx, mode); err != nil {
		return err
	}
	defer s.writing.Release(mode)
	for range 3 {
		if _, err := s.cfg.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
			return err
		}
		tx := s.cfg.Log.DB().ReadUnwatched()
		change, err := plan(tx)
		if err != nil || change == nil {
			return err
		}
		change.Version = version(tx)
		result, err := s.cfg.Log.Apply(ctx, change)
		if applied, _ := result.(bool); applied || err != nil {
			return err
		}
	}
	return rpc.Errorf(rpc.Limited, "the enrollment records changed during the request: try again")
}

// update is an exclusive write for an enrolled cluster. plan gets a shallow copy of its row.
func (s *Service) update(ctx context.Context, plan func(*state.Tx, *Cluster) (*Change, error)) error {
	return s.write(ctx, exclusive, func(tx *state.Tx) (*Change, error) {
		c := ClusterOf(tx)
		if c == nil {
			return nil, errDisabled
		}
		return plan(tx, new(*c))
	})
}

// member returns the gossip member with this name in any letter case, preferring a live one, or nil.
func (s *Service) member(node string) (found *gossip.Member) {
	for _, m := range s.cfg.LAN.MembersNamed(node) {
		if !isAlive(found) {
			found = &m
		}
	}
	return found
}

func isAlive(m *gossip.Member) bool { return m != nil && m.Status == gossip.StatusAlive }
