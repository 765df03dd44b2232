package view

import (
	"bytes"
	"context"
	"fmt"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/view/list"
)

// Audit reads each cached local result as a request would, and compares it with an evaluation from scratch. It reports each result
// that is outdated, or that has changed without a higher index, and returns how many it has read. The state must not change meanwhile.
//
// Only tests call it. It is a function, because the linker would retain a method.
func Audit(ctx context.Context, v *Views, report func(query string, args any, fault error)) (results int) {
	for _, value := range v.entries.Range {
		if e, ok := value.(*localEntry); ok {
			results++
			if fault := auditEntry(ctx, e); fault != nil {
				report(e.key.query, e.key.args, fault)
			}
		}
	}
	return results
}

func auditEntry(ctx context.Context, e *localEntry) error {
	e.read.set(e.views)
	old := e.current.Load()
	served, err := e.fresh(ctx, reader{az: e.az, caller: fairqueue.Caller{Lane: fairqueue.Exempt}})
	want, wantErr := evaluateFromScratch(ctx, e)
	switch {
	case (err == nil) != (wantErr == nil):
		return fmt.Errorf("outdated: the read has the error %q, but an evaluation from scratch %q", fmt.Sprint(err), fmt.Sprint(wantErr))
	case err != nil:
		return nil
	case !sameResponse(served, want):
		got, _ := served.JSON()
		body, _ := want.JSON()
		return fmt.Errorf("outdated: the read returns\n%s\nbut an evaluation from scratch\n%s", got, body)
	case old == nil || old.watch.Lapsed() || sameResponse(old, served):
		return nil
	case min(served.index, want.index) <= old.index:
		return fmt.Errorf("changed without a higher index: %d, then %d, and %d from scratch", old.index, served.index, want.index)
	}
	return nil
}

// evaluateFromScratch evaluates the query of e without its result, its source and its shared rows.
func evaluateFromScratch(ctx context.Context, e *localEntry) (r *Result, err error) {
	scratch := &localEntry{slot: slot{views: e.views, key: e.key, query: e.query}, az: e.az, oneOff: true}
	if e.shared != nil {
		scratch.shared = &sharedList{meter: meter{views: e.views}, key: e.shared.key, last: list.Evaluation{Rows: e.query.list.empty}}
		scratch.shared.release()
	}
	err = e.views.Queue.Do(ctx, fairqueue.Caller{Lane: fairqueue.Exempt}, func(w *fairqueue.Work) (err error) {
		r, err = scratch.refresh(w, 0)
		return err
	})
	return r, err
}

// sameResponse is Result.same, except that it ignores the keys and revisions of rows, which callers do not see.
func sameResponse(a, b *Result) bool {
	if a.same(b) {
		return true
	}
	x, errX := a.JSON()
	y, errY := b.JSON()
	return a.list != nil && errX == nil && errY == nil && a.Filtered() == b.Filtered() && bytes.Equal(x, y)
}
