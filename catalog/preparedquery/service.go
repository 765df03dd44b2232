package preparedquery

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/inputlimit"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
)

// The write RPCs. CreateMethod returns the new query's ID, and the others return true.
var (
	CreateMethod = rpc.Method[Set, string]{Name: "PreparedQuery.Create"}
	UpdateMethod = rpc.Method[Set, bool]{Name: "PreparedQuery.Update"}
	DeleteMethod = rpc.Method[Delete, bool]{Name: "PreparedQuery.Delete"}
)

// A Manager serves the prepared query RPCs on a server.
type Manager struct {
	Log        state.Log
	Catalog    *catalog.Service
	Datacenter string
	// Remotes is used for failover. Nil disables failover.
	Remotes Remotes
	// Resolve returns the authorizer for a query's stored token, and an index that rises with its permissions. It reads through tx,
	// so that a change to the token invalidates cached results. It is nil if ACLs are disabled.
	Resolve func(tx *state.Tx, token string) (acl.Authorizer, uint64, error)
	Timers  Timers
}

// Timers holds the latency metrics.
type Timers struct{ Apply, Execute, Explain, Remote *telemetry.Sample }

// NewTimers registers the latency metrics.
func NewTimers(r *telemetry.Registry) Timers {
	return Timers{r.Sample("prepared-query.apply"), r.Sample("prepared-query.execute"), r.Sample("prepared-query.explain"), r.Sample("prepared-query.execute_remote")}
}

// Create serves CreateMethod.
func (m *Manager) Create(ctx context.Context, az acl.Authorizer, s *Set) (string, error) {
	defer m.Timers.Apply.Since(time.Now())
	if s.Query.ID != "" {
		return "", errHasID
	}
	s.Query.ID = uuid.NewString()
	if err := authorizeWrite(az, &s.Query); err != nil {
		return "", err
	}
	return s.Query.ID, m.write(ctx, s)
}

// Update serves UpdateMethod. The query must exist.
func (m *Manager) Update(ctx context.Context, az acl.Authorizer, s *Set) (bool, error) {
	defer m.Timers.Apply.Since(time.Now())
	s.Query.ID = strings.ToLower(s.Query.ID)
	if err := authorizeWrite(az, &s.Query); err != nil {
		return false, err
	}
	if err := m.authorizeChange(ctx, az, s.Query.ID); err != nil {
		return false, err
	}
	err := m.write(ctx, s)
	return err == nil, err
}

// Delete serves DeleteMethod. The query must exist.
func (m *Manager) Delete(ctx context.Context, az acl.Authorizer, d *Delete) (bool, error) {
	defer m.Timers.Apply.Since(time.Now())
	d.ID = strings.ToLower(d.ID)
	if err := m.authorizeChange(ctx, az, d.ID); err != nil {
		return false, err
	}
	_, err := m.Log.Apply(ctx, d)
	return err == nil, err
}

func (m *Manager) write(ctx context.Context, s *Set) error {
	s.Query.Session = session.NormalizeID(s.Query.Session)
	if err := s.Query.validate(); err != nil {
		return rpc.Errorf(rpc.Internal, "Invalid prepared query: %v", err)
	}
	if err := inputlimit.CheckRegexp(s.Query.Template.Regexp); err != nil { // not in validate, which imports also use
		return rpc.Errorf(rpc.Internal, "Invalid prepared query: Template.Regexp: %v", err)
	}
	s.Conditions = s.Query.UsesConditions()
	_, err := m.Log.Apply(ctx, s)
	return wrapCommandError(err)
}

func authorizeWrite(az acl.Authorizer, q *Query) error {
	if !q.needsACL() {
		return nil
	}
	return acl.Require(az, acl.Query, q.Name, acl.Write)
}

// authorizeChange checks that a query exists and that the token may write it.
func (m *Manager) authorizeChange(ctx context.Context, az acl.Authorizer, id string) error {
	if _, err := m.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return err
	}
	if err := checkID(id); err != nil {
		return rpc.Errorf(rpc.Internal, "Prepared Query lookup failed: %v", err)
	}
	old := Queries.Get(m.Log.DB().ReadUnwatched(), id)
	if old == nil {
		return errMissing(id)
	}
	return authorizeWrite(az, old)
}

// validate runs the checks that do not depend on stored state.
func (q *Query) validate() error {
	if len(q.Name) > maxName {
		return fmt.Errorf("Name: %d bytes exceeds the limit of %d", len(q.Name), maxName)
	}
	if n := len(q.Template.Regexp); n > maxRegexp {
		return fmt.Errorf("Template.Regexp: %d bytes exceeds the limit of %d", n, maxRegexp)
	}
	if !q.needsACL() && q.Session == "" {
		return errNoSession
	}
	if q.Token == redactedToken {
		return errRedactedToken
	}
	if err := q.Service.validate(); err != nil {
		return err
	}
	return q.DNS.validate()
}

func (s *Service) validate() error {
	f := &s.Failover
	switch {
	case s.Service == "":
		return errNoService
	case s.SamenessGroup != "":
		return errSameness
	case f.NearestN < 0:
		return fmt.Errorf("Service.Failover.NearestN: %d is invalid; must be 0 or more", f.NearestN)
	case len(f.Targets) > 0 && (f.NearestN != 0 || len(f.Datacenters) > 0):
		return errTargets
	}
	return nil
}

func (d *DNS) validate() error {
	if d.TTL == "" {
		return nil
	}
	if ttl, err := time.ParseDuration(d.TTL); err != nil || ttl < 0 {
		return errTTL(d.TTL)
	}
	return nil
}
