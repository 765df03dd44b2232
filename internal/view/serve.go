package view

import (
	"context"
	"errors"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Answer serves a fetch from another agent, in the request's consistency mode, from the result that local reads share.
func (v *Views) Answer(ctx context.Context, h rpc.Header, q *Request) (*Response, error) {
	if v.isRemoteDatacenter(h.Datacenter) {
		return v.relayOnce(ctx, h, q)
	}
	q = q.receivedWith(h)
	if q.BarrierOnly {
		_, meta, err := v.prepareRead(ctx, &h, q.ReadOptions)
		return &Response{LastContact: meta.LastContact, KnownLeader: meta.KnownLeader}, err
	}
	if _, err := v.admitRequest(ctx, h, q, false); err != nil {
		return nil, err
	}
	for {
		p, err := v.answer(ctx, h, q)
		if !errors.Is(err, errTokenChanged) {
			return p, err
		}
	}
}

// answer is Answer for one resolution of the token. It may return errTokenChanged.
func (v *Views) answer(ctx context.Context, h rpc.Header, q *Request) (*Response, error) {
	e, az, meta, err := v.entryForRequest(ctx, h, q, true)
	if err != nil {
		return nil, err
	}
	defer e.returnList()
	by := reader{az, h.Token, h.Origin().Caller()}
	r, err := e.fresh(ctx, by)
	if err == nil {
		r, err = e.newerThan(ctx, by, q.CachedVersion, r)
	}
	e.observe(r)
	if err != nil {
		return nil, acl.Reworded(err, az)
	}
	return recipientOf(h, q).respond(ctx, q, r, newResponse(r, meta, acl.Left(az)))
}

// receivedWith returns a copy of another agent's request that says whether the agent will wait for a leader.
func (q Request) receivedWith(h rpc.Header) *Request {
	q.Caller = state.OtherAgent
	if h.Direct {
		q.Caller = state.FailFast
	}
	return &q
}

// entryForRequest runs prepareRead for another agent's request and returns its entry.
func (v *Views) entryForRequest(ctx context.Context, h rpc.Header, q *Request, plain bool) (*localEntry, acl.Authorizer, state.ReadMeta, error) {
	az, meta, err := v.prepareRead(ctx, &h, q.ReadOptions)
	if err != nil {
		return nil, az, meta, err
	}
	def, err := v.find(q.Query)
	if err != nil {
		return nil, az, meta, err
	}
	args, err := def.decodeArgs(q.Args)
	if err != nil {
		return nil, az, meta, err
	}
	// Each one-off result has a new version, so without digests an agent would receive the same rows again.
	return v.localEntryFor(def, az, args, plain && (def.list == nil || q.WantsDigest)), az, meta, nil
}

// Stream sends another agent the result of a query, and again whenever a blocking query for it would return. Changes while send
// blocks are coalesced. It returns when ctx ends, send or the query fails, or this server stalls or loses its leader.
func (v *Views) Stream(ctx context.Context, h rpc.Header, q *Request, send func(*Response) error) error {
	if v.isRemoteDatacenter(h.Datacenter) {
		return v.relay(ctx, h, q, send)
	}
	q = q.receivedWith(h)
	permit, err := v.admitRequest(ctx, h, q, true)
	if err != nil {
		return err
	}
	defer permit.Release()
	to := &subscriber{recipientOf(h, q), q.CachedVersion, send}
	for {
		err := v.stream(ctx, h, q, to)
		if !errors.Is(err, errTokenChanged) {
			return err
		}
		q.Consistency = state.Stale // local state only moves forward from the first read
		q.Caller = state.FailFast   // only the first result may wait for a leader
	}
}

// A subscriber is the agent at the other end of a stream.
type subscriber struct {
	*recipient
	newest Version // the highest version that the agent may hold; a fetch can be ahead of the stream
	send   func(*Response) error
}

// stream is Stream for one resolution of the token. It may return errTokenChanged.
func (v *Views) stream(ctx context.Context, h rpc.Header, q *Request, to *subscriber) error {
	e, az, meta, err := v.entryForRequest(ctx, h, q, false)
	if err != nil {
		return err
	}
	by := reader{az, h.Token, h.Origin().Caller()}
	r, err := e.join(ctx, by)
	e.observe(r)
	if err != nil {
		return acl.Reworded(err, az)
	}
	defer e.leave()
	r, err = e.newerThan(ctx, by, to.newest, r)
	if err != nil {
		return acl.Reworded(err, az)
	}
	w := &localWaiter{by: by, needsLeader: true, meta: meta, caller: state.FailFast}
	var content contentFilter
	err = e.follow(ctx, w, r, func(r *Result) (done bool, err error) {
		if !to.indexUpdates && content.repeats(r) {
			return false, nil
		}
		resp := newResponse(r, w.meta, acl.Left(az))
		err = to.push(ctx, r, resp, to.send)
		return resp.Resync, err
	})
	to.newest = to.version
	if current := e.current.Load(); current != nil {
		to.newest = current.version
	}
	return acl.Reworded(err, az)
}
