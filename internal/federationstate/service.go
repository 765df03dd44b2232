package federationstate

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/ctxmutex"
	"lictor/internal/foundation/problem"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore Service Signer
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// The methods. Secondary datacenters forward the first two to the primary.
var (
	// ReportMethod stores a secondary datacenter's state, and requires operator:write. It returns false if the check-and-set fails.
	ReportMethod = rpc.Method[Report, bool]{Name: "FederationState.Report", Feature: featureTitle, Idempotent: true, Class: rpc.ClassOperator}
	// DeleteMethod deletes the state of a removed datacenter, and requires operator:write.
	DeleteMethod = rpc.Method[string, bool]{Name: "FederationState.Delete", Feature: featureTitle, Idempotent: true, Class: rpc.ClassOperator}
	// PushMethod stores the primary datacenter's state in a secondary one. It returns false if that has no older state.
	PushMethod = rpc.Method[Push, bool]{Name: "FederationState.Push", Feature: featureTitle, Idempotent: true, Signed: true, Class: rpc.ClassReplication}
)

// A Report is the state of a secondary datacenter.
type Report struct {
	State *State
	// CAS is the ModifyIndex of the state to replace, or 0 if there must be none. It is nil in a report from Consul.
	CAS *uint64
}

// A Push is the primary datacenter's state, signed by one of its servers.
type Push struct {
	State     []byte   `msg:"State,allownil"` // an encoded State
	Chain     [][]byte `msg:"Chain,allownil"` // the server's certificates
	Signature []byte   `msg:"Signature,allownil"`
}

// A Signer signs with this server's certificate, and verifies the signatures of other servers. See tlsconfig.Store.
type Signer interface {
	SignAsServer(message []byte) (chain [][]byte, signature []byte, err error)
	VerifyServerSignature(datacenter string, message []byte, chain [][]byte, signature []byte) error
}

// Service serves the methods and queries, and runs the leader task. All exported fields but Interval are required.
type Service struct {
	Datacenter string
	Configured bool // the server's configuration asks for the feature
	// Members returns the servers in the LAN pool that have not left, and a channel that is closed when they change.
	Members  func() ([]Server, <-chan struct{})
	Log      state.Log
	Logger   *slog.Logger
	Problems *problem.Tracker
	Primary  string // "" in the primary datacenter
	Signer   Signer
	Caller   rpc.Caller
	Token    func() string // the replication token
	// ReadPrimary runs ListQuery in the primary datacenter. It is a consistent read if minIndex is 0, and a blocking query otherwise.
	ReadPrimary func(ctx context.Context, minIndex uint64) (states []*State, index uint64, err error)
	// IsAlive reports whether WAN gossip lists a live server in a datacenter.
	IsAlive  func(datacenter string) bool
	Interval time.Duration // between two rounds of the leader task; at least minInterval applies

	mu ctxmutex.Mutex // held from comparing another datacenter's state until it is written
}

// authorize returns an error unless az may change the primary datacenter's copy of a state.
func (s *Service) authorize(az acl.Authorizer, datacenter string) error {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return err
	}
	if !s.inEffect(s.Log.DB().ReadUnwatched()) {
		return ErrNotInEffect
	}
	if strings.EqualFold(datacenter, s.Datacenter) {
		return rpc.Errorf(rpc.Invalid, "cannot change the federation state of %q: it is the primary datacenter, whose state follows its catalog", datacenter)
	}
	return nil
}

// Report serves ReportMethod.
func (s *Service) Report(ctx context.Context, az acl.Authorizer, r *Report) (bool, error) {
	if r.State == nil {
		r.State = new(State)
	}
	if err := s.authorize(az, r.State.Datacenter); err != nil {
		return false, err
	}
	if err := r.State.Validate(); err != nil {
		return false, err
	}
	reported := &State{Datacenter: strings.ToLower(r.State.Datacenter), MeshGateways: summarize(r.State.MeshGateways), UpdatedAt: r.State.UpdatedAt}
	if err := s.mu.Lock(ctx); err != nil {
		return false, err
	}
	defer s.mu.Unlock()
	stored := Stored(s.Log.DB().ReadUnwatched(), reported.Datacenter)
	if stored.hasGateways(reported.MeshGateways) {
		return true, nil
	}
	if r.CAS != nil && *r.CAS != stored.modifyIndex() {
		return false, nil
	}
	err := s.write(ctx, &Change{Upserts: []*State{reported}})
	return err == nil, err
}

// Delete serves DeleteMethod. It refuses a datacenter that is still a member, which could lose its only route.
func (s *Service) Delete(ctx context.Context, az acl.Authorizer, datacenter *string) (bool, error) {
	if err := s.authorize(az, *datacenter); err != nil {
		return false, err
	}
	if err := s.mu.Lock(ctx); err != nil {
		return false, err
	}
	defer s.mu.Unlock()
	stored := Stored(s.Log.DB().ReadUnwatched(), *datacenter)
	if stored == nil {
		return true, nil
	}
	if s.IsAlive(stored.Datacenter) {
		return false, rpc.Errorf(rpc.Conflict, "datacenter %q still has live servers: stop them before deleting its federation state", stored.Datacenter)
	}
	if err := s.write(ctx, &Change{Deletes: []string{stored.Datacenter}}); err != nil {
		return false, err
	}
	s.Logger.Info("deleted the federation state of a datacenter", "datacenter", stored.Datacenter, "accessor", az.Accessor())
	return true, nil
}

var errNotPrimary = rpc.Errorf(rpc.PermissionDenied,
	"Permission denied: only the servers of the primary datacenter may push a federation state, and only their own")

// Push serves PushMethod. The signature authorizes it instead of a token, which this datacenter may be unable to resolve. The
// connection's certificate would not do, because servers also forward the RPCs of other agents.
func (s *Service) Push(ctx context.Context, _ acl.Authorizer, p *Push) (bool, error) {
	if s.Primary == "" {
		return false, errNotPrimary
	}
	if !s.inEffect(s.Log.DB().ReadUnwatched()) {
		return false, ErrNotInEffect
	}
	if err := s.Signer.VerifyServerSignature(s.Primary, p.State, p.Chain, p.Signature); err != nil {
		return false, rpc.Errorf(rpc.PermissionDenied, "%v: %v", errNotPrimary, err)
	}
	pushed := new(State)
	if err := rpc.Decode(p.State, pushed); err != nil {
		return false, err
	}
	if !strings.EqualFold(pushed.Datacenter, s.Primary) {
		return false, errNotPrimary
	}
	if err := pushed.Validate(); err != nil {
		return false, err
	}
	if err := s.mu.Lock(ctx); err != nil {
		return false, err
	}
	defer s.mu.Unlock()
	if stored := Stored(s.Log.DB().ReadUnwatched(), s.Primary); stored != nil && stored.PrimaryModifyIndex >= pushed.ModifyIndex {
		return false, nil
	}
	err := s.write(ctx, &Change{Upserts: []*State{pushed.replica()}})
	return err == nil, err
}

// write applies a change, unless it is empty or a restore has turned the feature off.
func (s *Service) write(ctx context.Context, c *Change) error {
	if len(c.Upserts)+len(c.Deletes) == 0 {
		return nil
	}
	if !s.inEffect(s.Log.DB().ReadUnwatched()) {
		return ErrNotInEffect
	}
	_, err := s.Log.Apply(ctx, c)
	return err
}

// replica returns what a secondary datacenter stores of a state in the primary.
func (s *State) replica() *State {
	return &State{Datacenter: s.Datacenter, MeshGateways: summarize(s.MeshGateways), UpdatedAt: s.UpdatedAt, PrimaryModifyIndex: s.ModifyIndex}
}

// modifyIndex returns 0 for a nil state.
func (s *State) modifyIndex() uint64 {
	if s == nil {
		return 0
	}
	return s.ModifyIndex
}
