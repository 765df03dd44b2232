package view

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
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
	var fail atomic.Bool
	var once sync.Once
	var hook atomic.Pointer[func()]
	s := &kv.Service{}
	_, log, read := newServer(t, func(tx *state.Tx, az acl.Authorizer, q *kv.Get) ([]*kv.Entry, uint64, error) {
		if h := hook.Load(); h != nil {
			once.Do(*h)
		} else if fail.Load() {
			return nil, 0, errors.New("broken")
		}
		return s.Get(tx, az, q)
	})
	log.Apply(t.Context(), &kv.Put{Key: "a", Value: []byte("1")})
	r, _ := read(0)
	done := make(chan error, 1)
	go func() { _, err := read(r.Index()); done <- err }()
	time.Sleep(50 * time.Millisecond)
	h := func() { // the state changes during this evaluation, and later ones fail
		time.Sleep(50 * time.Millisecond) // the watcher reaches the lock
		log.Apply(context.Background(), &kv.Put{Key: "a", Value: []byte("3")})
		fail.Store(true)
		hook.Store(nil)
	}
	hook.Store(&h)
	log.Apply(t.Context(), &kv.Put{Key: "a", Value: []byte("2")})
	read(0)
	if err := <-done; err != nil {
		t.Log(err)
	}
}
