package replicator

import (
	"context"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A Primary serves the replication RPCs in the primary datacenter.
type Primary[Z any] struct {
	Log    state.Log
	Kinds  []Kind[Z]
	Origin func(tx *state.Tx) *Origin
	// CheckAuthorizer returns an error if the permissions of az's token have changed since az was resolved. A blocking List then
	// returns.
	CheckAuthorizer func(az Z) error
}

// maxWait caps ListRequest.Wait.
const maxWait = time.Minute

// List serves ListMethod. It blocks until the index of a requested kind differs from the caller's, or the wait elapses.
func (p *Primary[Z]) List(ctx context.Context, az Z, q *ListRequest) (*Listing, error) {
	if err := p.readBarrier(ctx, az); err != nil {
		return nil, err
	}
	wait, cancel := context.WithTimeout(ctx, min(max(q.Wait, 0), maxWait))
	defer cancel()
	for {
		tx := p.Log.DB().Read()
		list, changed, err := p.list(tx, az, q)
		if err != nil || changed {
			return list, err
		}
		if tx.Watch().Wait(wait) != nil || p.CheckAuthorizer(az) != nil { // the caller's next request resolves its token again
			return list, ctx.Err()
		}
	}
}

// readBarrier waits until the local state is current, and then checks that az is still valid.
func (p *Primary[Z]) readBarrier(ctx context.Context, az Z) error {
	if _, err := p.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return err
	}
	return p.CheckAuthorizer(az)
}

// list builds a listing from tx and reports whether the index of any kind differs from the caller's.
func (p *Primary[Z]) list(tx *state.Tx, az Z, q *ListRequest) (*Listing, bool, error) {
	unwatched := tx.Unwatched()
	list, changed := Listing{Origin: p.Origin(unwatched)}, false
	for _, seen := range q.Kinds {
		kind, err := p.kind(seen.Kind)
		if err != nil {
			return nil, false, err
		}
		if err := kind.authorizeList(unwatched, az); err != nil { // even the index requires permission
			return nil, false, err
		}
		s := Stubs{Index: kind.index(tx)}
		if s.Same = s.Index == seen.Index; !s.Same {
			changed = true
			s.Stubs = kind.stubs(unwatched)
		}
		list.Kinds = append(list.Kinds, s)
	}
	return &list, changed, nil
}

// Fetch serves FetchMethod. It omits rows that no longer exist.
func (p *Primary[Z]) Fetch(ctx context.Context, az Z, q *FetchRequest) (*Rows, error) {
	kind, err := p.kind(q.Kind)
	if err != nil {
		return nil, err
	}
	if err := p.readBarrier(ctx, az); err != nil {
		return nil, err
	}
	rows, err := kind.fetch(p.Log.DB().ReadUnwatched(), az, q.Keys)
	if err != nil {
		return nil, err
	}
	return &Rows{rows}, nil
}

func (p *Primary[Z]) kind(name string) (Kind[Z], error) {
	for _, k := range p.Kinds {
		if k.name() == name {
			return k, nil
		}
	}
	return nil, rpc.Unknown("replication type", name)
}
