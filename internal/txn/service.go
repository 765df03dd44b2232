package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/linger"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/state/scan"
	"lictor/kv"
)

//msgp:ignore Service
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// The transaction RPCs. Read-only transactions use ReadMethod, and all others WriteMethod.
var (
	WriteMethod = rpc.Method[Ops, Response]{Name: "Txn.Write"}
	ReadMethod  = rpc.Method[Read, ReadResponse]{Name: "Txn.Read", AnyServer: true, Idempotent: true, ReadOnly: true, Barrier: rpc.OwnBarrier}
)

// Read requests a read-only transaction.
type Read struct {
	Ops Ops
	state.ReadOptions
}

// A Service serves the transaction RPCs on a server.
type Service struct {
	Refused func(error) // receives the refusals of quotas; may be nil
	Log     state.Log
	Catalog *catalog.Service // authorizes and prepares catalog writes
	Delays  *session.Delays
	Keys    *kv.Expiry // expires keys that are written with a TTL
	Deletes *kv.DeleteLimiter
	// Reads measures the duration of read-only transactions. It may be nil.
	Reads *telemetry.Sample
}

// registration returns a request that registers an instance without changing its node.
func (s *Service) registration(node string, i *catalog.Instance) *catalog.Register {
	r := &catalog.Register{Node: node, SkipNodeUpdate: true, Service: i}
	if n := catalog.FindNode(s.Log.DB().ReadUnwatched(), node); n != nil {
		r.Node = n.Node
	}
	return r
}

// Write serves WriteMethod. Failed operations are reported in the Response; the error is for failures of the whole request.
func (s *Service) Write(ctx context.Context, az acl.Authorizer, ops *Ops) (Response, error) {
	s.skipFinishedDeletes(az, *ops)
	s.protectExternalChecks(*ops)
	if errs := s.validateAndAuthorize(az, *ops); errs != nil {
		return Response{Errors: errs}, nil
	}
	done, err := s.Deletes.AdmitTrees(ctx, az, ops.deletedTrees()...)
	if err != nil {
		return Response{}, err
	}
	applied, failed, err := s.apply(ctx, *ops)
	done()
	if err != nil || failed != nil {
		return Response{Errors: failed}, err
	}
	for i := range *ops {
		if op := (*ops)[i].KV; op != nil && op.TTL != "" {
			s.Keys.Reset(op.Key)
		}
	}
	return applied.response(ctx, az)
}

// deletedTrees returns the prefixes of the delete-tree operations.
func (ops Ops) deletedTrees() (prefixes []string) {
	for i := range ops {
		if op := ops[i].KV; op != nil && op.Verb == DeleteTree {
			prefixes = append(prefixes, op.Key)
		}
	}
	return prefixes
}

// apply submits a transaction to the log. It returns its output, or the operations that failed.
func (s *Service) apply(ctx context.Context, ops Ops) (output, []OpError, error) {
	for {
		seen, errs := s.checkLockDelays(ops)
		if errs != nil {
			return output{}, errs, nil
		}
		linger.Sending(ctx, func() bool { return true }) // a client that has half-closed needs ctx for the results
		result, err := s.Log.Apply(ctx, &Apply{Ops: ops, Seen: seen})
		linger.Sending(ctx, nil)
		if errors.Is(err, errRetry) {
			continue
		}
		var failure *Failure
		if errors.As(err, &failure) {
			if failure.refusal != nil && s.Refused != nil {
				s.Refused(failure.refusal)
			}
			return output{}, failure.Errors, nil
		}
		if err != nil {
			return output{}, nil, err
		}
		return result.(output), nil, nil
	}
}

// ErrResultsDropped means that a transaction has committed, but its request ended while its get-tree results were being read.
var ErrResultsDropped = rpc.Errorf(rpc.Internal, "the transaction was committed, but the request ended before its results were read")

// response reads the results of a committed transaction in the fair queue. It does not check the token again, because the
// transaction must not run twice, and its results are from before the wait. With ErrResultsDropped, it still returns the removals.
func (o output) response(ctx context.Context, az acl.Authorizer) (Response, error) {
	linger.ReadOnly(ctx)
	var results []Result
	expand := func(w *fairqueue.Work) error {
		results, _ = o.expand(w, az)
		results = filterReadable(az, results)
		return nil
	}
	origin := rpc.OriginOf(ctx)
	if len(o.trees) == 0 {
		origin.Queue = nil // saves an allocation
	}
	if origin.Do(ctx, expand) != nil {
		return Response{Removals: o.removals}, ErrResultsDropped
	}
	return Response{Results: results, Removals: o.removals}, nil
}

// filterReadable removes the KV results that the token may not read. Apply cannot do that, because the log entry carries no token.
func filterReadable(az acl.Authorizer, results []Result) []Result {
	return slices.DeleteFunc(results, func(r Result) bool { return r.KV != nil && !az.Allow(acl.Key, r.KV.Key, acl.Read) })
}

// checkLockDelays returns an error for each lock operation on a key in its lock delay, and the index to pass as Apply.Seen.
func (s *Service) checkLockDelays(ops Ops) (seen uint64, errs []OpError) {
	for i := range ops {
		op := ops[i].KV
		if op == nil || op.Verb != Lock {
			continue
		}
		if seen == 0 {
			seen = session.DelayIndex(s.Log.DB())
		}
		if s.Delays.Active(op.Key) {
			errs = append(errs, newOpError(i, errDelayed(op.Key)))
		}
	}
	return seen, errs
}

// Read serves ReadMethod.
func (s *Service) Read(ctx context.Context, az acl.Authorizer, q *Read) (ReadResponse, error) {
	defer s.Reads.Since(time.Now())
	if !q.Ops.ReadOnly() {
		return ReadResponse{}, rpc.Errorf(rpc.Invalid, "a read-only transaction cannot contain write operations")
	}
	meta, err := s.Log.ReadBarrier(ctx, q.ReadOptions)
	if err != nil {
		return ReadResponse{}, err
	}
	return scan.Value(ctx, s.Log.DB(), az, func(tx *state.Tx) (ReadResponse, error) { return s.read(tx, az, q.Ops, meta) })
}

func (s *Service) read(tx *state.Tx, az acl.Authorizer, ops Ops, meta state.ReadMeta) (ReadResponse, error) {
	if err := acl.Current(az); err != nil {
		return ReadResponse{}, err
	}
	ops, skipped := s.skipUnreadable(az, ops)
	if errs := s.validateAndAuthorize(az, ops); errs != nil {
		return ReadResponse{Errors: errs}, nil
	}
	r := runner{tx: tx}
	r.applyAll(ops)
	results, filtered := r.expand(nil, az) // tx counts the entries
	response := ReadResponse{Errors: r.errors, Index: r.index(), KnownLeader: meta.KnownLeader, LastContact: meta.LastContact,
		ResultsFilteredByACLs: skipped || filtered}
	if r.errors == nil {
		response.Results = results
	}
	return response, nil
}

// index returns the Raft index of the last change to any table that a transaction can read.
func (r *runner) index() uint64 {
	index := uint64(1)
	for _, tables := range [][]state.AnyTable{{kv.Entries, kv.Tombstones}, catalog.Tables()} {
		for _, t := range tables {
			index = max(index, r.tx.Changed(t.Name()))
		}
	}
	return index
}
