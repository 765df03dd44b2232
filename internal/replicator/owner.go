package replicator

import (
	"context"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// An Owner answers for the rows that others copy.
type Owner[Z any] struct {
	Log   state.Log
	Kinds []Kind[Z]
	// Current returns an error once az does not say any more what its token may do; a wait ends when that changes.
	Current func(az Z) error
}

// maxWait bounds the wait for a change.
const maxWait = time.Minute

// List lists the rows of the kinds that are asked for, once one of them has another index than was seen.
func (o *Owner[Z]) List(ctx context.Context, az Z, q *Question) (*Listing, error) {
	if err := o.fresh(ctx, az); err != nil {
		return nil, err
	}
	wait, cancel := context.WithTimeout(ctx, min(max(q.Wait, 0), maxWait))
	defer cancel()
	for {
		tx := o.Log.DB().Read()
		list, changed, err := o.list(tx, az, q)
		if err != nil || changed {
			return list, err
		}
		if tx.Watch().Wait(wait) != nil || o.Current(az) != nil { // who asks again is looked at again
			return list, ctx.Err()
		}
	}
}

// fresh waits for the newest state, and refuses rights that it has changed.
func (o *Owner[Z]) fresh(ctx context.Context, az Z) error {
	if _, err := o.Log.Fresh(ctx, state.ReadOptions{}); err != nil {
		return err
	}
	return o.Current(az)
}

// list lists the rows of this moment, and tells whether any kind has another index than was seen.
func (o *Owner[Z]) list(tx *state.Tx, az Z, q *Question) (*Listing, bool, error) {
	var list Listing
	changed := false
	quiet := tx.Unwatched()
	for _, seen := range q.Kinds {
		kind, err := o.kind(seen.Kind)
		if err != nil {
			return nil, false, err
		}
		if err := kind.may(quiet, az); err != nil { // an index is told to nobody else, either
			return nil, false, err
		}
		s := Stubs{Index: kind.index(tx)}
		if s.Same = s.Index == seen.Index; !s.Same {
			changed = true
			s.Stubs = kind.stubs(quiet)
		}
		list.Kinds = append(list.Kinds, s)
	}
	return &list, changed, nil
}

// Fetch gives the rows that are asked for, as far as they are there.
func (o *Owner[Z]) Fetch(ctx context.Context, az Z, q *Selection) (*Rows, error) {
	kind, err := o.kind(q.Kind)
	if err != nil {
		return nil, err
	}
	if err := o.fresh(ctx, az); err != nil {
		return nil, err
	}
	rows, err := kind.fetch(o.Log.DB().Read().Unwatched(), az, q.Keys)
	if err != nil {
		return nil, err
	}
	return &Rows{rows}, nil
}

func (o *Owner[Z]) kind(name string) (Kind[Z], error) {
	for _, k := range o.Kinds {
		if k.name() == name {
			return k, nil
		}
	}
	return nil, rpc.Errorf(rpc.NotImplemented, "unknown replication type %q", name)
}
