package session

import (
	"context"
	"time"

	"github.com/google/uuid"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/duration"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
)

//msgp:ignore Service
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// The session RPCs. CreateMethod returns the new session's ID, DestroyMethod returns true, and LockMethod reports whether the lock
// was acquired or released.
var (
	CreateMethod  = rpc.Method[Create, string]{Name: "Session.Create"}
	DestroyMethod = rpc.Method[Destroy, bool]{Name: "Session.Destroy"}
	RenewMethod   = rpc.Method[Renew, *Session]{Name: "Session.Renew", Idempotent: true, ReadOnly: true}
	LockMethod    = rpc.Method[Lock, bool]{Name: "KV.Lock"}
)

// Renew requests a restart of a session's TTL.
type Renew struct{ ID string }

// MinTTL and MaxTTL are the limits for a session's TTL. Service.MinTTL overrides the minimum.
const (
	MinTTL = 10 * time.Second
	MaxTTL = 24 * time.Hour
)

// A Service serves the session RPCs and queries on a server.
type Service struct {
	Log     state.Log
	Delays  *Delays
	Expiry  *Expiry
	Keys    *kv.Expiry    // expires keys that are written with a TTL
	MinTTL  time.Duration // 0 means MinTTL
	Cluster Cluster
	// RenewTime measures the duration of Renew. It may be nil.
	RenewTime *telemetry.Sample
}

// Create serves CreateMethod. It requires session:write on the node.
func (s *Service) Create(ctx context.Context, az acl.Authorizer, request *Create) (string, error) {
	c := &Create{Session: request.Session} // the caller may retry with the same request
	c.Session.Agent = ""
	if c.Session.Node == "" {
		return "", errNoNode
	}
	if n := catalog.FindNode(s.Log.DB().ReadUnwatched(), c.Session.Node); n != nil {
		c.Session.Node = n.Node // ACL rules are case-sensitive, so use the stored name
	}
	if err := acl.Require(az, acl.Session, c.Session.Node, acl.Write); err != nil {
		return "", err
	}
	if err := s.prepare(&c.Session); err != nil {
		return "", err
	}
	if request.ClusterChecks {
		if _, err := s.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
			return "", err
		}
		if err := s.Cluster.place(ctx, s.Log.DB().ReadUnwatched(), az, &c.Session); err != nil {
			return "", err
		}
	}
	c.Session.ID = uuid.NewString()
	if _, err := s.Log.Apply(ctx, c); err != nil {
		return "", wrapCommandError(err)
	}
	s.Expiry.Reset(&c.Session)
	return c.Session.ID, nil
}

// prepare validates a new session and sets its defaults.
func (s *Service) prepare(session *Session) error {
	switch session.Behavior {
	case "":
		session.Behavior = KeysRelease
	case KeysRelease, KeysDelete:
	default:
		return errBehavior(session.Behavior)
	}
	if len(session.ServiceChecks) == 0 {
		session.ServiceChecks = nil // the API returns null for an empty list
	}
	if session.TTL == "" {
		return nil
	}
	ttl, err := duration.Parse(session.TTL)
	if err != nil {
		return errTTLSyntax(err)
	}
	minTTL := s.MinTTL
	if minTTL == 0 {
		minTTL = MinTTL
	}
	if ttl != 0 && (ttl < minTTL || ttl > MaxTTL) {
		return errTTLRange(ttl, minTTL)
	}
	return nil
}

// Destroy serves DestroyMethod. It writes nothing if none of the sessions exists.
func (s *Service) Destroy(ctx context.Context, az acl.Authorizer, d *Destroy) (bool, error) {
	if _, err := s.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return false, err
	}
	tx := s.Log.DB().ReadUnwatched()
	anyExists := false
	for i, id := range d.IDs {
		d.IDs[i] = NormalizeID(id)
		old := Find(tx, d.IDs[i])
		if old == nil {
			continue
		}
		if err := old.RequireWrite(az); err != nil {
			return false, err
		}
		anyExists = true
	}
	if !anyExists {
		return true, nil
	}
	_, err := s.Log.Apply(ctx, d)
	return err == nil, err
}

// Renew restarts a session's TTL and returns the session. It writes nothing to Raft.
func (s *Service) Renew(ctx context.Context, az acl.Authorizer, r *Renew) (*Session, error) {
	defer s.RenewTime.Since(time.Now())
	if _, err := s.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return nil, err
	}
	found := Find(s.Log.DB().ReadUnwatched(), NormalizeID(r.ID))
	if found == nil {
		return nil, errNotFound(r.ID)
	}
	if err := found.RequireWrite(az); err != nil {
		return nil, err
	}
	if !s.Expiry.Reset(found) {
		return nil, errNotFound(r.ID)
	}
	return found, nil
}

// Lock serves LockMethod. Acquiring a key returns false during its lock delay.
func (s *Service) Lock(ctx context.Context, az acl.Authorizer, l *Lock) (bool, error) {
	if err := acl.Require(az, acl.Key, l.Key, acl.Write); err != nil {
		return false, err
	}
	if l.Key == "" {
		return false, kv.ErrMissingKey
	}
	if err := kv.CheckTTL(l.TTL); err != nil {
		return false, err
	}
	l.Session = NormalizeID(l.Session)
	if held, err := s.alreadyHolds(ctx, l); held || err != nil {
		return held, err
	}
	for {
		attempt := *l
		if attempt.Seen = DelayIndex(s.Log.DB()); !l.Release && s.Delays.Active(l.Key) {
			return false, nil
		}
		result, err := s.Log.Apply(ctx, &attempt)
		if err != nil {
			return false, wrapCommandError(err)
		}
		if outcome := result.(Outcome); outcome != Retry {
			if outcome == Done && l.TTL != "" {
				s.Keys.Reset(l.Key)
			}
			return outcome == Done, nil
		}
	}
}

// alreadyHolds reports whether l would succeed and change nothing, so that it needs no Raft entry.
func (s *Service) alreadyHolds(ctx context.Context, l *Lock) (bool, error) {
	repeats := func() bool { return l.repeats(kv.Entries.Get(s.Log.DB().ReadUnwatched(), l.Key)) }
	if l.TTL != "" || !repeats() {
		return false, nil
	}
	if _, err := s.Log.ReadBarrier(ctx, state.ReadOptions{Consistency: state.Consistent}); err != nil {
		return false, err
	}
	return repeats(), nil
}
