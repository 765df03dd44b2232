package view

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
)

func newServer(t *testing.T, eval Evaluator[kv.Get, []*kv.Entry]) (*Views, *state.Local, func(index uint64) (Answer[[]*kv.Entry], error)) {
	log, err := state.NewLocal(10, kv.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	v := New(Config{Log: log, Datacenter: "dc1"})
	t.Cleanup(v.Stop)
	Handle(v, rpc.Query[kv.Get, []*kv.Entry]{Name: "Q"}, eval)
	return v, log, func(index uint64) (Answer[[]*kv.Entry], error) {
		return Read(context.Background(), v, rpc.Query[kv.Get, []*kv.Entry]{Name: "Q"}, &Options{MinIndex: index, Wait: 5 * time.Second}, kv.Get{Key: "a"})
	}
}

// An entry that is evicted just before an evaluation does not count towards the cache size.
func TestEvictedResultsDoNotCount(t *testing.T) {
	s := &kv.Service{}
	v, log, read := newServer(t, s.Get)
	log.Apply(t.Context(), &kv.Put{Key: "a", Value: make([]byte, 1000)})
	read(0)
	found, _ := v.entries.Load(key{"Q", "", "", kv.Get{Key: "a"}, quotaMarks{}})
	e := found.(*localEntry) // a reader looks up the entry,
	e.evict()                // a trim evicts it,
	log.Apply(t.Context(), &kv.Put{Key: "a", Value: make([]byte, 2000)})
	r, err := e.fresh(t.Context(), reader{}) // and the reader continues
	if err != nil {
		t.Fatal(err)
	}
	r.JSON()
	if n, bytes := v.Size(); n != 0 || bytes != 0 {
		t.Errorf("%d results of %d bytes", n, bytes)
	}
}

// An evaluation error reaches the waiters even if another reader evaluated the current result.
func TestFailureAfterAnotherReadersEvaluation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fail atomic.Bool
		errBroken := errors.New("broken")
		v, log, read := newServer(t, func(tx *state.Tx, az acl.Authorizer, q *kv.Get) ([]*kv.Entry, uint64, error) {
			if fail.Load() {
				return nil, 0, errBroken
			}
			return new(kv.Service).Get(tx, az, q)
		})
		start, done := time.Now(), make(chan error, 1)
		go func() { _, err := read(1 << 40); done <- err }()
		synctest.Wait()
		found, _ := v.entries.Load(key{"Q", "", "", kv.Get{Key: "a"}, quotaMarks{}})
		e := found.(*localEntry)
		e.evaluating.Lock(nil) // as another reader
		log.Apply(t.Context(), &kv.Put{Key: "a", Value: []byte("1")})
		synctest.Wait() // the watcher waits for the lock
		if _, err := e.refresh(nil, 0); err != nil {
			t.Error(err)
		}
		synctest.Wait() // the waiter moves to the reader's result
		log.Apply(t.Context(), &kv.Put{Key: "a", Value: []byte("2")})
		fail.Store(true)
		e.evaluating.Unlock(nil)
		if err := <-done; !errors.Is(err, errBroken) || time.Since(start) > 0 {
			t.Errorf("the waiter got %v after %s, want the evaluation's error at once", err, time.Since(start))
		}
	})
}

func TestWaitersShareASlowEvaluationAndLeaveNoWatcher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var evaluations atomic.Int32
		v, log, read := newServer(t, func(tx *state.Tx, az acl.Authorizer, q *kv.Get) ([]*kv.Entry, uint64, error) {
			evaluations.Add(1)
			time.Sleep(time.Second)
			return new(kv.Service).Get(tx, az, q)
		})
		var waiters sync.WaitGroup
		for range 3 {
			waiters.Go(func() { read(1 << 40) })
		}
		waiters.Wait()
		log.Apply(t.Context(), &kv.Put{Key: "a"})
		time.Sleep(2 * time.Second)
		found, _ := v.entries.Load(key{"Q", "", "", kv.Get{Key: "a"}, quotaMarks{}})
		if pins := found.(*localEntry).pins.Load(); evaluations.Load() != 1 || pins != 0 {
			t.Errorf("got %d evaluations and %d pins, want 1 and 0", evaluations.Load(), pins)
		}
	})
}

// A namedToken has its own cache entries.
type namedToken struct {
	acl.Authorizer
	name string
}

func (n namedToken) ID() string { return n.name }

func TestBorrowedListIsReleasedWithItsLastEntry(t *testing.T) {
	v, log, _ := newServer(t, new(kv.Service).Get)
	v.Resolve = func(_ context.Context, token string) (acl.Authorizer, error) {
		return namedToken{acl.AllowAll(), token}, nil
	}
	HandleList(v, kv.ListQuery, new(kv.Service).List())
	log.Apply(t.Context(), &kv.Put{Key: "a"})
	args, err := rpc.Append(nil, &kv.List{})
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{"owner", "borrower"} {
		if _, err := v.Answer(t.Context(), rpc.Header{Token: token}, &Request{Query: kv.ListQuery.Name, Args: args, WantsDigest: true}); err != nil {
			t.Fatal(err)
		}
	}
	if n, _ := v.Size(); n != 1 {
		t.Fatalf("got %d entries, want only the owner's", n)
	}
	for _, e := range v.entries.Range {
		e.(*localEntry).evict()
	}
	if _, bytes := v.Size(); bytes != 0 || len(v.lists) != 0 {
		t.Errorf("%d lists of %d bytes remain", len(v.lists), bytes)
	}
}
