package view

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"lictor/internal/acl"
	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Answer serves a fetch from another agent, in the request's consistency mode, from the result that local reads share.
func (v *Views) Answer(ctx context.Context, h rpc.Header, q *Request) (*Response, error) {
	if v.isRemoteDatacenter(h.Datacenter) {
		return v.relayOnce(ctx, h, q)
	}
	if q.BarrierOnly {
		_, meta, err := v.prepareRead(ctx, &h, q.ReadOptions)
		return &Response{LastContact: meta.LastContact, KnownLeader: meta.KnownLeader}, err
	}
	if _, err := v.admit(ctx, h.Token, q.Query, quota.Demand{Read: true}); err != nil {
		return nil, err
	}
	e, az, meta, err := v.entryForRequest(ctx, h, q, true)
	if err != nil {
		return nil, err
	}
	r, err := e.fresh()
	if err == nil {
		r, err = e.newerThan(q.CachedVersion, r)
	}
	e.observe(r)
	if err != nil {
		return nil, acl.Reworded(err, az)
	}
	return recipientOf(q).update(r, meta, acl.Left(az))
}

// entryForRequest runs prepareRead for another agent's request and returns its entry.
func (v *Views) entryForRequest(ctx context.Context, h rpc.Header, q *Request, oneOff bool) (*localEntry, acl.Authorizer, state.ReadMeta, error) {
	az, meta, err := v.prepareRead(ctx, &h, q.ReadOptions)
	if err != nil {
		return nil, az, meta, err
	}
	def, err := v.find(q.Query)
	if err != nil {
		return nil, az, meta, err
	}
	e, err := def.entry(v, az, q.Args, oneOff)
	return e, az, meta, err
}

// leaderCheckInterval is how often a stream checks for a leader, and how long the server may lack one before it ends the stream, so
// that the subscriber moves to another server.
const leaderCheckInterval = 5 * time.Second

// Stream sends another agent the result of a query, and again whenever a blocking query for it would return. Changes while send
// blocks are coalesced. It returns when ctx ends, send or the query fails, or this server stalls or loses its leader.
func (v *Views) Stream(ctx context.Context, h rpc.Header, q *Request, send func(*Response) error) error {
	if v.isRemoteDatacenter(h.Datacenter) {
		return v.relay(ctx, h, q, send)
	}
	// An agent with a cached result has been charged for the fetch.
	permit, err := v.admit(ctx, h.Token, q.Query, quota.Demand{Read: q.CachedVersion == Version{}, Blocking: true})
	if err != nil {
		return err
	}
	defer permit.Release()
	leaderCheck := time.NewTicker(leaderCheckInterval - rand.N(leaderCheckInterval/5))
	defer leaderCheck.Stop()
	for to := (&subscriber{recipientOf(q), q.CachedVersion, leaderCheck.C, send}); ; {
		tokenChanged, err := v.stream(ctx, h, q, to)
		if !tokenChanged || err != nil {
			return err
		}
		q.Consistency = state.Stale // local state only moves forward from the first read
	}
}

// A subscriber is the agent at the other end of a stream.
type subscriber struct {
	*recipient
	newest      Version // the highest version that the agent may hold; a fetch can be ahead of the stream
	leaderCheck <-chan time.Time
	send        func(*Response) error
}

// stream is Stream until the subscriber's token must be resolved again.
func (v *Views) stream(ctx context.Context, h rpc.Header, q *Request, to *subscriber) (tokenChanged bool, err error) {
	e, az, meta, err := v.entryForRequest(ctx, h, q, false)
	if err != nil {
		return false, err
	}
	r, err := e.join()
	e.observe(r)
	if err != nil {
		return false, acl.Reworded(err, az)
	}
	defer e.leave()
	if r, err = e.newerThan(to.newest, r); err != nil {
		return false, acl.Reworded(err, az)
	}
	for {
		p, err := to.update(r, meta, acl.Left(az))
		if err != nil {
			return false, err
		}
		if err = to.send(p); err != nil || p.Resync {
			return false, err
		}
		if meta, err = v.awaitChange(ctx, r, to.leaderCheck, acl.Ended(az)); errors.Is(err, errTokenChanged) {
			to.newest = cmp.Or(e.current.Load(), r).version
			return true, nil
		} else if err != nil {
			return false, err
		}
		if r, err = e.latest(); err != nil {
			return false, acl.Reworded(err, az)
		}
	}
}

// errTokenChanged means that the token must be resolved again before the next result is delivered.
var errTokenChanged = errors.New("ACL token changed")

// awaitChange blocks until r is superseded. It fails if a leader check does, or if the token changes.
func (v *Views) awaitChange(ctx context.Context, r *Result, leaderCheck <-chan time.Time, tokenChanged <-chan struct{}) (state.ReadMeta, error) {
	for {
		select {
		case <-r.changed:
			if isClosed(tokenChanged) { // both were ready
				return state.ReadMeta{}, errTokenChanged
			}
			return v.checkLeaderContact(ctx)
		case <-tokenChanged:
			return state.ReadMeta{}, errTokenChanged
		case <-leaderCheck:
			if meta, err := v.checkLeaderContact(ctx); err != nil {
				return meta, err
			}
		case <-ctx.Done():
			return state.ReadMeta{}, ctx.Err()
		case <-v.interrupted():
			return state.ReadMeta{}, v.interruptError()
		}
	}
}

// checkLeaderContact returns the staleness of local state, or an error if the leader has been gone for too long.
func (v *Views) checkLeaderContact(ctx context.Context) (state.ReadMeta, error) {
	return v.Log.ReadBarrier(ctx, state.ReadOptions{Consistency: state.Stale, MaxStale: leaderCheckInterval})
}

// prepareRead resolves the token and waits until local state satisfies the consistency mode.
func (v *Views) prepareRead(ctx context.Context, h *rpc.Header, opts state.ReadOptions) (acl.Authorizer, state.ReadMeta, error) {
	if h.Datacenter != "" && h.Datacenter != v.Datacenter {
		return nil, state.ReadMeta{}, rpc.ErrNoDatacenter
	}
	az, err := v.Resolve(ctx, h.Token)
	unresolved := rpc.CodeOf(err) == rpc.NoLeader // without a leader it is unknown whether the token exists
	if err != nil && !unresolved {
		return nil, state.ReadMeta{}, err
	}
	meta, barrierErr := v.Log.ReadBarrier(ctx, opts)
	if barrierErr != nil {
		return nil, meta, barrierErr
	}
	if unresolved || !acl.Fresh(az) { // ACLs may have changed during the wait
		az, err = v.Resolve(ctx, h.Token)
	}
	return az, meta, err
}
