package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/telemetry"
	"lictor/kv"
)

//msgp:ignore Service
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// The methods. A transaction that only reads comes by ReadMethod, any other by WriteMethod.
var (
	WriteMethod = rpc.Method[Ops, Response]{Name: "Txn.Write"}
	ReadMethod  = rpc.Method[Read, ReadResponse]{Name: "Txn.Read", Anywhere: true, Repeatable: true}
)

// Read asks for a transaction that only reads.
type Read struct {
	Ops Ops
	state.ReadOptions
}

// A Service answers the package's methods on a server.
type Service struct {
	Log     state.Log
	Catalog *catalog.Service // knows who may write to the catalog
	Delays  *session.Delays
	Keys    *kv.Expiry // of keys with a TTL
	// Reads takes how long a transaction takes that only reads; nil takes nothing.
	Reads *telemetry.Sample
}

// onNode is the registration of an instance alone, on a node that stays as it is.
func (s *Service) onNode(node string, i *catalog.Instance) *catalog.Register {
	r := &catalog.Register{Node: node, SkipNodeUpdate: true, Service: i}
	if n := catalog.FindNode(s.Log.DB().Read().Unwatched(), node); n != nil {
		r.Node = n.Node
	}
	return r
}

// Write carries out a transaction. Its error is about the whole; what is wrong with operations is in the Response.
func (s *Service) Write(ctx context.Context, az acl.Authorizer, ops *Ops) (Response, error) {
	s.skipFinishedDeletes(az, *ops)
	if refused := s.inspect(az, *ops); refused != nil {
		return Response{Errors: refused}, nil
	}
	for _, op := range *ops {
		if op.Service != nil && (op.Service.Verb == Set || op.Service.Verb == CAS) {
			s.Catalog.DropUnsupported(&op.Service.Service)
			if err := s.Catalog.RequirePortsSupport(ctx, &op.Service.Service); err != nil {
				return Response{}, err
			}
		}
		if op.Check != nil && (op.Check.Verb == Set || op.Check.Verb == CAS) {
			if err := s.Catalog.PrepareSessionCheck(ctx, &op.Check.Check); err != nil {
				return Response{}, err
			}
		}
	}
	for {
		seen, refused := s.delayed(*ops)
		if refused != nil {
			return Response{Errors: refused}, nil
		}
		answer, err := s.Log.Apply(ctx, &Apply{Ops: *ops, Seen: seen})
		if errors.Is(err, errAgain) {
			continue
		}
		var failure *Failure
		if errors.As(err, &failure) {
			return Response{Errors: failure.Errors}, nil
		}
		if err != nil {
			return Response{}, err
		}
		for i := range *ops {
			if op := (*ops)[i].KV; op != nil && op.TTL != "" {
				s.Keys.Written(op.Key)
			}
		}
		return Response{Results: visible(az, answer.([]Result))}, nil
	}
}

// visible leaves out keys of trees that may not be seen: the log, which carries out what writes, does not know who asks.
func visible(az acl.Authorizer, results []Result) []Result {
	return slices.DeleteFunc(results, func(r Result) bool { return r.KV != nil && !az.Allow(acl.Key, r.KV.Key, acl.Read) })
}

// delayed refuses to lock keys during a lock delay, and tells the log index up to which it knows of delays.
func (s *Service) delayed(ops Ops) (seen uint64, refused []OpError) {
	for i := range ops {
		op := ops[i].KV
		if op == nil || op.Verb != Lock {
			continue
		}
		if seen == 0 {
			seen = session.Seen(s.Log.DB())
		}
		if s.Delays.Active(op.Key) {
			refused = append(refused, OpError{i, errDelayed(op.Key).Error()})
		}
	}
	return seen, refused
}

// Read carries out a transaction that only reads.
func (s *Service) Read(ctx context.Context, az acl.Authorizer, q *Read) (ReadResponse, error) {
	defer s.Reads.Since(time.Now())
	if !q.Ops.ReadOnly() {
		return ReadResponse{}, rpc.Errorf(rpc.Invalid, "a read-only transaction cannot contain write operations")
	}
	var r run
	var refused []OpError
	meta, err := state.Read(ctx, s.Log, q.ReadOptions, func(tx *state.Tx) error {
		if err := acl.Current(az); err != nil {
			return err
		}
		ops, filtered := s.skipUnreadable(az, q.Ops)
		if refused = s.inspect(az, ops); refused != nil {
			return nil
		}
		r = run{tx: tx.Unwatched(), az: az, filtered: filtered}
		r.all(ops)
		return nil
	})
	if err != nil {
		return ReadResponse{}, err
	}
	if refused != nil {
		return ReadResponse{Errors: refused}, nil
	}
	answer := ReadResponse{Errors: r.errors, Index: r.index(), KnownLeader: meta.KnownLeader, LastContact: meta.LastContact,
		ResultsFilteredByACLs: r.filtered}
	if r.errors == nil {
		answer.Results = r.results
	}
	return answer, nil
}

// index is the log index at which anything that a transaction can read has last changed.
func (r *run) index() uint64 {
	index := uint64(1)
	for _, tables := range [][]state.AnyTable{{kv.Entries, kv.Tombstones}, catalog.Tables()} {
		for _, t := range tables {
			index = max(index, r.tx.Changed(t.Name()))
		}
	}
	return index
}
