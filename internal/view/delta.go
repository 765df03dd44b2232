package view

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view/rowset"
)

// A server sends a list result in the cheapest form that the caller can use:
//
//	caller                                         response
//	has this version                               Unchanged
//	holds equal content, under any token           Digest alone
//	does not set Request.Deltas                    Body, the whole result
//	has a version that the server remembers        Delta with the changed rows, or their changed fields
//	sends a Summary                                Delta with the key ranges that differ
//	has another version of a large result          Resync: the caller repeats the request with a Summary
//	any other                                      Delta with all rows
//
// From a Consul server, the result is always a Body.

// historyLength is how many earlier versions a result remembers. A blocking query starts with a fetch, which may
// overtake the stream by a version or two.
const historyLength = 4

// A heldResult is a result that another agent may hold. list is nil if its rows are unknown.
type heldResult struct {
	version Version
	list    *rowList
}

// A deltaHistory holds the versions before a result from which it can be sent as a delta.
type deltaHistory struct {
	sent    atomic.Bool  // another agent has the rows of the result itself
	earlier []heldResult // newest first
}

// inheritHistory makes old, and the versions before it, available as the base of a delta if they were sent to another agent.
func (r *Result) inheritHistory(old *Result) {
	earlier := old.history.earlier
	if old.history.sent.Load() {
		sent := &rowList{set: old.list.set, packed: old.list.packed} // without the rows that ACLs hid
		earlier = append([]heldResult{{old.version, sent}}, earlier[:min(len(earlier), historyLength-1)]...)
	}
	r.history.earlier = earlier
}

// historySize estimates the bytes that only the earlier versions retain, such as deleted rows.
func (r *Result) historySize() (bytes int) {
	newer := r.list
	for _, earlier := range r.history.earlier {
		switch l := earlier.list; {
		case l.packed != nil:
			bytes += rowset.PatchSize(l.packed.patch)
		case newer == nil || newer.packed != nil:
			bytes += l.set.Footprint() + l.set.Memory().Total
		default:
			bytes += l.set.SizeNotIn(newer.set)
		}
		newer = earlier.list
	}
	return bytes
}

// A recipient is the agent at the other end of a fetch or stream.
type recipient struct {
	heldResult
	caller  fairqueue.Caller
	deltas  bool // it understands Delta
	hasRows bool // it holds its result as rows
	summary *rowset.Summary

	indexUpdates bool     // Request.IndexUpdates
	wantsDigest  bool     // with the next message
	digests      []Digest // of the contents that it holds
}

func recipientOf(h rpc.Header, q *Request) *recipient {
	return &recipient{
		heldResult:   heldResult{version: q.CachedVersion},
		caller:       h.Origin().Caller(),
		deltas:       q.Deltas,
		hasRows:      q.CachedRows,
		summary:      q.Summary,
		indexUpdates: q.IndexUpdates,
		wantsDigest:  q.WantsDigest,
		digests:      q.CachedDigests,
	}
}

// respond returns the response to a fetch. A large one waits for memory and for its turn, unless the caller wants only its size.
func (to *recipient) respond(ctx context.Context, q *Request, r *Result, p *Response) (*Response, error) {
	size := to.updateSize(r)
	if q.MaxSize > 0 && size > q.MaxSize {
		return &Response{Deferred: size}, nil
	}
	grant, err := to.update(ctx, r, p, size)
	if q.Call != nil {
		q.Call.Grant = grant
	} else {
		grant.Release()
	}
	return p, err
}

// push completes p and sends it on a stream.
func (to *recipient) push(ctx context.Context, r *Result, p *Response, send func(*Response) error) error {
	grant, err := to.update(ctx, r, p, to.updateSize(r))
	if err != nil {
		return err
	}
	defer grant.Release()
	to.caller = forWatch(to.caller)
	return send(p)
}

// newResponse returns a response without content. It is made before any wait, while the token's permissions are known to be current.
func newResponse(r *Result, meta state.ReadMeta, tokenTTL time.Duration) *Response {
	return &Response{
		Index: r.index, Applied: r.appliedIndex(), Version: r.version, Volatile: r.isVolatile(),
		LastContact: meta.LastContact, KnownLeader: meta.KnownLeader, Refreshed: meta.Refreshed, TokenTTL: tokenTTL,
	}
}

// updateSize estimates the uncompressed size of the message that brings the recipient to r.
func (to *recipient) updateSize(r *Result) int {
	switch {
	case r.version == to.version, to.wantsDigest && (r.list == nil || to.deltas) && to.holds(r.digest.Load()):
		return 0
	case r.list == nil || !to.deltas || !to.hasRows || r.encodedSize() <= fairqueue.FreeCost:
		return r.encodedSize()
	}
	if base := to.base(r); base != nil {
		return r.list.rows().ChangedSize(base.rows())
	}
	if to.summary == nil { // it is asked for one, or the result is small
		return 0
	}
	return r.encodedSize()
}

// update calls fill through the queue. The caller must release the grant.
func (to *recipient) update(ctx context.Context, r *Result, p *Response, size int) (*fairqueue.Grant, error) {
	if p.TokenTTL > 0 {
		expires := time.Now().Add(p.TokenTTL)
		defer func() { p.TokenTTL = max(1, time.Until(expires)) }()
	}
	return r.views.Queue.Encode(ctx, to.caller, size, func(w *fairqueue.Work) (held int, err error) {
		if err = to.identify(w, r, p, size); err == nil {
			err = to.fill(w, r, p)
		}
		return p.Msgsize(), err
	})
}

// fill adds to p the content that brings the recipient to r, and records that.
func (to *recipient) fill(w *fairqueue.Work, r *Result, p *Response) (err error) {
	switch {
	case r.version == to.version:
		p.Unchanged = true
	case to.holds(p.Digest):
		to.hasRows = r.list != nil
		r.history.sent.Store(to.hasRows)
	case r.list == nil || !to.deltas:
		p.Body, err = r.rpcBody()
		to.hasRows = false
	default:
		p.Delta, err = to.delta(w, r)
		p.Resync = p.Delta == nil
		if p.Resync {
			return err
		}
		r.history.sent.Store(true)
		to.hasRows = true
	}
	to.keepDigest(r, p)
	to.heldResult, to.summary = heldResult{r.version, r.list}, nil
	return err
}

// delta returns nil if the recipient should send a summary.
func (to *recipient) delta(w *fairqueue.Work, r *Result) (d *Delta, err error) {
	d = &Delta{Filtered: r.list.filtered}
	rows := r.list.rows()
	switch base := to.base(r); {
	case base != nil:
		d.Patch, err = rows.PatchFrom(base.rows())
	case to.summary != nil:
		d.Patch, err = rows.PatchFor(to.summary)
	case to.hasRows && rows.Size() >= rowset.LargeSize:
		return nil, nil
	default:
		d.Full = true
		d.Patch, err = rows.Snapshot(w)
		r.recount()
	}
	return d, err
}

// base returns the rows that the recipient holds, if they are known.
func (to *recipient) base(r *Result) *rowList {
	if !to.hasRows {
		return nil
	}
	for _, earlier := range r.history.earlier {
		if earlier.version == to.version {
			return earlier.list
		}
	}
	return to.list
}

// errResync ends a request that has to be repeated with a summary.
var errResync = errors.New("server asked for a result summary")

// withResync makes a request, and repeats it with a summary of base if the server asks for one.
func withResync(q *Request, base *Result, request func(*Request) error) error {
	err := request(q)
	if !errors.Is(err, errResync) || !q.CachedRows {
		return err
	}
	withSummary := *q
	withSummary.Header.Repeat = true
	if withSummary.Summary, err = base.list.rows().Summary(); err != nil {
		return err
	}
	return request(&withSummary)
}

// receiveRows returns the rows that a message leads to from base. They are nil for a message with a Body.
func (e *remoteEntry) receiveRows(p *Response, base *rowList, sent basis) (*rowList, error) {
	current, d := e.snapshot.Load().result, p.Delta
	switch held := e.heldContent(p, sent); {
	case p.Resync:
		return nil, errResync
	case p.Unchanged:
		return base, nil
	case held != nil:
		return held.list, nil
	case d == nil:
		return nil, nil
	case e.query.list == nil || (!d.Full && base == nil):
		return nil, rpc.Errorf(rpc.Internal, "server sent a delta for %s, but this agent has no rows to apply it to", e.query.name)
	case current != nil && current.version == p.Version && current.list != nil: // a fetch and the stream carried the same version
		return current.list, nil
	}
	from := e.query.list.empty
	if !d.Full {
		from = base.rows()
	}
	var set *rowset.Set
	err := e.views.Queue.Compute(e.views.ctx, e.caller(), p.decodedSize(), func(w *fairqueue.Work) (err error) {
		set, err = from.ApplyFor(w, d.Patch)
		return err
	})
	if err != nil {
		return nil, err
	}
	l := &rowList{length: set.Len(), filtered: d.Filtered, set: set, received: e.views.clock()}
	if d.Full && set.Size() <= packedLimit {
		l.pack(from, d.Patch)
	} else if !d.Full && e.shouldRepack(base, set) {
		if patch, err := set.Snapshot(nil); err == nil { // otherwise the rows stay decoded
			l.pack(e.query.list.empty, patch)
		}
	}
	return l, nil
}

// listOf returns the rows of r, which may be nil.
func listOf(r *Result) *rowList {
	if r == nil {
		return nil
	}
	return r.list
}
