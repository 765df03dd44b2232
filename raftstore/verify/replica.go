package verify

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/state"
	"lictor/raftstore"
)

// stopGrace lets the report reach an operator whose request went through the server that stops.
const stopGrace = time.Second

// errStalled becomes the Detail of a stalled server in the report.
var errStalled = errors.New("it has stalled and is not applying the Raft log; check its disk")

// Digest hashes this server's state at a checkpoint. Only servers may call it.
func (s *Service) Digest(ctx context.Context, _ acl.Authorizer, r *DigestRequest) (Digest, error) {
	if s.Node.Decide(raftstore.UseWatch) == raftstore.Refuse {
		return Digest{}, errStalled
	}
	if r.Index == 0 {
		return Digest{Build: s.Node.Build}, nil
	}
	catchUp, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	checkpoint, err := s.Node.ClaimCheckpoint(catchUp, r.Index)
	if errors.Is(err, state.ErrStalled) {
		return Digest{}, errStalled
	}
	if err != nil {
		return Digest{}, err
	}
	if err := s.hashing.Lock(ctx); err != nil {
		return Digest{}, err
	}
	defer s.hashing.Unlock()
	d := Digest{Build: s.Node.Build, Lineage: checkpoint.Lineage}
	if d.Tables, err = HashTables(ctx, checkpoint.State); err != nil {
		return Digest{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hashed.index, s.hashed.sum = r.Index, d.sum()
	return d, nil
}

// Receive stores the leader's report. It acts on this server's row only if that is about the checkpoint that this process hashed
// last, so a delayed report cannot stop a resynced server. Only servers may call it.
func (s *Service) Receive(_ context.Context, _ acl.Authorizer, report *Report) (struct{}, error) {
	s.mu.Lock()
	s.last, s.received = *report, time.Now()
	hashed := s.hashed
	s.mu.Unlock()
	for _, server := range report.Servers {
		tables := strings.Join(server.Tables, ", ")
		if server.Status == Different {
			s.Node.Log.Error("replica verification found a difference", "server", server.Name, "tables", tables, "index", report.Index,
				"stopped", server.Stopped, "detail", server.Detail)
		}
		switch {
		case server.ID != s.Node.ID || hashed.index == 0 || report.Index != hashed.index || server.Hash != hashed.sum:
		case server.Stopped:
			cause := fmt.Errorf("its state differs from the majority's at index %d (tables: %s); the next start discards it and resyncs from the leader",
				report.Index, tables)
			s.Go(func(ctx context.Context) { s.stop(ctx, cause) })
		case server.Status == Equal && report.Lineage != "":
			s.Node.AdoptLineage(report.Index, report.Lineage)
		}
	}
	return struct{}{}, nil
}

// stop gives up the leadership and halts this server. If the server shuts down first, the next verification finds it again.
func (s *Service) stop(ctx context.Context, cause error) {
	if retry.Sleep(ctx, stopGrace) == nil {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		if err := s.Node.StepDown(ctx); err != nil {
			s.Node.Log.Warn("failed to transfer leadership before stopping", "error", err)
		}
	}
	s.Node.HaltForResync(cause)
}

// Gauges emits the differences in the latest report.
func (s *Service) Gauges(emit telemetry.Emit) {
	s.mu.Lock()
	servers := s.last.Servers
	s.mu.Unlock()
	mismatches := 0.0
	for _, server := range servers {
		if server.Status == Different {
			mismatches++
		}
		for _, table := range server.Tables {
			emit("raft.verify.table_mismatch", 1, telemetry.Label{Name: "server", Value: server.Name}, telemetry.Label{Name: "table", Value: table})
		}
	}
	emit("raft.verify.mismatches", mismatches)
}
