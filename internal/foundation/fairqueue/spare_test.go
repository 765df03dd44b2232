package fairqueue

import (
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// stalledQueue returns a queue whose ceiling the zero Caller has reached, and its spare memory.
func stalledQueue(t *testing.T, spareBytes int64) (*Queue, *atomic.Int64) {
	spare := new(atomic.Int64)
	spare.Store(spareBytes)
	q := NewWithBudget(1, 0, spare.Load)
	for range 2 {
		<-stall(t, q.Memory, Caller{}, 24*mib, nil)
	}
	return q, spare
}

func expectAdmitted[T any](t *testing.T, admitted chan T, after time.Duration, want int) {
	t.Helper()
	time.Sleep(after)
	if synctest.Wait(); len(admitted) != want {
		t.Fatalf("%d are admitted after %v, want %d", len(admitted), after, want)
	}
}

func TestSpareMemoryAdmitsAfterASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, spare := stalledQueue(t, 100*mib)
		for range 2 {
			admitted := stall(t, q.Memory, Caller{}, 24*mib, nil)
			expectAdmitted(t, admitted, spareWait-1, 0)
			expectAdmitted(t, admitted, sparePoll, 1)
			if q.Memory.polling {
				t.Error("the budget polls although nothing waits")
			}
		}
		spare.Store(0)
		expectAdmitted(t, stall(t, q.Memory, Caller{Token: "uses the reserve"}, 8*mib, nil), 0, 1)
	})
}

func TestMessageWaitsUntilItsWholeSizeIsSpare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, spare := stalledQueue(t, 100*mib)
		large := stall(t, q.Memory, Caller{}, 200*mib, nil)
		expectAdmitted(t, stall(t, q.Memory, Caller{}, 8*mib, nil), spareWait, 1)
		expectAdmitted(t, large, time.Minute, 0)
		spare.Store(500 * mib)
		expectAdmitted(t, large, sparePoll, 1)
	})
}

// The reading stays the same, because no admitted message has allocated anything.
func TestSpareMemoryIsPromisedOnce(t *testing.T) {
	for _, kind := range []string{"send", "receive", "upload"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, _ := stalledQueue(t, 50*mib)
				<-stall(t, q.Memory, Caller{Token: "fills the reserve"}, 24*mib, nil)
				admitted := make(chan interface{ Release() }, 100)
				for i := range cap(admitted) {
					go func() {
						var held interface{ Release() }
						var err error
						switch kind {
						case "send":
							held, err = q.Memory.Send(t.Context(), Caller{}, 8*mib, nil)
						case "receive": // one caller would be busy after its first
							held, err = q.Memory.Receive(t.Context(), Caller{Token: strconv.Itoa(i)}, 8*mib)
						default:
							u := q.Memory.Upload(Caller{}, 8*mib)
							held, err = u, u.Wait(t.Context())
						}
						if err == nil {
							admitted <- held
						}
					}()
				}
				expectAdmitted(t, admitted, time.Minute, 3)
				(<-admitted).Release()
				expectAdmitted(t, admitted, sparePoll, 3)
			})
		})
	}
}

func TestEvaluationsPassABacklogWhileMemoryIsSpare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, spare := stalledQueue(t, 300*mib)
		for range 2 {
			stall(t, q.Memory, Caller{}, 500*mib, nil)
		}
		done := make(chan error, 3)
		for range cap(done) {
			go func() {
				done <- q.Do(t.Context(), Caller{}, func(w *Work) error { w.Count(2 * FreeCost); spare.Store(mib); return nil })
			}()
		}
		expectAdmitted(t, done, spareWait-1, 0)
		expectAdmitted(t, done, time.Minute, 1)
		spare.Store(300 * mib)
		expectAdmitted(t, done, spareWait, 2)
	})
}

// A fetch that starts beside too many others would spend its RPC timeout waiting for the network.
func TestSpareMemoryDoesNotStartABusyCallersFetches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewWithBudget(1, 0, func() int64 { return 1000 * mib })
		admitted := make(chan *Grant, 10)
		for range cap(admitted) {
			go func() {
				if g, err := q.Memory.Receive(t.Context(), Caller{}, 8*mib); err == nil {
					admitted <- g
				}
			}()
		}
		for range cap(admitted) {
			expectAdmitted(t, admitted, time.Minute, 1)
			(<-admitted).Settle(24 * mib) // the later ones are above the ceiling, and need spare memory
		}
	})
}
