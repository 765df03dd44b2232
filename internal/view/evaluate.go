package view

import (
	"context"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
)

// A reader is the request for which a local entry is evaluated.
type reader struct {
	az     acl.Authorizer
	token  string
	caller fairqueue.Caller
}

// caller returns whose turns the read takes.
func (o *Options) caller() fairqueue.Caller {
	if o.Internal {
		return fairqueue.Caller{Lane: fairqueue.Exempt}
	}
	return o.Origin().Caller()
}

// forWatch moves an application's work to the lane for results that are already watched.
func forWatch(c fairqueue.Caller) fairqueue.Caller {
	if c.Lane == fairqueue.Requests {
		c.Lane = fairqueue.Watches
	}
	return c
}

// fresh returns the result, and evaluates the query first if its inputs have changed. It may return errTokenChanged.
func (e *localEntry) fresh(ctx context.Context, by reader) (*Result, error) {
	if r := e.current.Load(); r != nil && r.Fresh() {
		return r, nil
	}
	r, err := e.refreshInTurn(ctx, by, 0, !e.oneOff)
	if err == nil && e.oneOff {
		// If the query was cached meanwhile, use that entry: its index may be lower, and the client's next read must not see the
		// index go back.
		if other, ok := e.views.entries.Load(e.key); ok {
			return other.(*localEntry).fresh(ctx, by)
		}
	}
	return r, err
}

// newerThan returns r, or a new evaluation if the client holds a later version from this server. That version was made for the
// token's previous permissions, and the client would prefer it to r. It may return errTokenChanged.
func (e *localEntry) newerThan(ctx context.Context, by reader, clientVersion Version, r *Result) (*Result, error) {
	if clientVersion.Server != r.version.Server || clientVersion.Seq <= r.version.Seq {
		return r, nil
	}
	return e.refreshInTurn(ctx, by, clientVersion.Seq, false)
}

// refreshInTurn calls refresh through the queue. It returns errTokenChanged if the token changed during a wait, because the result
// may then be newer than a revocation. With finish, an evaluation that has started outlasts ctx, so that a retry finds its result.
func (e *localEntry) refreshInTurn(ctx context.Context, by reader, after uint64, finish bool) (r *Result, err error) {
	e.pins.Add(1)
	defer e.pins.Add(-1)
	if until := e.watchedUntil(); until > 0 && until > e.views.clock() {
		by.caller = forWatch(by.caller)
	}
	arrived := max(after, e.views.seq.Load())
	var waited bool
	err = e.views.Queue.Do(ctx, by.caller, func(w *fairqueue.Work) (err error) {
		if finish {
			w.FinishForCache()
		}
		if !e.oneOff {
			e.evaluating.Lock(w)
			defer e.evaluating.Unlock(w)
		}
		// An evaluation that began after this read arrived is recent enough, so readers that waited together share it.
		if r = e.current.Load(); r == nil || r.version.Seq <= arrived {
			r, err = e.refresh(w, after)
		}
		_, waited = w.Waited()
		return err
	})
	if waited && !acl.Fresh(by.az) && !e.renewLease(ctx, by) {
		return nil, errTokenChanged
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// renewLease reports whether only the token's lease has ended. A retry could outlast the next lease too.
func (e *localEntry) renewLease(ctx context.Context, by reader) bool {
	if !acl.Leased(by.az) {
		return false
	}
	az, err := e.views.Resolve(ctx, by.token)
	return err == nil && acl.Equivalent(az, by.az)
}

// refresh evaluates the query, unless the result is fresh and its Version.Seq is above after. The caller holds e.evaluating.
func (e *localEntry) refresh(w *fairqueue.Work, after uint64) (*Result, error) {
	old := e.current.Load()
	if old != nil && old.version.Seq > after && old.Fresh() {
		return old, nil
	}
	r := e.newResult()
	var err error
	if e.shared != nil {
		err = e.evaluateList(w, r)
	} else {
		err = e.evaluateWhole(w, r)
	}
	if err != nil {
		r.release()
		return nil, err
	}
	if e.oneOff {
		r.release()
		return r, nil
	}
	e.replace(old, r)
	return r, nil
}

// newResult returns an empty result. A local one has its own content, so they take one allocation.
func (e *localEntry) newResult() *Result {
	both := new(struct {
		result  Result
		content content
	})
	r := &both.result
	r.content, r.query = &both.content, e.query
	r.views, r.own.views = e.views, e.views
	return r
}

// evaluateWhole fills in r for a query that is not a list. A one-off result is never fresh, and leaves no watch channel in the state.
func (e *localEntry) evaluateWhole(w *fairqueue.Work, r *Result) error {
	tx, version := e.views.beginEvaluation(w)
	if e.oneOff {
		tx = tx.Unwatched()
	}
	value, index, err := e.query.eval(tx, e.az, e.key.args)
	r.value, r.index, r.watch, r.version = value, max(index, tx.Floor(), 1), tx.Watch(), version
	r.applied.Store(tx.Applied())
	return err
}

// replace publishes r in place of old, which may be nil. The caller holds e.evaluating.
func (e *localEntry) replace(old, r *Result) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.evicted {
		r.release()
	}
	r.changed = make(chan struct{})
	if old != nil {
		r.continueIndex(old, e.waiters > 0)
		r.inheritHistory(old)
	}
	e.err = nil
	e.current.Store(r)
	e.startWatcher()
	if old != nil {
		old.retire(r)
	}
	r.countContent()
	e.views.countOutdated()
}
