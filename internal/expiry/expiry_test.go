package expiry_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/expiry"
)

// run starts a queue and returns it with a log of the expired items and their times.
func run(t *testing.T, hooks expiry.Hooks) (*expiry.Queue, *[]string) {
	var expired []string
	begin := time.Now()
	expire := hooks.Expire
	hooks.Expire = func(ctx context.Context, items []expiry.Item) error {
		if expire != nil {
			if err := expire(ctx, items); err != nil {
				return err
			}
		}
		for _, i := range items {
			expired = append(expired, fmt.Sprintf("%s/%d at %v", i.Name, i.Version, time.Since(begin)))
		}
		return nil
	}
	if hooks.Load == nil {
		hooks.Load = func() {}
	}
	if hooks.Due == nil {
		hooks.Due = func(expiry.Item) bool { return true }
	}
	if hooks.Confirm == nil {
		hooks.Confirm = confirmed
	}
	q := expiry.New(hooks, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); q.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	synctest.Wait()
	return q, &expired
}

func confirmed(context.Context) error { return nil }

func item(name string) expiry.Item { return expiry.Item{Name: name} }

func check(t *testing.T, got *[]string, want ...string) {
	t.Helper()
	synctest.Wait()
	if !reflect.DeepEqual(*got, want) {
		t.Errorf("expired %q, want %q", *got, want)
	}
}

func TestDeadlinesInAnyOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, expired := run(t, expiry.Hooks{})
		q.Set(item("b"), 2*time.Second)
		q.Set(item("a"), time.Second)
		q.Set(item("c"), 3*time.Second)
		q.Set(item("c"), 30*time.Second)                     // postponed
		q.Set(expiry.Item{Name: "b", Version: 2}, time.Hour) // new version
		q.Set(expiry.Item{Name: "b", Version: 2}, 5*time.Second)
		q.Add(item("a"), time.Hour)                            // ignored: already scheduled
		q.Add(expiry.Item{Name: "c", Version: 1}, time.Minute) // replaces another version
		time.Sleep(2 * time.Minute)
		check(t, expired, "a/0 at 1s", "b/2 at 5s", "c/1 at 1m0s")
	})
}

// An item that is not due is dropped, unless Due reschedules it.
func TestNotDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q *expiry.Queue
		calls := 0
		q, expired := run(t, expiry.Hooks{Due: func(i expiry.Item) bool {
			calls++
			if calls == 1 {
				q.Set(i, time.Second)
			}
			return i.Name == "b" || calls == 2
		}})
		q.Set(item("a"), time.Second)
		time.Sleep(10 * time.Second)
		check(t, expired, "a/0 at 2s")
		q.Set(item("c"), time.Second)
		time.Sleep(10 * time.Second)
		check(t, expired, "a/0 at 2s")
	})
}

// An item cannot be extended while it is being expired, and a failed expiry is retried.
func TestFailedExpiryIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q *expiry.Queue
		attempts := 0
		q, expired := run(t, expiry.Hooks{Expire: func(context.Context, []expiry.Item) error {
			attempts++
			if q.Extend(item("a"), time.Hour) {
				t.Error("an item that is being expired was extended")
			}
			if attempts < 3 {
				return errors.New("no leader")
			}
			return nil
		}})
		q.Set(item("a"), time.Second)
		if !q.Extend(item("a"), 2*time.Second) {
			t.Error("an item could not be extended")
		}
		time.Sleep(time.Minute)
		check(t, expired, "a/0 at 4s")
	})
}

func TestBatchLimitAndRescan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q *expiry.Queue
		loads, largest := 0, 0
		w := expiry.Hooks{
			Load:   func() { loads++ },
			Expire: func(_ context.Context, items []expiry.Item) error { largest = max(largest, len(items)); return nil },
		}
		q, expired := run(t, w)
		for i := range 2 * expiry.MaxBatch {
			q.Set(item(fmt.Sprint(i)), time.Second)
		}
		time.Sleep(35 * time.Second)
		synctest.Wait()
		if len(*expired) != 2*expiry.MaxBatch || largest != expiry.MaxBatch {
			t.Errorf("%d expired, at most %d at once", len(*expired), largest)
		}
		if loads != 4 {
			t.Errorf("Load was called %d times in 35 seconds", loads)
		}
	})
}

// A stopped queue ignores deadlines, and Run starts empty.
func TestRunStartsEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expired := 0
		q := expiry.New(expiry.Hooks{Load: func() {}, Confirm: confirmed, Due: func(expiry.Item) bool { return true },
			Expire: func(context.Context, []expiry.Item) error { expired++; return nil }}, slog.New(slog.DiscardHandler))
		q.Set(item("early"), time.Second)
		if !q.Extend(item("early"), time.Second) {
			t.Error("Extend returned false on a stopped queue")
		}
		for range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			q.Run(ctx)
			cancel()
			q.Set(item("late"), time.Second)
		}
		if expired != 0 {
			t.Errorf("%d expired", expired)
		}
	})
}

func TestOutages(t *testing.T) {
	for name, c := range map[string]struct {
		outage time.Duration
		want   string
	}{
		"a short one delays a deadline by about its length": {3 * time.Second, "a/0 at 12.75s"},
		"a long one restarts it":                            {time.Minute, "a/0 at 1m18.25s"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var q atomic.Pointer[expiry.Queue]
				var down, gone atomic.Bool
				load := func() {
					if q := q.Load(); q != nil && !gone.Load() {
						q.Add(item("a"), 10*time.Second)
					}
				}
				queue, expired := run(t, expiry.Hooks{Load: load,
					Expire: func(context.Context, []expiry.Item) error { gone.Store(true); return nil },
					Confirm: func(context.Context) error {
						if down.Load() {
							return errors.New("no quorum")
						}
						return nil
					}})
				q.Store(queue)
				load()
				time.Sleep(8100 * time.Millisecond)
				down.Store(true)
				time.Sleep(c.outage)
				down.Store(false)
				time.Sleep(time.Minute)
				check(t, expired, c.want)
			})
		})
	}
}

func TestSlowExpiryAndEmptyQueueAreNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var confirmations atomic.Int64
		q, expired := run(t, expiry.Hooks{Confirm: func(context.Context) error { confirmations.Add(1); return nil },
			Expire: func(context.Context, []expiry.Item) error { time.Sleep(8 * time.Second); return nil }})
		time.Sleep(time.Minute)
		if n := confirmations.Load(); n != 0 {
			t.Errorf("an empty queue was confirmed %d times", n)
		}
		q.Set(item("a"), time.Second)
		q.Set(item("b"), 20*time.Second)
		q.Set(item("removed"), 2*time.Second)
		q.Remove("removed")
		time.Sleep(time.Minute)
		check(t, expired, "a/0 at 1m9s", "b/0 at 1m28s")
	})
}
