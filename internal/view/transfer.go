package view

import (
	"context"
	"sync"
	"time"

	"lictor/internal/foundation/coalesce"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/retry"
	"lictor/internal/state"
)

const (
	// Beyond maxUnlimitedFetches in flight, an agent accepts only results up to busyMaxSize without a grant.
	maxUnlimitedFetches = 4
	busyMaxSize         = 1 << 20
	// transferWait is how long reads wait for another one's transfer, which may hang. It is four times as long for each further one.
	transferWait = time.Second
)

// A fetcher decides when the reads of one entry send a request, and how large a response they accept. DESIGN.md has the steps.
type fetcher struct {
	entry   *remoteEntry
	batches [3]coalesce.Group[outcome] // by consistency mode

	mu        sync.Mutex    // guards the fields below
	transfers int           // fetches that may bring a large result
	overdue   time.Duration // by Views.clock: when another one may start beside them
	ended     chan struct{} // closed when the next one ends; nil if nobody waits
}

// An attempt is one request of a fetch.
type attempt struct {
	state.ReadOptions
	repeat   bool             // Header.Repeat
	maxSize  int              // Request.MaxSize
	grant    *fairqueue.Grant // for the response
	deferred int              // the size of a result that has to be fetched again with a grant
}

// fetch reads from a server. Concurrent fetches with the same consistency mode and no MaxStale are coalesced, except for repeats,
// which must not share the refusal of a request that is charged.
func (f *fetcher) fetch(ctx context.Context, opts state.ReadOptions, repeat bool) outcome {
	if repeat || opts.MaxStale != 0 || int(opts.Consistency) >= len(f.batches) {
		return f.run(ctx, attempt{ReadOptions: opts, repeat: repeat})
	}
	out, err := f.batches[opts.Consistency].Do(ctx, func(ctx context.Context) (outcome, error) {
		return f.run(ctx, attempt{ReadOptions: opts}), nil
	})
	if err != nil {
		return outcome{err: err}
	}
	return out
}

// run repeats a request while its result is deferred. If another read transfers the result meanwhile, the second request only has
// it confirmed. If it has changed again, the third one transfers it.
func (f *fetcher) run(ctx context.Context, a attempt) outcome {
	before, transfer := f.cachedVersion(), f.begin(0)
	for first := true; ; first = false {
		out := f.send(ctx, &a, transfer)
		if a.deferred == 0 {
			return out
		}
		if a.repeat = true; first {
			transfer = f.awaitTransfer(ctx, before)
		} else {
			transfer = f.begin(forever)
		}
		if err := ctx.Err(); err != nil && !transfer {
			return outcome{err: err}
		}
	}
}

// send makes one request, and ends its transfer if it has one. Without a transfer it accepts only a small response.
func (f *fetcher) send(ctx context.Context, a *attempt, transfer bool) outcome {
	v, size := f.entry.views, a.deferred
	a.deferred, a.maxSize = 0, fairqueue.FreeBytes
	if transfer {
		defer f.end()
		a.maxSize = 0
	}
	switch caller := f.entry.caller(); {
	case caller.Lane == fairqueue.Agents: // DNS never waits for another transfer
		a.maxSize = 0
	case transfer && size > 0:
		var err error
		if a.grant, err = v.Queue.Memory.Receive(ctx, caller, max(size, fairqueue.FreeBytes+1)); err != nil {
			return outcome{err: err}
		}
	case transfer:
		defer v.fetching.Add(-1)
		if v.fetching.Add(1) > maxUnlimitedFetches {
			a.maxSize = busyMaxSize
		}
	}
	return f.entry.fetchOnce(ctx, a)
}

// admit reports whether a response may be decoded. Otherwise it sets a.deferred.
func (f *fetcher) admit(p *Response, a *attempt) (ok bool) {
	switch {
	case p.Deferred > 0 && a.maxSize > 0:
		a.deferred = p.Deferred
	case a.grant == nil:
		if a.grant, ok = f.entry.views.Queue.Memory.TryReceive(f.entry.caller(), p.decodedSize()); !ok {
			a.deferred = p.decodedSize()
		}
	}
	return a.deferred == 0
}

// release ends the attempt's grant, if it has one.
func (a *attempt) release() {
	a.grant.Release()
	a.grant = nil
}

// awaitTransfer blocks until the cached version is no longer before, ctx ends, or the caller has begun a transfer of its own.
func (f *fetcher) awaitTransfer(ctx context.Context, before Version) (begun bool) {
	for ctx.Err() == nil {
		ended, overdue := f.next()
		now := f.entry.views.clock()
		if f.cachedVersion() != before {
			break
		}
		if f.begin(now) {
			return true
		}
		retry.Wait(ctx, ended, overdue-now)
	}
	return false
}

// begin starts a transfer and reports true, if there is none or they are overdue at this time. The caller must then call send.
func (f *fetcher) begin(at time.Duration) bool {
	const maxSteps = 2
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.transfers > 0 && at < f.overdue {
		return false
	}
	f.overdue = f.entry.views.clock() + transferWait<<(2*min(f.transfers, maxSteps))
	f.transfers++
	return true
}

func (f *fetcher) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.transfers--
	f.overdue = min(f.overdue, f.entry.views.clock()+transferWait)
	if f.ended != nil {
		close(f.ended)
		f.ended = nil
	}
}

// next returns a channel that is closed when a transfer ends, and when the transfers are overdue.
func (f *fetcher) next() (ended <-chan struct{}, overdue time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended == nil {
		f.ended = make(chan struct{})
	}
	return f.ended, f.overdue
}

func (f *fetcher) cachedVersion() Version {
	if r := f.entry.snapshot.Load().result; r != nil {
		return r.version
	}
	return Version{}
}
