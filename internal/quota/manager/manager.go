// Package manager stores quotas, serves their RPCs and reports their usage.
package manager

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// The quota RPCs. Set and Delete return true. LocalMethod returns the quotas with the requests that one server has counted.
var (
	SetMethod    = rpc.Method[Set, bool]{Name: "Quota.Set", Class: rpc.ClassOperator, Feature: "a quota"}
	DeleteMethod = rpc.Method[Delete, bool]{Name: "Quota.Delete", Class: rpc.ClassOperator, Feature: "a quota"}
	ListMethod   = rpc.Method[struct{}, List]{Name: "Quota.List", Idempotent: true, ReadOnly: true, Class: rpc.ClassOperator, Feature: "a quota"}
	LocalMethod  = rpc.Method[struct{}, List]{Name: "Quota.Local", AnyServer: true, Idempotent: true, ServersOnly: true, ReadOnly: true}
)

// Config configures a Manager.
type Config struct {
	Log      state.Log
	Logger   *slog.Logger
	Metrics  *telemetry.Registry
	IsLeader func() bool
	IsSecret func(id string) bool // reports whether id is a token's secret
	// Peers calls LocalMethod on the other servers, and returns the responses that arrive before ctx ends.
	Peers func(ctx context.Context) []List
}

// A Manager serves the quota RPCs on a server.
type Manager struct {
	Config
	Limiter *quota.Limiter
	tally   *quota.Tally

	mu       sync.Mutex       // guards reported
	reported map[string]int64 // the last seen Account.Reported, by quota
}

// New returns a Manager. The caller should start Monitor.
func New(c Config) *Manager {
	tally := quota.NewTally(c.Logger, c.Metrics)
	return &Manager{Config: c, Limiter: quota.NewLimiter(c.Log.DB(), tally), tally: tally}
}

// Set serves SetMethod. It requires operator:write.
func (m *Manager) Set(ctx context.Context, az acl.Authorizer, c *Set) (bool, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return false, err
	}
	c.Quota.Mode = cmp.Or(c.Quota.Mode, quota.Enforce)
	if err := c.Quota.Validate(); err != nil {
		return false, err
	}
	if c.Quota.AccessorID != "" && m.IsSecret(c.Quota.AccessorID) {
		return false, rpc.Errorf(rpc.Invalid, "AccessorID is the secret of a token: use its accessor ID, which lictor acl token read -self shows")
	}
	return m.apply(ctx, c)
}

// Delete serves DeleteMethod. It requires operator:write.
func (m *Manager) Delete(ctx context.Context, az acl.Authorizer, c *Delete) (bool, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return false, err
	}
	if _, err := m.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return false, err
	}
	if quota.Table.Get(m.Log.DB().ReadUnwatched(), c.Name) == nil {
		return true, nil
	}
	return m.apply(ctx, c)
}

func (m *Manager) apply(ctx context.Context, cmd state.Command) (bool, error) {
	m.collect() // the command resets the account
	_, err := m.Log.Apply(ctx, cmd)
	m.collect()
	return err == nil, err
}

// peerTimeout is how long List waits for the other servers.
const peerTimeout = time.Second

// List serves ListMethod. It requires operator:read.
func (m *Manager) List(ctx context.Context, az acl.Authorizer, _ *struct{}) (List, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return List{}, err
	}
	if _, err := m.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return List{}, err
	}
	m.collect()
	all := m.Limiter.Statuses()
	if !m.Limiter.Active() {
		return List{all}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	for _, peer := range m.Peers(ctx) {
		for _, s := range peer.Quotas {
			if i := slices.IndexFunc(all, func(own quota.Status) bool { return own.Name == s.Name }); i >= 0 {
				all[i].Merge(s.Usage, s.Exceeded)
			}
		}
	}
	return List{all}, nil
}

// Local serves LocalMethod, which only servers call. It returns only the names and request counts of token quotas.
func (m *Manager) Local(context.Context, acl.Authorizer, *struct{}) (List, error) {
	var list List
	for _, s := range m.Limiter.Statuses() {
		if s.LimitsTokens() {
			list.Quotas = append(list.Quotas, quota.Status{Quota: quota.Quota{Name: s.Name}, Usage: s.Usage, Exceeded: s.Exceeded})
		}
	}
	return list, nil
}

// CountRefusal counts and logs the error of a command if it is the refusal of a size quota.
func (m *Manager) CountRefusal(err error) {
	if r, ok := errors.AsType[*quota.Refusal](err); ok && rpc.CodeOf(r) == rpc.Conflict {
		m.tally.Add(r, quota.Enforce, 1)
	}
}
