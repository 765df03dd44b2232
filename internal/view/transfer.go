package view

import (
	"context"
	"errors"
	"sync"
	"time"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/state"
	"lictor/internal/view/rowset"
)

const (
	// Beyond maxUnlimitedFetches in flight, an agent accepts only results up to busyMaxSize without a grant.
	maxUnlimitedFetches = 4
	busyMaxSize         = 1 << 20
	// maxTransferWait is how long a read waits for another one's transfer, which may hang.
	maxTransferWait = time.Second
)

// A deferredError is the size of a result that must be fetched again with a grant. It never leaves the package.
type deferredError int

func (deferredError) Error() string { return "result is too large to fetch without a grant" }

// transfers tracks the fetches of one entry that may bring a large result.
type transfers struct {
	mu     sync.Mutex // guards the fields below
	active int
	ended  chan struct{} // closed when the next one ends; nil if nobody waits
}

// begin starts a transfer and reports true, if none is active or force is set. The caller must then call end.
func (t *transfers) begin(force bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.active > 0 && !force {
		return false
	}
	t.active++
	return true
}

func (t *transfers) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.active--
	if t.ended != nil {
		close(t.ended)
		t.ended = nil
	}
}

// next returns a channel that is closed when a transfer ends, or nil if none is active.
func (t *transfers) next() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.active > 0 && t.ended == nil {
		t.ended = make(chan struct{})
	}
	return t.ended
}

// caller returns on whose behalf the entry receives results.
func (e *remoteEntry) caller() fairqueue.Caller {
	h := e.request.Header
	h.Source = *e.source.Load()
	return h.Origin().Caller()
}

// A fetchPlan says how one fetch accounts for a large result.
type fetchPlan struct {
	state.ReadOptions
	holder  context.Context  // if set, the grant lasts until it ends; otherwise until the result is cached
	grant   *fairqueue.Grant // if set, the fetch accepts any size
	maxSize int              // Request.MaxSize
}

// fetchFor is fetch for a read, which may hold the grant for its result.
func (e *remoteEntry) fetchFor(ctx context.Context, opts *Options) outcome {
	plan := fetchPlan{ReadOptions: opts.ReadOptions}
	if opts.HoldsResult && opts.MinIndex == 0 {
		plan.holder = ctx
	}
	return e.fetchPlanned(ctx, plan)
}

// fetchPlanned repeats a fetch whose result was deferred. If another read transfers the result meanwhile, the server only confirms it.
func (e *remoteEntry) fetchPlanned(ctx context.Context, plan fetchPlan) outcome {
	before := e.cachedVersion()
	out := e.fetchCoalesced(ctx, plan)
	size, deferred := errors.AsType[deferredError](out.err)
	if !deferred {
		return out
	}
	if !e.awaitTransfer(ctx, before) {
		out = e.fetchCoalesced(ctx, plan)
		if size, deferred = errors.AsType[deferredError](out.err); !deferred {
			return out
		}
		e.transfers.begin(true)
	}
	defer e.transfers.end()
	grant, err := e.views.Queue.Results.Acquire(ctx, e.caller(), max(int(size), fairqueue.FreeBytes+1))
	if err != nil {
		return outcome{err: err}
	}
	plan.grant = grant
	return e.fetchOnce(ctx, plan)
}

// awaitTransfer blocks until the cached version is no longer before, or the caller has begun a transfer of its own.
func (e *remoteEntry) awaitTransfer(ctx context.Context, before Version) (begun bool) {
	ctx, cancel := context.WithTimeout(ctx, maxTransferWait)
	defer cancel()
	for e.cachedVersion() == before {
		if e.transfers.begin(ctx.Err() != nil) {
			return true
		}
		if ended := e.transfers.next(); ended != nil {
			select {
			case <-ended:
			case <-ctx.Done():
			}
		}
	}
	return false
}

func (e *remoteEntry) cachedVersion() Version {
	if r := e.snapshot.Load().result; r != nil {
		return r.version
	}
	return Version{}
}

// fetchUngranted is fetchOnce with a size limit that depends on the other fetches in flight. An idle agent sets none.
func (e *remoteEntry) fetchUngranted(ctx context.Context, plan fetchPlan) outcome {
	if !e.transfers.begin(false) {
		plan.maxSize = fairqueue.FreeBytes
		return e.fetchOnce(ctx, plan)
	}
	defer e.transfers.end()
	defer e.views.fetching.Add(-1)
	if e.views.fetching.Add(1) > maxUnlimitedFetches {
		plan.maxSize = busyMaxSize
	}
	return e.fetchOnce(ctx, plan)
}

// admitResponse returns a deferredError unless the plan has, or now gets, the grant that decoding p needs.
func (e *remoteEntry) admitResponse(p *Response, plan *fetchPlan) error {
	if p.Deferred > 0 && plan.maxSize > 0 {
		return deferredError(p.Deferred)
	}
	size := p.decodedSize()
	if plan.grant == nil {
		var ok bool
		if plan.grant, ok = e.views.Queue.Results.TryAcquire(e.caller(), size); !ok {
			return deferredError(size)
		}
	}
	return nil
}

// decodedSize returns the size of the response's content without compression.
func (p *Response) decodedSize() int {
	if p.Delta != nil {
		return rowset.DecodedSize(p.Delta.Patch)
	}
	return len(p.Body)
}
