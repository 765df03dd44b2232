package view_test

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

const queuedRows = 1000

// A queuedServer has one seat and enough keys that a list needs it.
type queuedServer struct{ *testServer }

func withQueue(t *testing.T, c view.Config, test func(*testing.T, queuedServer)) {
	synctest.Test(t, func(t *testing.T) {
		c.Queue = fairqueue.New(1)
		s := queuedServer{start(t, c)}
		defer s.views.Stop()
		for i := range queuedRows {
			s.put(t, strconv.Itoa(i), "v")
		}
		test(t, s)
	})
}

// occupy holds the only start permit of the token "busy" for a second.
func (s queuedServer) occupy(t *testing.T) {
	go s.views.Queue.Do(t.Context(), fairqueue.Caller{Token: "busy"}, func(w *fairqueue.Work) error {
		for range 1000 {
			w.Count(fairqueue.FreeCost + 1)
			time.Sleep(time.Millisecond)
		}
		return nil
	})
	t.Cleanup(func() { time.Sleep(time.Second) })
	synctest.Wait()
}

func (s queuedServer) list(ctx context.Context, token string) (rows int, err error) {
	answer, err := view.Read(ctx, s.views, kv.ListQuery, &view.Options{Header: rpc.Header{Token: token}}, kv.List{})
	if err != nil {
		return 0, err
	}
	return answer.Result.Len(), nil
}

func TestQueuedReadDelaysNoOtherReader(t *testing.T) {
	withQueue(t, view.Config{}, func(t *testing.T, s queuedServer) {
		s.occupy(t)
		ctx, cancel := context.WithCancel(t.Context())
		queued := make(chan error)
		go func() {
			_, err := s.list(ctx, "busy")
			queued <- err
		}()
		synctest.Wait()
		started := time.Now()
		if rows, err := s.list(t.Context(), "other"); rows != queuedRows || time.Since(started) > 10*time.Millisecond {
			t.Errorf("got %d rows after %v: %v", rows, time.Since(started), err)
		}
		cancel()
		if err := <-queued; !errors.Is(err, context.Canceled) {
			t.Errorf("the queued read returned %v", err)
		}
	})
}

func TestCanceledEvaluationPublishesNoPartialResult(t *testing.T) {
	withQueue(t, view.Config{}, func(t *testing.T, s queuedServer) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		count, visited := rpc.Query[kv.Get, []*kv.Entry]{Name: "All"}, 0
		view.Handle(s.views, count, func(tx *state.Tx, _ acl.Authorizer, _ *kv.Get) (all []*kv.Entry, _ uint64, _ error) {
			for e := range kv.Entries.All(tx) {
				if all, visited = append(all, e), visited+1; visited == 300 {
					cancel()
				}
			}
			return all, 1, nil
		})
		if _, err := view.Read(ctx, s.views, count, &view.Options{MinIndex: 1}, kv.Get{}); !errors.Is(err, context.Canceled) || visited > 600 {
			t.Errorf("the canceled blocking query visited %d rows: %v", visited, err)
		}
		must(view.Read(ctx, s.views, count, &view.Options{}, kv.Get{})) // a plain read finishes for the cache
		visited = 0
		if rows := len(must(view.Read(t.Context(), s.views, count, &view.Options{}, kv.Get{})).Value()); rows != queuedRows || visited > 0 {
			t.Errorf("the next read got %d rows, and visited %d", rows, visited)
		}
	})
}

type deletableToken struct {
	acl.Authorizer
	deleted *atomic.Bool
}

func (d deletableToken) Fresh() bool { return !d.deleted.Load() }

func (deletableToken) Ended() <-chan struct{} { return nil }

func TestTokenDeletedWhileReadIsQueued(t *testing.T) {
	var deleted atomic.Bool
	resolve := func(context.Context, string) (acl.Authorizer, error) {
		if deleted.Load() {
			return nil, acl.ErrNotFound
		}
		return deletableToken{Authorizer: acl.AllowAll(), deleted: &deleted}, nil
	}
	withQueue(t, view.Config{Resolve: resolve}, func(t *testing.T, s queuedServer) {
		s.occupy(t)
		time.AfterFunc(time.Second/2, func() { deleted.Store(true) })
		if rows, err := s.list(t.Context(), "busy"); !errors.Is(err, acl.ErrNotFound) {
			t.Errorf("got %d rows: %v", rows, err)
		}
	})
}

// handleSlowScan registers a query that takes two seconds, and whose index never changes.
func (s queuedServer) handleSlowScan() rpc.Query[kv.Get, []*kv.Entry] {
	q := rpc.Query[kv.Get, []*kv.Entry]{Name: "SlowScan"}
	view.Handle(s.views, q, func(tx *state.Tx, _ acl.Authorizer, _ *kv.Get) ([]*kv.Entry, uint64, error) {
		for range kv.Entries.All(tx) {
			time.Sleep(2 * time.Second / queuedRows)
		}
		return nil, 1, nil
	})
	return q
}

func TestQueuedReadOutlastsTokenLease(t *testing.T) {
	resolve := func(context.Context, string) (acl.Authorizer, error) {
		return acl.NewDownAuthorizer(acl.AllowAll(), nil), nil
	}
	withQueue(t, view.Config{Resolve: resolve}, func(t *testing.T, s queuedServer) {
		q := s.handleSlowScan()
		s.occupy(t)
		time.AfterFunc(time.Second/2, func() { s.put(t, "0", "changed") })
		started := time.Now()
		if _, err := view.Read(t.Context(), s.views, q, &view.Options{}, kv.Get{}); err != nil || time.Since(started) > 3*time.Second {
			t.Errorf("the read took %v, want one evaluation: %v", time.Since(started), err)
		}
	})
}

func TestBlockingQueryTimesOutIfTokenChangesInQueue(t *testing.T) {
	var changed atomic.Bool
	resolve := func(context.Context, string) (acl.Authorizer, error) {
		if changed.Load() {
			return acl.DenyAll(), nil
		}
		return deletableToken{Authorizer: acl.AllowAll(), deleted: &changed}, nil
	}
	withQueue(t, view.Config{Resolve: resolve}, func(t *testing.T, s queuedServer) {
		q := s.handleSlowScan()
		time.AfterFunc(3*time.Second, func() { s.put(t, "0", "changed") }) // the timeout falls within the next evaluation
		time.AfterFunc(4500*time.Millisecond, func() { changed.Store(true) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := view.Read(ctx, s.views, q, &view.Options{MinIndex: 1 << 40, Wait: 4 * time.Second}, kv.Get{}); err != nil {
			t.Errorf("the query outlasted its wait time: %v", err)
		}
	})
}
