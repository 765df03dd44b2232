// Package verify compares the replicated state of the servers in a datacenter. docs/internals/raft.md explains the design.
//
//  1. The leader asks each server for its build, and leaves out those that run another one.
//  2. It writes a checkpoint entry. Each server captures its state when it applies that entry.
//  3. Each server hashes the captured tables in the background, and the leader compares the hashes.
//  4. If a server differs from a majority of the voters that all have its lineage, a second round must confirm that.
//  5. The leader sends the report to every server. A confirmed server stops, and resyncs at its next start.
package verify

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/ctxmutex"
	"lictor/internal/foundation/fanout"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

const (
	interval       = 10 * time.Minute // between scheduled verifications
	pollInterval   = time.Minute      // how often the leader checks whether one is due
	callTimeout    = 3 * time.Second  // for RPCs that do no hashing
	catchUpTimeout = 15 * time.Second // for a server to apply the checkpoint entry
	hashTimeout    = 5 * time.Minute
)

// Config configures a Service. All fields are required.
type Config struct {
	Node *raftstore.Node
	// NameOf returns the node name of a server, or "".
	NameOf func(id string) string
	// Call sends an RPC to another server.
	Call func(ctx context.Context, to rpc.Target, method string, args, reply any) error
	// Go runs a task in the background. Its context ends at shutdown.
	Go func(task func(context.Context))
}

// A Service coordinates verifications on the leader and takes part in them on every server.
type Service struct {
	Config
	running ctxmutex.Mutex // held during a verification
	hashing ctxmutex.Mutex // held while the local state is hashed

	mu       sync.Mutex // guards the fields below
	last     Report
	received time.Time // of last, or the start of the service
	hashed   struct {
		index uint64
		sum   string
	} // this server's latest checkpoint
}

// New returns a Service without a report.
func New(c Config) *Service {
	return &Service{Config: c, last: Report{Status: NotCompared}, received: time.Now()}
}

// Schedule verifies the replicas periodically until ctx ends. It is a leader task. Every server receives the reports, so a
// change of leader does not restart the interval.
func (s *Service) Schedule(ctx context.Context) {
	for retry.Sleep(ctx, pollInterval) == nil {
		s.mu.Lock()
		due := time.Since(s.received) >= interval
		s.mu.Unlock()
		if !due {
			continue
		}
		if _, err := s.verify(ctx); err != nil && ctx.Err() == nil {
			s.Node.Log.Warn("replica verification failed", "error", err)
		}
	}
}

// Run verifies the replicas now, after any verification in progress. It needs operator:write because it can stop a server.
func (s *Service) Run(ctx context.Context, az acl.Authorizer, _ *struct{}) (Report, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return Report{}, err
	}
	return s.verify(ctx)
}

// Last returns the latest report.
func (s *Service) Last(_ context.Context, az acl.Authorizer, _ *struct{}) (Report, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return Report{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last, nil
}

func (s *Service) verify(ctx context.Context) (Report, error) {
	if err := s.running.Lock(ctx); err != nil {
		return Report{}, err
	}
	defer s.running.Unlock()
	first, err := s.round(ctx)
	if err != nil {
		return Report{}, err
	}
	var second *round
	if first.needsConfirmation() {
		if second, err = s.round(ctx); err != nil {
			s.Node.Log.Warn("failed to confirm a replica difference", "error", err)
		}
	}
	report := conclude(first, second)
	s.publish(context.WithoutCancel(ctx), &report)
	return report, nil
}

// round compares the servers at a new checkpoint. It writes none unless two servers can be compared.
func (s *Service) round(ctx context.Context) (*round, error) {
	if !s.Node.IsLeader() {
		return nil, state.ErrNoLeader
	}
	peers, _, err := s.Node.Servers()
	if err != nil {
		return nil, err
	}
	r := &round{Report: Report{Status: NotCompared, Time: new(time.Now().UTC())}, leader: s.Node.ID, diverged: map[string]bool{}}
	for _, p := range peers {
		r.Servers = append(r.Servers, Replica{ID: p.ID, Name: cmp.Or(s.NameOf(p.ID), p.ID), Voter: p.Voter, Status: NotCompared})
	}
	slices.SortFunc(r.Servers, func(a, b Replica) int { return cmp.Compare(a.Name, b.Name) })
	if s.collect(ctx, r, callTimeout); len(r.digests) > 1 {
		if r.Index, err = s.Node.WriteCheckpoint(ctx); err != nil {
			return nil, err
		}
		s.collect(ctx, r, hashTimeout)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	r.compare()
	return r, nil
}

// collect sets r.digests to the servers' digests at r.Index. It excludes a server from the round by setting its Detail.
func (s *Service) collect(ctx context.Context, r *round, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	digests, errs := fanout.Call(r.Servers, func(server Replica) (Digest, error) {
		if server.Detail != "" {
			return Digest{}, nil
		}
		return call(ctx, s, server.ID, method[DigestRequest, Digest]{DigestMethod, s.Digest}, &DigestRequest{r.Index})
	})
	r.digests = map[string]*Digest{}
	for i, err := range errs {
		server := &r.Servers[i]
		server.Build = cmp.Or(digests[i].Build, server.Build)
		switch {
		case server.Detail != "": // excluded earlier
		case rpc.CodeOf(err) == rpc.NotImplemented:
			server.Detail = "its version does not support verification"
		case err != nil:
			server.Detail = err.Error()
		case server.Build != s.Node.Build:
			server.Detail = "it runs another build than the leader"
		default:
			r.digests[server.ID] = &digests[i]
		}
	}
}

// publish sends a report to the servers that responded, last to those that will stop.
func (s *Service) publish(ctx context.Context, report *Report) {
	for _, stopped := range []bool{false, true} {
		_, errs := fanout.Call(report.Servers, func(server Replica) (struct{}, error) {
			responded := server.Build != "" || server.ID == s.Node.ID
			if server.Stopped != stopped || !responded {
				return struct{}{}, nil
			}
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			return call(ctx, s, server.ID, method[Report, struct{}]{PublishMethod, s.Receive}, report)
		})
		for i, err := range errs {
			if err != nil {
				s.Node.Log.Warn("failed to send the replica verification report", "server", report.Servers[i].Name, "error", err)
			}
		}
	}
}

// method pairs an RPC method with its local handler.
type method[A, R any] struct {
	rpc.Method[A, R]
	local func(context.Context, acl.Authorizer, *A) (R, error)
}

// call executes a method on the server with this ID, which may be the local one.
func call[A, R any](ctx context.Context, s *Service, id string, m method[A, R], args *A) (reply R, err error) {
	if id == s.Node.ID {
		return m.local(ctx, acl.AllowAll(), args)
	}
	peers, _, err := s.Node.Servers()
	if err != nil {
		return reply, err
	}
	i := slices.IndexFunc(peers, func(p raftstore.Server) bool { return p.ID == id })
	if i < 0 {
		return reply, rpc.Errorf(rpc.Internal, "the server has left the Raft configuration")
	}
	err = s.Call(ctx, rpc.Target{ID: id, Address: peers[i].Address}, m.Name, args, &reply)
	return reply, err
}
